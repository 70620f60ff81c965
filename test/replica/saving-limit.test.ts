/**
 * Tests the time limit for the snapshot that a node saves while it closes. After a short trial
 * period, the node abandons a snapshot that is too slow to finish in time.
 */
import test from 'ava';
import { SavingLimit, savingMsMax, trialMs } from '../../src/replica/node/saving-limit.ts';

/** Returns when a snapshot that needs `neededMs` is abandoned, or `undefined` if it completes. */
function givenUpAt(neededMs: number, stallsAtMs = Number.POSITIVE_INFINITY): number | undefined {
  const limit = new SavingLimit(1_000, savingMsMax);
  for (let ms = 0; Math.min(ms, stallsAtMs) < neededMs; ms += 10) {
    const share = Math.min(ms, stallsAtMs) / neededMs;
    if (!limit.allows({ nowMs: 1_000 + ms, share })) return ms;
  }
  return undefined;
}

test('a snapshot that is on track to finish within the time limit is completed', (t) => {
  t.is(givenUpAt(0.9 * savingMsMax), undefined);
});

test('a snapshot that would exceed the time limit is abandoned at the end of the trial period', (t) => {
  t.is(givenUpAt(1.1 * savingMsMax), trialMs);
  t.is(givenUpAt(1_000, 0), trialMs);
});

test('a snapshot that stalls just before it finishes is abandoned within the time limit', (t) => {
  const ms = givenUpAt(1_000, 990) ?? Number.POSITIVE_INFINITY;

  t.true(ms > 1_000 && ms <= savingMsMax, `${ms} ms`);
});
