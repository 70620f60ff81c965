/**
 * Tests `waitForReplay()`, which delays a cluster's startup while the leader applies a long log.
 */
import test from 'ava';
import type { Clock } from '../../src/base/time/clock.ts';
import { waitForReplay } from '../../src/cluster/replay-wait.ts';

/** A clock whose timers fire immediately. */
const clock = {
  setTimer: (_: number, callback: () => void) => {
    queueMicrotask(callback);
    return { [Symbol.dispose]: () => {} };
  },
} as unknown as Clock;

/** How many of 5,000 entries are applied when the wait ends. The leader stops at `stopsAt`. */
async function appliedAtEnd(log: { logBytes: number; stopsAt: number }): Promise<number> {
  const { logBytes, stopsAt } = log;
  const follower = { role: 'follower', lastApplied: 10, lastLogIndex: 10, logBytes: 0 } as const;
  let lastApplied = 0;
  await waitForReplay(() => {
    lastApplied = Math.min(stopsAt, lastApplied + 1);
    return [follower, { role: 'leader', lastApplied, lastLogIndex: 5_000, logBytes }];
  }, clock);
  return lastApplied;
}

test('startup waits until a long log is applied, as long as the leader makes progress', async (t) => {
  t.is(await appliedAtEnd({ logBytes: 2 ** 28, stopsAt: 9_000 }), 5_000);
});

test('startup does not wait for a short log', async (t) => {
  t.is(await appliedAtEnd({ logBytes: 2 ** 20, stopsAt: 9_000 }), 1);
});

test('startup stops waiting if the leader makes no progress', async (t) => {
  t.is(await appliedAtEnd({ logBytes: 2 ** 28, stopsAt: 100 }), 100);
});
