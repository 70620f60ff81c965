/**
 * Tests `lostCalls()`, the simulator's check for calls that ended with an unknown outcome, or whose
 * client session was dropped, without a fault or limit that explains it. A session is the record
 * that nodes keep of a client's recent writes. Some simulated runs deliberately allow very few
 * sessions.
 */
import test from 'ava';
import { lostCalls } from '../../../src/lab/sim/checks/lost-calls.ts';
import { base, crash } from '../../mutation/plan.ts';

const [unknown, forgotten] = [
  'without faults every outcome is known',
  'a client that waits is not forgotten',
];
const crowded = { bounds: { allBytes: 64, silenceMs: 1_000 }, requestTimeoutMs: 3_000 };
const faults = [crash(0, 100, 'n1')];
const jumps = [{ at: 0, until: 1, fault: { kind: 'clock-jump', nodes: 'all', byMs: 60_000 } }];

test('an unknown outcome or a dropped session is a violation unless a fault or a small limit explains it', (t) => {
  const cases = [
    [{}, {}, undefined],
    [{}, { unknown: 1 }, unknown],
    [{ faults }, { unknown: 1 }, undefined],
    [{}, { forgottenAfterMs: 5_000 }, forgotten],
    [{ faults }, { forgottenAfterMs: 999 }, forgotten],
    [{ faults }, { forgottenAfterMs: 1_000 }, undefined],
    [{ faults, clockRates: [1, 1.25, 1] }, { forgottenAfterMs: 800 }, undefined],
    [{ faults: jumps }, { forgottenAfterMs: 1 }, undefined],
    [{ options: { sessionsMax: 2 } }, { unknown: 1, forgottenAfterMs: 1 }, undefined],
  ];

  for (const [changes, ended, expected] of cases) {
    const options = { ...base.options, ...crowded, ...changes.options };
    const scenario = { ...base, faults: [], operations: [], ...changes, options };
    const lost = lostCalls(scenario, { unknown: 0, forgottenAfterMs: Infinity, ...ended });

    t.is(lost?.[0], expected, JSON.stringify([changes, ended]));
  }
});
