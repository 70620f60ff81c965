/**
 * `npm test` leaves a test with `@slow` in its title to `npm run test:slow`, which every run of CI
 * has. These functions add that tag for a whole kind of tests.
 */
import test from 'ava';

type Register = typeof test.serial.skip;

export function slow(register: Register = test.serial): Register {
  return (title, ...rest) => register(`${title} @slow`, ...rest);
}

/** For tests that need more than Node.js. They are skipped if that is not there. */
export function needing(isThere: boolean, register: Register = test.serial): Register {
  return slow(isThere ? register : test.serial.skip);
}
