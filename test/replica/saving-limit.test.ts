/** How long a node that closes goes on saving its state. */
import test from 'ava';
import { SavingLimit, savingMsMax, trialMs } from '../../src/replica/node/saving-limit.js';

/** When a snapshot that would take `neededMs` is given up; `undefined` if it is finished. */
function givenUpAt(neededMs: number, stallsAtMs = Number.POSITIVE_INFINITY): number | undefined {
  const limit = new SavingLimit(1_000, savingMsMax);
  for (let ms = 0; Math.min(ms, stallsAtMs) < neededMs; ms += 10) {
    const share = Math.min(ms, stallsAtMs) / neededMs;
    if (!limit.allows({ nowMs: 1_000 + ms, share })) return ms;
  }
  return undefined;
}

test('a snapshot that will end in time is finished', (t) => {
  t.is(givenUpAt(0.9 * savingMsMax), undefined);
});

test('a snapshot that will be late is given up after the trial', (t) => {
  t.is(givenUpAt(1.1 * savingMsMax), trialMs);
  t.is(givenUpAt(1_000, 0), trialMs);
});

test('a snapshot that stalls just before its end is given up within the limit', (t) => {
  const ms = givenUpAt(1_000, 990) ?? Number.POSITIVE_INFINITY;

  t.true(ms > 1_000 && ms <= savingMsMax, `${ms} ms`);
});
