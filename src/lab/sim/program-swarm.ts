/**
 * The seeds in which programs use the store as applications do: in bursts, with large values, with
 * many deadlines, up to its limit, on a host whose calendar jumps and whose process restarts.
 *
 * Most of them scale the limits of the store down, so that a few kilobytes reach them.
 */
import type { Prng } from '../../prng.js';
import type { FaultSpec, PlannedFault } from '../faults/fault.js';
import type { PlannedProgram, Scenario, ScenarioOptions } from './scenario.js';

type Kind = PlannedProgram['kind'];
type Sizes = Omit<PlannedProgram, 'kind'>;

const [kibibyte, mebibyte] = [2 ** 10, 2 ** 20];
const dayMs = 86_400_000;

const small: Readonly<Partial<Record<Kind, (prng: Prng) => Sizes>>> = {
  feed: (prng) => ({ count: prng.pick([4, 30]), valueBytes: prng.pick([0, 900]), pauseMs: 400 }),
  deadlines: (prng) => ({ count: prng.pick([3, 20, 60]), valueBytes: 0, pauseMs: 400 }),
  payments: (prng) => ({ count: prng.pick([3, 20]), valueBytes: 0, pauseMs: 200 }),
  sweeps: (prng) => ({ count: prng.pick([8, 40]), valueBytes: 0, pauseMs: 600 }),
  polls: (prng) => ({ count: prng.pick([4, 40]), valueBytes: 0, pauseMs: 400 }),
  locks: (prng) => ({ count: prng.pick([2, 20]), valueBytes: 0, pauseMs: 400 }),
  queue: (prng) => ({ count: prng.pick([3, 10]), valueBytes: 0, pauseMs: 400 }),
};

/** A page of a scan has 256 KiB, whatever the options are. */
const large: readonly PlannedProgram[] = [
  { kind: 'feed', count: 10, valueBytes: 120 * kibibyte, pauseMs: 1_000 },
];

const largeOptions = {
  entryBytesMax: 128 * kibibyte,
  logBytesMax: 8 * mebibyte,
  checkpointBytes: 2 * mebibyte,
  bulkBytes: mebibyte,
  requestTimeoutMs: 3_000,
} as const satisfies Partial<ScenarioOptions>;

/** Large values cost time, so their runs are short. */
const largeMsMax = 2_500;

/** Replaces the calls of a scenario by programs. */
export function drawPrograms(prng: Prng, plain: Scenario): Scenario {
  const { isObserved: _observed, ...scenario } = plain;
  const isLarge = prng.chance(0.15);
  const safetyMs = isLarge ? Math.min(largeMsMax, plain.safetyMs) : plain.safetyMs;
  const programs = isLarge ? [prng.pick(large)] : drawSmall(prng.fork('small'));
  // All threads of a process have one monotonic clock. Only the calendar can be wrong.
  const kept = plain.faults.filter(({ at, fault }) => at < safetyMs && fault.kind !== 'clock-jump');
  const faults = [
    // Ordinary use has to work without any fault of the network, too.
    ...(prng.chance(0.3) ? [] : kept),
    ...drawHostFaults(prng.fork('host'), safetyMs),
  ];
  return {
    ...scenario,
    options: drawLimits(prng.fork('limits'), plain.options, isLarge),
    clockRates: plain.clockRates.map(() => 1),
    faults: faults.sort((one, other) => one.at - other.at),
    clients: Math.max(2, plain.clients),
    operations: [],
    programs,
    safetyMs,
  };
}

function drawSmall(prng: Prng): PlannedProgram[] {
  const kinds = prng.shuffle(Object.entries(small)).slice(0, prng.int(1, 3));
  return kinds.map(([kind, draw]) => ({ kind: kind as Kind, ...draw(prng.fork(kind)) }));
}

function drawLimits(prng: Prng, options: ScenarioOptions, isLarge: boolean): ScenarioOptions {
  const store = { historyBytes: prng.pick([0, 4 * kibibyte, 64 * kibibyte]) };
  const scaled = { ...options, store, applyStepsMax: prng.pick([1, 3, 10, 4_096]) };
  if (!isLarge) return { ...scaled, keptAnswerBytes: 128 * kibibyte };
  const disk = options.disk && { disk: { segmentBytes: mebibyte } };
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

function drawHostFaults(prng: Prng, safetyMs: number): PlannedFault[] {
  return hostFamilies.flatMap((family, place) => {
    const stream = prng.fork(place);
    return Array.from({ length: stream.chance(0.5) ? stream.int(1, 4) : 0 }, () => {
      const at = stream.int(0, safetyMs);
      return { at, until: at + stream.int(1, stream.pick([50, 1_000])), fault: family(stream) };
    });
  });
}
