import test from 'ava';
import { runLoad } from '../../../src/lab/load/load.js';
import { Windows } from '../../../src/lab/load/windows.js';

test('the value of a custom call stays the same while the call waits', async (t) => {
  const customCall = async (_: string, value: Uint8Array) => {
    const before = await Promise.resolve(value.slice());
    t.deepEqual(value, before);
  };

  await runLoad({ store: undefined, customCall, calls: 4 });
});

test('a custom call may reject with a value that has no text', async (t) => {
  const customCall = () => Promise.reject(Object.assign(Object.create(null), { why: 'sold' }));

  const { errors } = await runLoad({ store: undefined, customCall, calls: 1 });

  t.regex(Object.keys(errors).join(), /sold/);
});

test('one call in four seconds is not rounded to no call', async (t) => {
  const report = await runLoad({ store: undefined, customCall: async () => {}, calls: 1 });
  const windows = new Windows(async () => [{ ...report, seconds: 4 }]);

  await windows.measure(4);

  t.like(windows.summary(), { opsPerSecond: 0.25, windows: [0.25] });
});
