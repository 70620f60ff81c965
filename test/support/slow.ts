/**
 * Provides wrappers that add `@slow` to test titles. `npm test` skips such tests, and `npm run
 * test:slow`, which is part of every CI run, runs them.
 */
import test from 'ava';

type Register = typeof test.serial.skip;

export function slow(register: Register = test.serial): Register {
  return (title, ...rest) => register(`${title} @slow`, ...rest);
}

/** Declares slow tests that need an external tool, and skips them if it is not available. */
export function needing(isThere: boolean, register: Register = test.serial): Register {
  return slow(isThere ? register : test.serial.skip);
}
