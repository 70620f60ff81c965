/**
 * Generates the scenarios for `balsa sim --coordinator`, which test the cluster's real membership
 * coordinator, the component that carries out membership changes.
 *
 * A scenario has a few _orders_ (calls such as `addNode` or `resize`) and a light client load. Each
 * order can come with faults that start at a given _step_ of the coordinator, which is a point
 * where it waits for a node or a disk.
 */
import { Prng } from '../../../base/prng.ts';
import type { Order, PlannedOrder, StepFault } from '../coordinator/order.ts';
import type { PlannedOperation, Scenario } from '../scenario.ts';
import { drawStorage } from './disk-swarm.ts';
import { drawFamilyFaults, drawOptions } from './plain-swarm.ts';

const orders: readonly ((prng: Prng) => Order)[] = [
  (prng) => ({ kind: 'add', learner: prng.chance(0.4) }),
  () => ({ kind: 'promote' }),
  (prng) => ({ kind: 'remove', who: prng.pick(['random', 'leader', 'minority']) }),
  (prng) => ({ kind: 'replace', who: prng.pick(['random', 'leader']) }),
  (prng) => ({ kind: 'replace', who: prng.pick(['random', 'random follower']) }),
  (prng) => ({ kind: 'resize', size: prng.pick([1, 2, 3, 3, 5]) }),
];

const faults: readonly ((prng: Prng) => StepFault['fault'])[] = [
  (prng) => ({ kind: 'process-exit', isReboot: prng.chance(0.2) }),
  (prng) => ({ kind: 'freeze', isProcess: prng.chance(0.5) }),
  () => ({ kind: 'abort' }),
  (prng) => ({ kind: 'roster-errors', errorChance: prng.pick([0.02, 0.1, 1]) }),
  (prng) => ({ kind: 'lose', nodes: prng.pick(['random', 'leader']) }),
  (prng) => ({ kind: 'crash', nodes: prng.pick(['leader', 'random', 'majority']) }),
  (prng) => ({ kind: 'pause', nodes: prng.pick(['leader', 'leader', 'followers']) }),
  (prng) => ({
    kind: 'partition',
    shape: { kind: 'isolate', nodes: 'leader' },
    mode: prng.pick(['drop', 'hold']),
  }),
];

/** The latest step at which an order's first fault starts. Most changes take fewer steps. */
const stepsMax = 48;

export function drawCoordinatorScenario(seed: number): Scenario {
  const prng = new Prng(seed).fork('ordered');
  const shape = prng.fork('shape');
  const nodes = shape.pick([1, 2, 3, 3, 3, 3, 4, 5]);
  const drawn = drawStorage(prng.fork('storage'), drawOptions(prng.fork('options')));
  const options = { ...drawn, checkpointBytes: shape.pick([512, 2048]) };
  const electionMs = options.electionTicksMax * options.tickMs;
  const safetyMs = 400 + 7 * electionMs;
  const others = { count: shape.int(0, 2), safetyMs, longestMs: 2 * electionMs };
  return {
    seed,
    nodes,
    clients: 1,
    options,
    clockRates: Array.from({ length: nodes }, () => 1),
    faults: drawFamilyFaults(prng.fork('faults'), { nodes, options, readsByLease: false }, others),
    operations: drawCalls(prng.fork('calls'), safetyMs),
    orders: drawOrders(prng.fork('orders'), electionMs),
    safetyMs,
    absent: [],
    livenessMs: 20_000 + 4 * options.requestTimeoutMs,
  };
}

function drawOrders(prng: Prng, electionMs: number): PlannedOrder[] {
  const chosen = prng.shuffle(faults).slice(0, prng.int(1, 4));
  // In half of all seeds, make sure that killing the process is among the possible faults.
  if (prng.chance(0.5)) chosen.push(...faults.slice(0, 1));
  return Array.from({ length: prng.int(2, 4) }, (_, position): PlannedOrder => {
    const stream = prng.fork(position);
    const first = stream.int(0, stream.pick([stepsMax / 2, stepsMax]));
    const drawFault = (_: unknown, at: number): StepFault => ({
      // Start the faults close together, because overlapping faults are worse than each one alone.
      step: first + at * stream.pick([0, 1, 2, 8]),
      forMs: stream.pick([1, 10, electionMs, 3 * electionMs, 600]),
      fault: stream.pick(chosen)(stream),
    });
    return {
      order: stream.pick(orders)(stream),
      pauseMs: stream.pick([0, 0, 5, electionMs]),
      timeoutMs: stream.pick([electionMs, 4 * electionMs, 2_000]),
      ...(stream.chance(0.25) && { damages: stream.pick(['random', 'leader']) }),
      faults: Array.from({ length: stream.pick([0, 1, 1, 2, 3]) }, drawFault),
    };
  });
}

/**
 * Generates a few client calls. Every key is read at the end of the run, which reveals a lost
 * write.
 */
function drawCalls(prng: Prng, safetyMs: number): PlannedOperation[] {
  const calls = Array.from({ length: prng.int(6, 12) }, (_, position): PlannedOperation => {
    const call = { process: prng.int(0, 5), at: prng.int(0, safetyMs), key: `k${prng.int(1, 4)}` };
    return prng.chance(0.75) ? { ...call, op: 'set', value: position } : { ...call, op: 'get' };
  });
  return calls.sort((one, other) => one.at - other.at);
}
