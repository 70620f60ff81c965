/**
 * Tests the load generator's `customCall` option, which replaces the built-in reads and writes with
 * the user's own function.
 */
import test from 'ava';
import { runLoad } from '../../../src/lab/load/load.ts';
import { Windows } from '../../../src/lab/load/windows.ts';

test('the value passed to a custom call is not overwritten while the call is pending', async (t) => {
  const customCall = async (_: string, value: Uint8Array) => {
    const before = await Promise.resolve(value.slice());
    t.deepEqual(value, before);
  };

  await runLoad({ store: undefined, customCall, calls: 4 });
});

test('a custom call that rejects with an object without toString() is still reported', async (t) => {
  const customCall = () => Promise.reject(Object.assign(Object.create(null), { why: 'sold' }));

  const { errors } = await runLoad({ store: undefined, customCall, calls: 1 });

  t.regex(Object.keys(errors).join(), /sold/);
});

test('one call in four seconds is reported as 0.25 calls per second instead of being rounded to 0', async (t) => {
  const report = await runLoad({ store: undefined, customCall: async () => {}, calls: 1 });
  const windows = new Windows(async () => [{ ...report, seconds: 4 }]);

  await windows.measure(4);

  t.like(windows.summary(), { opsPerSecond: 0.25, windows: [0.25] });
});
