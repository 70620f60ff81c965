/**
 * Provides the test functions for `*.both.test.ts` files, which are loaded by both `npm test` and
 * the longer `npm run soak`.
 *
 * Each test declares which command runs it: `test` for `npm test`, `soak` for `npm run soak`, and
 * `sized` for both.
 */
import ava from 'ava';

type Register = typeof ava.serial.skip;

const isSoak = process.env['BALSA_SOAK'] !== undefined;
/** Set by ava.config.js, unless the command names files, in which case all their tests run. */
const isQuick = process.env['BALSA_QUICK'] !== undefined;

/** Returns a repeat count: `long` in a soak run, and `quick` otherwise. */
export function times(quick: number, long: number): number {
  return isSoak ? long : quick;
}

/**
 * Declares a test that both commands run, because `times` or its seeds make it larger in a soak
 * run.
 */
export const sized: Register = ava.serial;

/**
 * Declares a test that `npm test` omits. It is not listed as skipped, because that indicates a
 * missing tool.
 */
export const soak: Register = isQuick ? () => {} : ava.serial;

/** Declares hooks, but no tests. */
function withoutTests<T extends object>(register: T): T {
  return new Proxy(register, {
    apply() {},
    get: (target, key) => (key === 'serial' ? withoutTests(ava.serial) : Reflect.get(target, key)),
  });
}

/** AVA's `test`, except that soak runs omit it because it would be no different there. */
export const test: typeof ava = isSoak ? withoutTests(ava) : ava;
