/**
 * Tests the supervisor's restart rules, which follow Erlang/OTP: which children are restarted, the
 * backoff between restarts, and the intensity (the number of restarts allowed per period). A
 * permanent child is always restarted, a transient one only after a failure, and a temporary one
 * never.
 */
import test from 'ava';
import { isRestarted, restartAfterMs } from '../../src/actor/supervisor/children.ts';
import type { RestartLimits } from '../../src/actor/supervisor/supervisor-options.ts';

const limits: RestartLimits = {
  intensity: 3,
  periodMs: 1_000,
  backoff: { initialMs: 10, factor: 3, maxMs: 50 },
};

for (const [type, reason, expected] of [
  ['permanent', 'normal', true],
  ['permanent', 'error', true],
  ['permanent', 'crashed', true],
  ['transient', 'normal', false],
  ['transient', 'error', true],
  ['transient', 'crashed', true],
  ['temporary', 'normal', false],
  ['temporary', 'error', false],
  ['temporary', 'crashed', false],
] as const) {
  test(`a ${type} child that exited with '${reason}' is ${expected ? '' : 'not '}restarted (OTP)`, (t) => {
    t.is(isRestarted(type, reason), expected);
  });
}

for (const [deaths, expectedMs] of [
  [0, 10],
  [1, 10],
  [2, 30],
  [3, 50],
  [4, undefined],
] as const) {
  const title = expectedMs === undefined ? 'stays down (OTP)' : `restarts in ${expectedMs} ms`;
  test(`a child with ${deaths} recent crashes ${title}`, (t) => {
    t.is(restartAfterMs(deaths, limits), expectedMs);
  });
}

test('with an intensity of 0, a child is not restarted once one crash has been counted', (t) => {
  t.is(restartAfterMs(0, { ...limits, intensity: 0 }), 10);
  t.is(restartAfterMs(1, { ...limits, intensity: 0 }), undefined);
});
