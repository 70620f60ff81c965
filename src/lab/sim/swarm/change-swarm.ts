/**
 * Generates the membership changes of a simulator scenario: adding, promoting, demoting, removing
 * and replacing nodes.
 *
 * Changes come in _episodes_, each of which combines a change with faults that are timed to
 * interfere with it, such as a leader crash while the configuration entry is being replicated.
 * `drawChanges` adds episodes to an existing scenario, and `drawChangingScenario` builds one that
 * focuses on them.
 */
import { Prng } from '../../../base/prng.ts';
import type { ChangeFault } from '../../faults/change.ts';
import type { FaultSpec, PlannedFault } from '../../faults/fault.ts';
import type { PlannedOperation, Scenario, ScenarioOptions } from '../scenario.ts';
import { drawDiskFaults, drawStorage, hasSmallLog } from './disk-swarm.ts';
import { drawFamilyFaults, drawOptions } from './plain-swarm.ts';

type Change = Omit<ChangeFault, 'kind'>;

const changes: readonly ((prng: Prng) => Change)[] = [
  (prng) => ({ add: prng.pick([1, 1, 2]) }),
  (prng) => ({ addLearners: prng.pick([1, 1, 2]) }),
  () => ({ promotes: true }),
  (prng) => ({ nodes: prng.pick(['random', 'leader', 'minority']), demotes: true }),
  (prng) => ({ nodes: prng.pick(['random', 'random follower', 'minority']) }),
  () => ({ nodes: 'leader' }),
  (prng) => ({ add: 1, nodes: prng.pick(['random', 'leader']) }),
  (prng) => ({ add: 1, nodes: prng.pick(['random', 'leader']), isLost: true }),
  (prng) => ({ add: 2, promotes: true, nodes: prng.pick(['majority', 'minority', 'all']) }),
  (prng) => ({ size: prng.pick([1, 1, 2, 3, 3, 5]) }),
];

/** The context for generating the faults of one episode, which starts at the time `at`. */
interface Span {
  readonly at: number;
  /** The maximum election timeout, which is the unit of all other times in an episode. */
  readonly electionMs: number;
  /** Generates a membership change of one of the kinds that this seed uses. */
  readonly change: () => ChangeFault;
}

const isolate = { kind: 'partition', shape: { kind: 'isolate', nodes: 'leader' } } as const;

const episodes: readonly ((prng: Prng, span: Span) => PlannedFault[])[] = [
  (prng, span) => [during(span, 0, prng.int(1, 5), span.change())],
  // A fault occurs while the entries of a change are being replicated.
  (prng, span) => [
    during(span, 0, prng.int(2, 5), span.change()),
    during(
      span,
      prng.pick([0.002, 0.02, 0.2]) * prng.next(),
      2 * prng.next(),
      drawInterruption(prng),
    ),
  ],
  // Two operators propose changes to two different leaders. The first change is rolled back.
  (prng, span) => [
    during(span, 0, prng.int(2, 4), { ...isolate, mode: prng.pick(['drop', 'hold']) }),
    during(span, 0.1 * prng.next(), 4, span.change()),
    during(span, 1 + prng.next(), 3, span.change()),
  ],
  // An operator waits for the next leader, and proposes a change to it immediately.
  (prng, span) => [
    during(span, 0, 2 * prng.next(), { kind: 'crash', nodes: prng.pick(['leader', 'all']) }),
    during(span, 0.01, 5, span.change()),
  ],
  // The cluster grows, and then its leader is partitioned off together with a follower.
  (prng, span) => [
    during(span, 0, 1, { kind: 'change', add: 2 }),
    during(span, 0.5 + prng.next(), 3, {
      kind: 'partition',
      shape: { kind: 'symmetric', groups: ['minority with the leader'] },
      mode: 'drop',
    }),
  ],
  // A node misses a change, and may need a snapshot afterwards.
  (prng, span) => [
    during(span, 0, prng.int(2, 6), { kind: prng.pick(['crash', 'pause']), nodes: 'random' }),
    during(span, prng.next(), 3, span.change()),
  ],
];

/** Generates a fault that interrupts a change in progress. */
function drawInterruption(prng: Prng): FaultSpec {
  const nodes = prng.pick(['leader', 'leader', 'random', 'majority', 'all'] as const);
  return prng.pick<FaultSpec>([
    { kind: 'crash', nodes },
    { kind: 'pause', nodes },
    { kind: 'power-loss', nodes, changes: prng.int(0, 4) },
    { ...isolate, mode: 'drop' },
    { kind: 'partition', shape: { kind: 'halves' }, mode: 'hold' },
    { kind: 'transfer', to: 'random follower' },
    { kind: 'campaign', nodes: 'followers' },
  ]);
}

/** Schedules a fault within an episode. `after` and `length` are in election timeouts. */
function during(span: Span, after: number, length: number, fault: FaultSpec): PlannedFault {
  const at = Math.round(1_000 * (span.at + after * span.electionMs)) / 1_000;
  return { at, until: at + Math.ceil(length * span.electionMs), fault };
}

/** Adds three to six episodes of membership changes to a scenario. */
export function drawChanges(prng: Prng, scenario: Scenario): Scenario {
  const { options, safetyMs } = scenario;
  const electionMs = electionMsOf(options);
  const chosen = prng.shuffle(changes).slice(0, prng.int(2, changes.length));
  const hastyRate = prng.pick([0, 0.3, 0.8]);
  const drawn = Array.from({ length: prng.int(3, 6) }, (_, position) => {
    const stream = prng.fork(position);
    const change = (): ChangeFault => ({
      kind: 'change',
      ...stream.pick(chosen)(stream),
      ...(stream.chance(hastyRate) && { isHasty: true }),
    });
    const at = stream.int(Math.min(electionMs, safetyMs), safetyMs);
    return stream.pick(episodes)(stream, { at, electionMs, change });
  });
  const faults = [...scenario.faults, ...drawn.flat()].sort((one, other) => one.at - other.at);
  // No node may stay absent, because it is not known in advance which nodes form a minority at the
  // end.
  return { ...scenario, faults, absent: [] };
}

/**
 * Generates the scenario for a seed of `balsa sim --changes`: short, with many changes and few
 * calls.
 */
export function drawChangingScenario(seed: number): Scenario {
  const prng = new Prng(seed).fork('changing');
  const shape = prng.fork('shape');
  const nodes = shape.pick([1, 2, 3, 3, 3, 3, 4, 5]);
  const drawn = drawStorage(prng.fork('storage'), drawOptions(prng.fork('options')));
  const options = { ...drawn, checkpointBytes: shape.pick([512, 512, 2048]) };
  const safetyMs = shape.int(5, 10) * electionMsOf(options);
  const readsByLease = options.checkQuorum && shape.chance(0.5);
  const draft = { nodes, options, readsByLease };
  const disks = options.disk && drawDiskFaults(prng.fork('disks'), { nodes, safetyMs }).faults;
  const others = { count: shape.int(0, 4), safetyMs, longestMs: Math.ceil(safetyMs / 4) };
  return drawChanges(prng.fork('changes'), {
    seed,
    nodes,
    clients: 2,
    options,
    clockRates: Array.from({ length: nodes }, () => 1),
    faults: [
      ...drawFamilyFaults(prng.fork('faults'), draft, others),
      ...shape.shuffle(disks ?? []).slice(0, 3),
    ],
    operations: drawCalls(prng.fork('calls'), { options, safetyMs, readsByLease }),
    settleAfterMs: shape.pick([0, safetyMs]),
    safetyMs,
    absent: [],
    livenessMs: 20_000 + 4 * options.requestTimeoutMs,
  });
}

interface Load extends Pick<Scenario, 'options' | 'safetyMs'> {
  readonly readsByLease: boolean;
}

/**
 * Generates the client calls. They use few keys, so that a stale read is likely to be noticed.
 * Processes with even numbers use the client that reads shared memory.
 */
function drawCalls(prng: Prng, { options, safetyMs, readsByLease }: Load): PlannedOperation[] {
  const keys = prng.pick([['k1'], ['k1'], ['k1', 'k2']]);
  // Large values push the configuration entries out of a small log.
  const padding = hasSmallLog(options) ? 'x'.repeat(prng.pick([0, 1_500, 3_000])) : '';
  const calls = Array.from({ length: prng.int(24, 72) }, (_, position): PlannedOperation => {
    const op = prng.pick(['get', 'get', 'get', 'set', 'set', 'set', 'cas'] as const);
    const byLease = op === 'get' && readsByLease && prng.chance(0.3);
    return {
      process: prng.int(0, 11),
      at: prng.int(0, safetyMs),
      op,
      key: prng.pick(keys),
      ...(op !== 'get' && { value: `${position + 1}${op === 'set' ? padding : ''}` }),
      ...(prng.chance(0.3) && { node: `n${prng.int(1, 8)}` }),
      ...(byLease && { consistency: 'lease' as const }),
    };
  });
  return calls.sort((one, other) => one.at - other.at);
}

function electionMsOf({ electionTicksMax, tickMs }: ScenarioOptions): number {
  return electionTicksMax * tickMs;
}
