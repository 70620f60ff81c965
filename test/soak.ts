/**
 * For files named `*.both.test.ts`, which `npm test` and `npm run soak` both run.
 *
 * If such a file has tests of the kinds `soak` or `sized`, the soak runs only these, because
 * `npm test` has run the others. A file with neither runs whole.
 */
import test from 'ava';

type Register = typeof test.serial.skip;

const isSoak = process.env['BALSA_SOAK'] !== undefined;
/** ava.config.js sets it, unless the command names files: then all of their tests run. */
const isQuick = process.env['BALSA_QUICK'] !== undefined;

/** How often a test does something: `long` times in the soak, else `quick` times. */
export function times(quick: number, long: number): number {
  return isSoak ? long : quick;
}

/** A test that depends on `times`, so that both commands run it. */
export const sized: Register = isSoak ? test.serial.only : test.serial;

/** A test that `npm test` leaves to the soak. It is not listed as skipped, which means a lack. */
export const soak: Register = isQuick ? () => {} : sized;
