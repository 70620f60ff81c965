/**
 * The random generators that all kinds of simulator scenarios share: the cluster's options, and the
 * basic faults.
 *
 * Faults are grouped into _families_, such as partitions, message loss, crashes and clock jumps. A
 * scenario can restrict itself to a few families (swarm testing), because one kind of fault can
 * hide a bug that another would reveal.
 */
import type { Prng } from '../../../base/prng.ts';
import type { FaultSpec, PlannedFault } from '../../faults/fault.ts';
import { drawLink, drawPartition, faultKinds, oneWayShapes, shapes } from '../../faults/kinds.ts';
import type { ScenarioOptions } from '../scenario.ts';

/** Generates a random fault of one family. */
type Family = (prng: Prng, draft: Draft) => FaultSpec;

/** The parts of a scenario that are already chosen when its faults and calls are generated. */
export interface Draft {
  readonly nodes: number;
  readonly options: ScenarioOptions;
  readonly readsByLease: boolean;
}

export function drawOptions(prng: Prng): ScenarioOptions {
  const tickMs = prng.pick([2, 5, 10, 20]);
  const heartbeatTicks = prng.int(2, 5);
  const electionTicksMin = heartbeatTicks * prng.int(2, 4);
  const entryBytesMax = 4096;
  const logBytesMax = prng.pick([2 ** 17, 2 ** 19]);
  const isDelayed = prng.chance(0.5);
  // §5.6: the broadcast time must be far below the election timeout, or no leader lasts. Faults may
  // break this rule, but a cluster without faults must not.
  const electionMs = electionTicksMin * tickMs;
  const latencyMaxMs = Math.min(prng.pick([0.1, 1, 5]), electionMs / 20);
  const syncMaxMs = Math.min(prng.pick([1, 5, 30]), electionMs / 10);
  return {
    tickMs,
    heartbeatTicks,
    electionTicksMin,
    electionTicksMax: Math.ceil(electionTicksMin * prng.pick([1.5, 2, 3])),
    preVote: prng.chance(0.7),
    checkQuorum: prng.chance(0.75),
    leaseDriftTicks: prng.int(0, 2),
    entryBytesMax,
    logBytesMax,
    checkpointBytes: prng.pick([512, 2048, 8192, logBytesMax / 4]),
    inflightEntriesMax: prng.pick([1, 2, 8, 1024]),
    sessionsMax: prng.pick([2, 4, 1000]),
    serialWindowMax: prng.pick([4, 16, 256]),
    forwardsMax: prng.pick([2, 1024]),
    requestTimeoutMs: prng.pick([100, 400, 1500, 3000]),
    controlBytes: prng.pick([256, 2 ** 10, 2 ** 16]),
    bulkBytes: prng.pick([2 ** 14, 2 ** 16]),
    responseBytes: prng.pick([64, 2 ** 16]),
    latencyMs: { minMs: 0.02, maxMs: Math.max(0.05, latencyMaxMs) },
    ...(isDelayed ? { syncMs: { minMs: 0, maxMs: syncMaxMs } } : { partialBytesMin: 100 }),
  };
}

const { loss, delay, duplication, reordering, corruption, pause, crash } = faultKinds;

const families: Readonly<Record<string, Family>> = {
  partition: (prng) => drawPartition(prng, [...shapes, ...oneWayShapes]),
  loss,
  delay,
  duplication,
  reordering,
  storm: (prng) =>
    drawLink(prng, {
      lossRate: 0.1,
      duplicateRate: 0.2,
      reorderRate: 0.3,
      reorderWithinMs: prng.pick([5, 50, 400]),
      delayMs: { kind: 'uniform', minMs: 0, maxMs: prng.pick([5, 40]) },
    }),
  corruption,
  bandwidth: (prng) => drawLink(prng, { bytesPerSecond: prng.pick([5_000, 50_000]) }),
  pause,
  crash,
  stall: (prng) => ({ kind: 'stall', client: prng.int(0, 2) }),
  clock: (prng, { readsByLease }) => ({
    kind: 'clock-jump',
    nodes: prng.pick(['random', 'leader', 'all']),
    // A clock that jumps back would extend a leader's read lease. A real monotonic clock never
    // does.
    byMs: prng.pick(readsByLease ? [50, 500, 60_000] : [-200, 50, 500, 60_000]),
  }),
  disk: (prng) => ({
    kind: 'slow-disk',
    nodes: prng.pick(['random', 'leader', 'minority', 'all']),
    byMs: prng.pick([10, 60, 300]),
  }),
  transfer: (prng) => ({ kind: 'transfer', to: prng.pick(['random follower', 'random']) }),
  campaign: (prng) => ({ kind: 'campaign', nodes: prng.pick(['random', 'followers']) }),
};

/** Returns the names of the fault families that apply to this cluster. */
export function familiesOf({ options }: Draft): string[] {
  return Object.keys(families).filter((name) => name !== 'disk' || options.syncMs);
}

interface FaultMix {
  /** The names of the families to choose from. Default: all. */
  readonly chosen?: readonly string[];
  readonly count: number;
  readonly safetyMs: number;
  readonly longestMs: number;
}

/** Generates `count` faults that start by `safetyMs` and last for at most `longestMs` each. */
export function drawFamilyFaults(prng: Prng, draft: Draft, mix: FaultMix): PlannedFault[] {
  const { chosen = familiesOf(draft), count, safetyMs, longestMs } = mix;
  return Array.from({ length: count }, (_, position): PlannedFault => {
    const stream = prng.fork(position);
    const family = families[stream.pick(chosen)] as Family;
    const at = stream.int(0, safetyMs);
    return { at, until: at + stream.int(1, longestMs), fault: family(stream, draft) };
  });
}
