/**
 * Generates the simulator scenarios that run _programs_: self-checking workloads (`programs/`) that
 * use the store as applications do. They write in bursts, use large values and many TTLs, and fill
 * the store to its limit. Meanwhile the wall clock jumps, and threads and the whole process exit
 * and restart.
 *
 * Most of these scenarios scale the store's limits down, so that a few kilobytes reach them.
 */
import type { Prng } from '../../../base/prng.ts';
import type { FaultSpec, PlannedFault } from '../../faults/fault.ts';
import type { PlannedProgram, Scenario, ScenarioOptions } from '../scenario.ts';

type Kind = PlannedProgram['kind'];
type Load = Omit<PlannedProgram, 'kind'>;
type Size = 'small' | 'large' | 'full';

const sizes: readonly Size[] = ['small', 'small', 'small', 'small', 'small', 'large', 'full'];

const [kibibyte, mebibyte] = [2 ** 10, 2 ** 20];
const dayMs = 86_400_000;

const small: Readonly<Partial<Record<Kind, (prng: Prng) => Load>>> = {
  feed: (prng) => ({ count: prng.pick([4, 30]), valueBytes: prng.pick([0, 900]), pauseMs: 400 }),
  deadlines: (prng) => ({ count: prng.pick([3, 20, 60]), valueBytes: 0, pauseMs: 400 }),
  payments: (prng) => ({ count: prng.pick([3, 20]), valueBytes: 0, pauseMs: 200 }),
  sweeps: (prng) => ({ count: prng.pick([8, 40]), valueBytes: 0, pauseMs: 600 }),
  polls: (prng) => ({ count: prng.pick([4, 40]), valueBytes: 0, pauseMs: 400 }),
  locks: (prng) => ({ count: prng.pick([2, 20]), valueBytes: 0, pauseMs: 400 }),
  queue: (prng) => ({ count: prng.pick([3, 10]), valueBytes: 0, pauseMs: 400 }),
};

/** Programs with large values. A page of a scan holds 256 KiB, regardless of the options. */
const large: readonly PlannedProgram[] = [
  { kind: 'feed', count: 10, valueBytes: 120 * kibibyte, pauseMs: 1_000 },
  { kind: 'table', count: 16, valueBytes: 48 * kibibyte, pauseMs: 1_000 },
];

const largeOptions = {
  entryBytesMax: 128 * kibibyte,
  logBytesMax: 8 * mebibyte,
  checkpointBytes: 2 * mebibyte,
  bulkBytes: mebibyte,
  requestTimeoutMs: 3_000,
} as const satisfies Partial<ScenarioOptions>;

/** The disk space that a node needs before it can accept any data. */
const diskBytesMin = 3.25 * mebibyte;
/**
 * Faults that change file lengths in a way that a disk with limited capacity does not account for.
 */
const uncounted = ['power-loss', 'rot', 'disk'];

/** The longest fault phase of a run with large values, which are slow to simulate. */
const largeMsMax = 2_500;

/** Replaces the planned calls of a scenario with programs, and adds faults of the host process. */
export function drawPrograms(prng: Prng, plain: Scenario): Scenario {
  const { isObserved: _observed, ...scenario } = plain;
  const size = prng.pick(sizes);
  const isLarge = size === 'large';
  const safetyMs = isLarge ? Math.min(largeMsMax, plain.safetyMs) : plain.safetyMs;
  const options = drawLimits(prng.fork('limits'), plain.options, size);
  // All threads of a process share one monotonic clock, so only the wall clock may jump here.
  const unfit = ['clock-jump', ...(options.disk?.freeBytes ? uncounted : [])];
  const kept = plain.faults.filter(({ at, fault }) => at < safetyMs && !unfit.includes(fault.kind));
  const faults = [
    // Some runs omit the usual faults, because ordinary use must also work on a healthy network.
    ...(prng.chance(0.3) ? [] : kept),
    ...drawHostFaults(prng.fork('host'), safetyMs, options),
  ];
  return {
    ...scenario,
    options,
    clockRates: plain.clockRates.map(() => 1),
    faults: faults.sort((one, other) => one.at - other.at),
    clients: Math.max(2, plain.clients),
    operations: [],
    programs: drawKinds(prng.fork('kinds'), size),
    safetyMs,
  };
}

/**
 * Adds the `moves` program, unless the scenario uses large values or fills the store, which leaves
 * no space for it.
 */
export function withMoves(scenario: Scenario): Scenario {
  const { programs = [] } = scenario;
  if (programs.some(({ kind, valueBytes }) => kind === 'filling' || valueBytes > kibibyte)) {
    return scenario;
  }
  const moves = { kind: 'moves', count: 4, valueBytes: 0, pauseMs: 300 } as const;
  return { ...scenario, programs: [...programs, moves] };
}

function drawKinds(prng: Prng, size: Size): PlannedProgram[] {
  if (size === 'large') return [prng.pick(large)];
  if (size === 'full') {
    return [{ kind: 'filling', count: 20, valueBytes: prng.pick([200, 2_000]), pauseMs: 200 }];
  }
  const kinds = prng.shuffle(Object.entries(small)).slice(0, prng.int(1, 3));
  return kinds.map(([kind, draw]) => ({ kind: kind as Kind, ...draw(prng.fork(kind)) }));
}

function drawLimits(prng: Prng, options: ScenarioOptions, size: Size): ScenarioOptions {
  const store = { historyBytes: prng.pick([0, 4 * kibibyte, 64 * kibibyte]) };
  const scaled = { ...options, store, applyStepsMax: prng.pick([1, 3, 10, 4_096]) };
  const roomy = { ...scaled, keptResponseBytes: 128 * kibibyte };
  if (size === 'small') return roomy;
  if (size === 'full') {
    const bytes = prng.pick([16, 64]) * kibibyte;
    if (options.disk === undefined || prng.chance(0.3)) return { ...roomy, storeBytesMax: bytes };
    return { ...roomy, disk: { ...options.disk, freeBytes: diskBytesMin + 4 * bytes } };
  }
  const disk = options.disk && { disk: { ...options.disk, segmentBytes: mebibyte } };
  return { ...scaled, ...largeOptions, ...disk };
}

const hostFamilies: readonly ((prng: Prng) => FaultSpec)[] = [
  (prng) => ({
    kind: 'calendar-jump',
    byMs: prng.pick([-1, 1]) * prng.pick([300, 5_000, 2 * dayMs, 400 * dayMs]),
  }),
  (prng) => ({ kind: 'process-exit', isReboot: prng.chance(0.3) }),
  (prng) => ({ kind: 'thread-exit', client: prng.int(1, 2) }),
  () => ({ kind: 'transfer', to: 'random follower' }),
];

/** Generates a fault in which another application temporarily fills the disk. */
function drawFullDisk(prng: Prng): FaultSpec {
  const faults = { freeBytes: prng.pick([0, 0, 100 * kibibyte]) };
  return { kind: 'disk', nodes: prng.pick(['all', 'all', 'leader', 'minority']), faults };
}

function drawHostFaults(prng: Prng, safetyMs: number, { disk }: ScenarioOptions): PlannedFault[] {
  return [...hostFamilies, ...(disk ? [drawFullDisk] : [])].flatMap((family, position) => {
    const stream = prng.fork(position);
    return Array.from({ length: stream.chance(0.5) ? stream.int(1, 4) : 0 }, () => {
      const at = stream.int(0, safetyMs);
      return { at, until: at + stream.int(1, stream.pick([50, 1_000])), fault: family(stream) };
    });
  });
}
