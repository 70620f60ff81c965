/**
 * Generates the simulator scenarios with an open-loop client (`programs/steady.ts`). Their faults
 * end with an outage that lasts longer than the timeout of a call.
 */
import type { Prng } from '../../../base/prng.ts';
import type { FaultSpec } from '../../faults/fault.ts';
import type { Scenario } from '../scenario.ts';

/** The time between calls: below, within and above the range of the client's retry delays. */
const pausesMs = [4, 10, 20, 40, 150];

/** Half of the outages leave a node that rejects the calls. In the others, calls get no response. */
const rejecting: FaultSpec = { kind: 'crash', nodes: 'majority' };
const silent: readonly FaultSpec[] = [
  { kind: 'crash', nodes: 'all' },
  { kind: 'pause', nodes: 'majority' },
  { kind: 'pause', nodes: 'all' },
  { kind: 'link', options: { lossRate: 1 } },
];

/** Replaces the planned calls of a scenario with an open-loop client, and adds the outage. */
export function drawSteadyClient(prng: Prng, plain: Scenario): Scenario {
  const { isObserved: _observed, ...scenario } = plain;
  const requestTimeoutMs = prng.pick([400, 1_000]);
  const at = Math.min(plain.safetyMs, 1_000);
  const safetyMs = at + requestTimeoutMs + prng.int(50, 1_000);
  const fault = prng.chance(0.5) ? rejecting : prng.pick(silent);
  const earlier = plain.faults.filter((one) => one.at < at);
  return {
    ...scenario,
    // The cluster must have the capacity for the client's calls.
    options: { ...plain.options, requestTimeoutMs, sessionsMax: 1_000, serialWindowMax: 256 },
    faults: [...earlier, { at, until: safetyMs, fault }],
    clients: 2,
    operations: [],
    programs: [{ kind: 'steady', count: 1, valueBytes: 0, pauseMs: prng.pick(pausesMs) }],
    safetyMs,
  };
}
