/**
 * Tests two options of the linearizability checker: `clock` in `checkCalls()`, and `threads` in
 * `checkHistory()`.
 */
import test from 'ava';
import { checkCalls, checkHistory, registerModel } from '../../../src/lab/index.ts';

const invalid = { code: 'RAFT_INVALID_OPTION' };

test('checkCalls() measures its time limit with the clock option, and rejects an invalid clock', (t) => {
  // No order of the writes explains the read, so the search is long.
  const span = { outcome: 'ok', invokedAt: 0, completedAt: 1 } as const;
  const calls = [
    ...Array.from(
      { length: 14 },
      (_, value) => ({ ...span, input: { op: 'set', value } }) as const,
    ),
    { ...span, input: { op: 'get' }, output: -1 } as const,
  ];
  let nowMs = 0;
  const clock = { nowMs: () => (nowMs += 60_000) };

  t.like(checkCalls(registerModel, calls, { clock }), { verdict: 'unknown', exhausted: 'time' });
  t.throws(() => checkCalls(registerModel, [], { clock: {} as never }), invalid);
});

test('checkHistory() accepts threads: 1, and rejects threads: 0', async (t) => {
  t.like(await checkHistory([], { threads: 1 }), { verdict: 'unknown' });
  await t.throwsAsync(checkHistory([], { threads: 0 }), invalid);
});
