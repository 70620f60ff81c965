/**
 * For files named `*.both.test.ts`, which `npm test` and `npm run soak` both run.
 *
 * The soak runs every test of such a file. Nothing selects tests, so none is dropped in silence.
 */
import test from 'ava';

type Register = typeof test.serial.skip;

const isSoak = (process.env['BALSA_SOAK'] ?? 'short') !== 'short';
/** ava.config.js sets it, unless the command names files: then all of their tests run. */
const isQuick = process.env['BALSA_QUICK'] !== undefined;

/** How often a test does something: `long` times in the soak, else `quick` times. */
export function times(quick: number, long: number): number {
  return isSoak ? long : quick;
}

/** A test that depends on `times`, and so is longer in the soak. */
export const sized: Register = test.serial;

/** A test that `npm test` leaves to the soak. It is not listed as skipped, which means a lack. */
export const soak: Register = isQuick ? () => {} : test.serial;
