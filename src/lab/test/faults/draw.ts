/**
 * Decides which random faults a run of `simulate` gets, and when, deterministically from its seed.
 * `seeded-faults.ts` then injects them.
 *
 * A test may run for a millisecond or a day of virtual time, so faults cannot be scheduled at fixed
 * times. Instead, a fault begins at an `InjectionPoint`, or shortly after one. An injection point
 * occurs when a client makes a call, sends or receives a message, or acquires something. Its
 * probability of a fault falls with the number of similar points before it (`injection-points.ts`),
 * so a line that runs once, after a thousand writes, is hit as often as the first write.
 *
 * `drawnFaults` combines an untargeted source of faults with sources that aim at vulnerable
 * clients:
 *
 * - holders, which have a lock or a lease;
 * - claimants, which have written a key with a TTL that they may rely on like a lock;
 * - readers, which need old revisions;
 * - writers, whose write may be left with an unknown outcome.
 */
import { Prng } from '../../../base/prng.js';
import type { FaultSpec } from '../../faults/fault.js';
import { drawNamedFault } from '../../faults/fault-plan.js';
import { type EtcdFaultName, type FaultName, isClientFault, isEtcdFault } from './names.js';

/** A generated fault. It is plain data, so that a seed can be rerun with a subset of its faults. */
export interface DrawnFault {
  readonly name: FaultName;
  /** The `id` of the injection point that triggers the fault. */
  readonly point: string;
  /** The delay between the injection point and the start of the fault. */
  readonly delayMs: number;
  /** The fault's duration. `long` outlasts the store's leases and the client's timeouts. */
  readonly lengthMs: number | 'long';
  /** A random number in [0, 1) that selects a variant of the fault. */
  readonly choice: number;
  /** For a node or network fault: what to inject. */
  readonly spec?: FaultSpec;
  /**
   * For a client pause: whether it is a stall, a longer pause during which no other client or node
   * fault is generated (see `withStalls`).
   */
  readonly isStall?: boolean;
}

/**
 * An injection point: an event at which a fault may begin, with the state of the client at that
 * time.
 */
export interface InjectionPoint {
  /** An id that stays the same when the seed is rerun with fewer faults. */
  readonly id: string;
  /** 1 for the first point of its kind, 2 for the second, and so on. It may be fractional. */
  readonly rank: number;
  /** The name of the client. */
  readonly client?: string;
  /**
   * The only fault that applies here. Default: the point is a message, and every fault applies
   * except the etcd-only ones.
   */
  readonly only?: EtcdFaultName;
  /**
   * Whether the client is the test itself, which gets no client faults. Only node and network
   * faults apply.
   */
  readonly isTest?: boolean;
  /** Whether the client holds a lock or a lease. */
  readonly holds?: boolean;
  /** Whether the client has written a key with a TTL. */
  readonly claims?: boolean;
  /**
   * Whether the client has just acquired a lock, a lease or a key with a TTL, or has one and is now
   * sending a call.
   */
  readonly acts?: boolean;
  /**
   * Whether the client has only set keys with a TTL unconditionally. Those may be a heartbeat, or
   * merely a cache.
   */
  readonly isUncontested?: boolean;
  /**
   * Whether the client is sending a write that the application may have to retry itself, because
   * its store has no `retry`.
   */
  readonly writes?: boolean;
  /** Whether the client has an open watch, scan or transaction, which need old revisions. */
  readonly reads?: boolean;
}

/** Returns the faults that an injection point triggers. */
export type FaultSource = (point: InjectionPoint) => DrawnFault[];

/**
 * The probability of a fault at a new kind of injection point. Each seed picks one of these rates.
 */
const rates = [0.5, 0.4, 0.3, 0.3, 0.2, 0.12, 0.08, 0.05, 0.03, 0.01];
/** The maximum number of faults in quick succession. Each seed picks one of these limits. */
const burstsMax = [1, 2, 2, 3, 4];
/** The possible durations of an untargeted fault that is not `long`. */
const briefMs = [20, 100, 400, 1_500];
/**
 * Upper limits for a fault's delay. Delays reach an application that holds a lock and works without
 * making calls, and so has no injection points.
 */
const delaysMaxMs = [0, 0, 0, 0, 2, 50, 1_000, 15_000];
/** The probability of a targeted fault at a point where a client has something to lose. */
const targetedRates = [0, 0.6, 0.4, 0.3, 0.2, 0.1, 0.05, 0.01];
const holderDelaysMaxMs = [0, 0, 50, 1_000];
/** The possible durations for which a reader is cut off or paused. */
const awayMs = [100, 400, 1_500, 4_000];
/**
 * The faults that make a holder lose its lock or lease. A pause is listed twice, because only a
 * paused holder continues as if nothing had happened.
 */
const losses: readonly FaultName[] = ['lease-end', 'cut-off', 'client-pause', 'client-pause'];
const silences: readonly FaultName[] = ['cut-off', 'client-pause'];
/** In one in this many seeds, stalls replace the other faults that target holders and claimants. */
const stallEvery = 3;
/**
 * Which of a client's eligible injection points gets the first stall. Seeds cycle through the list,
 * so 48 seeds try every case.
 */
const firstStalls = [1, 2, 3, 4, 2, 3, 5, 7];
/** The possible delays of a slow call, or of a write that takes effect after a connection loss. */
const heldMs = [2, 10, 10, 50, 400, 1_500];

/**
 * The rates of the etcd-only faults, which imitate what an application can experience only on etcd.
 * They cost few simulation steps, so they are injected in addition to the others.
 */
const etcdRateChoices: Readonly<Record<EtcdFaultName, RateChoices>> = {
  'slow-call': { rates: [0, 0, 0.6, 0.4, 0.2, 0.1], burstsMax: [2, 4, 8] },
  'connection-loss': { rates: [0, 0, 0, 0.5, 0.3, 0.1], burstsMax: [1, 2] },
  'clock-skew': { rates: [0, 0, 0.5, 0.8], burstsMax: [4] },
  'late-expiry': { rates: [0.25], burstsMax: [1] },
};

/** Returns a source that replays exactly these faults, for shrinking. */
export function listedFaults(faults: readonly DrawnFault[]): FaultSource {
  return ({ id }) => faults.filter(({ point }) => point === id);
}

/**
 * Returns the source of a seed's random faults, limited to `names`, for a cluster of `size` nodes.
 */
export function drawnFaults(seed: number, names: readonly FaultName[], size: number): FaultSource {
  const ofMessages = names.filter((name) => !isEtcdFault(name));
  const hasStalls = names.includes('client-pause') && seed % stallEvery === 0;
  const untargeted = untargetedFaults(seed, ofMessages, size);
  const sources = [
    ...(hasStalls
      ? [withStalls(seed, untargeted)]
      : [untargeted, holderFaults(seed, names), claimantFaults(seed, names)]),
    readerFaults(seed, names),
    writerFaults(seed, names),
  ];
  const ofNodes = ofMessages.filter((name) => !isClientFault(name));
  const ofTest = untargetedFaults(seed, ofNodes, size, 'faults of the test');
  const ofProgram = new Map(names.filter(isEtcdFault).map((one) => [one, etcdFaults(seed, one)]));
  return (point) => {
    if (point.only !== undefined) return ofProgram.get(point.only)?.(point) ?? [];
    return point.isTest ? ofTest(point) : sources.flatMap((source) => source(point));
  };
}

/**
 * Generates untargeted faults. Each seed omits some kinds of fault (swarm testing), so that the
 * remaining kinds coincide more often.
 */
function untargetedFaults(
  seed: number,
  names: readonly FaultName[],
  size: number,
  label = 'faults',
): FaultSource {
  const prng = new Prng(seed).fork(label);
  const isHit = createSampler(prng, { rates, burstsMax });
  const some = names.filter((name) => prng.chance(isClientFault(name) ? 0.6 : 0.15));
  const kinds = some.length > 0 ? some : names;
  return (point) => {
    if (kinds.length === 0 || !isHit(point)) return [];
    const name = prng.pick(kinds);
    const delayMs = name === 'lost-reply' ? 0 : prng.pick(delaysMaxMs) * prng.next();
    const lengthMs = drawLength(name, prng);
    const drawn = { name, point: point.id, delayMs, lengthMs, choice: prng.next() };
    if (isClientFault(name) || isEtcdFault(name)) return [drawn];
    return [{ ...drawn, spec: drawNamedFault(name, prng, { seed, size }) }];
  };
}

/** Generates faults that take a lock or a lease away from its holder. */
function holderFaults(seed: number, names: readonly FaultName[]): FaultSource {
  const prng = new Prng(seed).fork('faults of holders');
  const kinds = losses.filter((name) => names.includes(name));
  const isHit = createSampler(prng, { rates: targetedRates, burstsMax: [1] });
  return (point) => {
    if (!point.holds || kinds.length === 0 || !isHit(point)) return [];
    const delayMs = prng.pick(holderDelaysMaxMs) * prng.next();
    const name = prng.pick(kinds);
    return [{ name, point: point.id, delayMs, lengthMs: 'long', choice: prng.next() }];
  };
}

/**
 * Generates long pauses for a client that may rely on a key with a TTL. The nodes are quiescent in
 * the meantime, so such a pause is cheap.
 */
function claimantFaults(seed: number, names: readonly FaultName[]): FaultSource {
  const prng = new Prng(seed).fork('faults of claimants');
  const name = 'client-pause';
  const isHit = createSampler(prng, {
    rates: [0, 0.3, 0.2, 0.15, 0.1, 0.05],
    burstsMax: [1, 2, 3],
  });
  return (point) => {
    if (!point.claims || !names.includes(name) || !isHit(point)) return [];
    return [{ name, point: point.id, delayMs: 0, lengthMs: 'long', choice: prng.next() }];
  };
}

/**
 * Adds stalls to the untargeted faults. A stall pauses one holder or claimant while everything else
 * runs normally. A pause exposes a bug only if another client takes over and finishes its work in
 * the meantime, which other faults would usually prevent.
 */
function withStalls(seed: number, untargeted: FaultSource): FaultSource {
  const prng = new Prng(seed).fork('stalls');
  const isHit = createSampler(prng, { rates: [0.4, 0.2], burstsMax: [1] });
  // The first stall matters most, because the work may be finished before a later one. Untargeted
  // faults are therefore suppressed while it is approaching.
  const turn = seed / stallEvery;
  const first = firstStalls[turn % firstStalls.length];
  // Half of these seeds ignore unconditional writes, or a cache would use up the stalls before the
  // first real claim.
  const wantsContest = Math.floor(turn / firstStalls.length) % 2 === 1;
  const stall = { name: 'client-pause', delayMs: 0, lengthMs: 'long', isStall: true } as const;
  const counts = new Map<string | undefined, number>();
  let hasStalled = false;
  return (point) => {
    const fits = point.acts && !(wantsContest && point.isUncontested);
    if (hasStalled && !(fits && isHit(point))) return untargeted(point);
    if (fits) counts.set(point.client, (counts.get(point.client) ?? 0) + 1);
    hasStalled ||= counts.get(point.client) === first;
    if (!hasStalled) return counts.size > 0 || point.claims ? [] : untargeted(point);
    return [{ ...stall, point: point.id, choice: prng.next() }];
  };
}

/**
 * Cuts off or pauses a reader, and compacts the history shortly before it returns. A compaction at
 * a random time rarely affects a reader.
 */
function readerFaults(seed: number, names: readonly FaultName[]): FaultSource {
  const prng = new Prng(seed).fork('faults of readers');
  const kinds = names.includes('compaction') ? silences.filter((name) => names.includes(name)) : [];
  const isHit = createSampler(prng, { rates: targetedRates, burstsMax: [1] });
  return (point) => {
    if (!point.reads || kinds.length === 0 || !isHit(point)) return [];
    const lengthMs = prng.pick(awayMs);
    const common = { point: point.id, choice: 0 };
    return [
      { ...common, name: prng.pick(kinds), delayMs: 0, lengthMs },
      { ...common, name: 'compaction', delayMs: 0.9 * lengthMs, lengthMs: 0 },
    ];
  };
}

/**
 * Drops the response to a write. As one of many untargeted faults, this would rarely hit the write
 * that matters.
 */
function writerFaults(seed: number, names: readonly FaultName[]): FaultSource {
  const prng = new Prng(seed).fork('faults of writers');
  const name = 'lost-reply';
  const isHit = createSampler(prng, { rates: [0, 0, 0, 0.5, 0.3, 0.1], burstsMax: [1] });
  return (point) => {
    if (!point.writes || !names.includes(name) || !isHit(point)) return [];
    return [{ name, point: point.id, delayMs: 0, lengthMs: 'long', choice: 0 }];
  };
}

/** Generates one kind of etcd-only fault. */
function etcdFaults(seed: number, name: EtcdFaultName): FaultSource {
  const prng = new Prng(seed).fork(name);
  const isHit = createSampler(prng, etcdRateChoices[name]);
  return (point) => {
    if (!isHit(point)) return [];
    const lengthMs = prng.pick(heldMs);
    return [{ name, point: point.id, delayMs: 0, lengthMs, choice: prng.next() }];
  };
}

/** Candidate fault rates and burst limits. Each seed picks one value from each list. */
interface RateChoices {
  readonly rates: readonly number[];
  readonly burstsMax: readonly number[];
}

/** The number of injection points of each kind that get the full probability. */
const fullRanks = 3;
/** The number of injection points after which the burst limit allows one more fault. */
const refillPoints = 12;
/**
 * The share of seeds in which the probability falls more slowly, so that faults also hit the middle
 * of a long loop.
 */
const steadyShare = 0.25;

/**
 * Returns a predicate that decides whether an injection point gets a fault. The probability falls
 * with the point's rank, and a token bucket limits bursts. The total number of faults is unlimited,
 * but grows more and more slowly.
 */
function createSampler(prng: Prng, choices: RateChoices): (point: InjectionPoint) => boolean {
  const rate = prng.pick(choices.rates);
  const burstMax = prng.pick(choices.burstsMax);
  const isSteady = prng.chance(steadyShare);
  let capacity = burstMax;
  return ({ rank }) => {
    capacity = Math.min(burstMax, capacity + 1 / refillPoints);
    const weight = Math.max(fullRanks / rank, isSteady ? 0.5 / Math.sqrt(rank) : 0);
    if (!prng.chance(rate * Math.min(1, weight)) || capacity < 1) return false;
    capacity -= 1;
    return true;
  };
}

function drawLength(name: FaultName, prng: Prng): DrawnFault['lengthMs'] {
  if (name === 'restart' || name === 'transfer') return 10;
  return prng.chance(isClientFault(name) ? 0.65 : 0.2) ? 'long' : prng.pick(briefMs);
}
