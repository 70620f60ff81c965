/**
 * For files named `*.both.test.ts`, which `npm test` and `npm run soak` both run.
 *
 * Each test says itself which of them runs it, so none is dropped by what another file does.
 */
import ava from 'ava';

type Register = typeof ava.serial.skip;

const isSoak = (process.env['BALSA_SOAK'] ?? 'short') !== 'short';
/** ava.config.js sets it, unless the command names files: then all of their tests run. */
const isQuick = process.env['BALSA_QUICK'] !== undefined;

/** How often a test does something: `long` times in the soak, else `quick` times. */
export function times(quick: number, long: number): number {
  return isSoak ? long : quick;
}

/** A test that depends on `times` or on seeds, and so is another one in the soak. */
export const sized: Register = ava.serial;

/** A test that `npm test` leaves to the soak. It is not listed as skipped, which means a lack. */
export const soak: Register = isQuick ? () => {} : ava.serial;

/** Declares hooks, but no tests. */
function withoutTests<T extends object>(register: T): T {
  return new Proxy(register, {
    apply() {},
    get: (target, key) => (key === 'serial' ? withoutTests(ava.serial) : Reflect.get(target, key)),
  });
}

/** ava's `test` for tests that would be the same in the soak, which leaves them to `npm test`. */
export const test: typeof ava = isSoak ? withoutTests(ava) : ava;
