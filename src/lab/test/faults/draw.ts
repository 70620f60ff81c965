/**
 * Which faults a seed has, and when.
 *
 * Nobody knows how long a program runs: a millisecond or a day. So a fault has no time of its own.
 * It begins at a _moment_ of a named client, or a while after it: when that one makes a call, or
 * sends or hears something. The chance of a moment falls with the number of those like it before
 * (`moments.ts`). So a line that runs once, after a thousand writes, is hit as often as the first.
 */
import { Prng } from '../../../base/prng.js';
import type { FaultSpec } from '../../faults/fault.js';
import { drawNamed } from '../../faults/fault-plan.js';
import { type FaultName, isOfClient, isOfProgram, type ProgramFaultName } from './names.js';

/** A fault as plain data, so that a seed can run again with fewer of them. */
export interface DrawnFault {
  readonly name: FaultName;
  /** The `id` of its moment. */
  readonly moment: string;
  readonly delayMs: number;
  /** `long` outlasts the leases of the store and the time limits of the client. */
  readonly lengthMs: number | 'long';
  /** In [0, 1). It chooses among the forms of the fault. */
  readonly choice: number;
  /** Of a fault of the nodes. */
  readonly spec?: FaultSpec;
  /** Of a pause: it is longer, and no client or node gets another fault meanwhile. */
  readonly isStall?: boolean;
}

export interface Moment {
  /** It is the same when the seed runs again with fewer faults. */
  readonly id: string;
  /** 1 for the first moment of its kind, 2 for the second. It may have a fraction. */
  readonly rank: number;
  /** Whose it is. */
  readonly client?: string;
  /** The only fault that fits. Default: it is a message, and all but those of the program fit. */
  readonly only?: ProgramFaultName;
  /** It is the test itself, which has nothing to lose. Only the nodes get faults. */
  readonly isTest?: boolean;
  /** The client has a lock or a lease. */
  readonly holds?: boolean;
  /** It has written a key with a TTL. */
  readonly claims?: boolean;
  /** It has just got a lock, a lease or a key with a TTL, or has done so and now sends a call. */
  readonly acts?: boolean;
  /** It has only set such keys without a condition. They may be a heartbeat, or just a cache. */
  readonly isUncontested?: boolean;
  /** It sends a write that it may have to repeat itself, because its store has no `retry`. */
  readonly writes?: boolean;
  /** It has a watch, a scan or a transaction, which need the history. */
  readonly reads?: boolean;
}

/** Says which faults belong to a moment. */
export type FaultSource = (moment: Moment) => DrawnFault[];

/** The chance of a new kind of moment. Each seed has one of them. */
const rates = [0.5, 0.4, 0.3, 0.3, 0.2, 0.12, 0.08, 0.05, 0.03, 0.01];
/** How many faults may follow each other closely. */
const burstsMax = [1, 2, 2, 3, 4];
const briefMs = [20, 100, 400, 1_500];
/** A program that holds a lock and works has no moment meanwhile. */
const delaysMaxMs = [0, 0, 0, 0, 2, 50, 1_000, 15_000];
/** The chance of a moment at which a client has something to lose. */
const aimedRates = [0, 0.6, 0.4, 0.3, 0.2, 0.1, 0.05, 0.01];
const holderDelaysMaxMs = [0, 0, 50, 1_000];
const awayMs = [100, 400, 1_500, 4_000];
/** A pause counts twice, because only then does the holder go on as if nothing had happened. */
const losses: readonly FaultName[] = ['lease-end', 'cut-off', 'client-pause', 'client-pause'];
const silences: readonly FaultName[] = ['cut-off', 'client-pause'];
/** In one of so many seeds, stalls take the place of the other faults for holders and claimants. */
const stallEvery = 3;
/** At which act of a client the first stall comes. They take turns, so 48 seeds try them all. */
const firstStalls = [1, 2, 3, 4, 2, 3, 5, 7];
const heldMs = [2, 10, 10, 50, 400, 1_500];

/** These cost few steps, so they come on top of the others. */
const programDice: Readonly<Record<ProgramFaultName, Dice>> = {
  'slow-call': { rates: [0, 0, 0.6, 0.4, 0.2, 0.1], burstsMax: [2, 4, 8] },
  'connection-loss': { rates: [0, 0, 0, 0.5, 0.3, 0.1], burstsMax: [1, 2] },
  'clock-skew': { rates: [0, 0, 0.5, 0.8], burstsMax: [4] },
  'late-expiry': { rates: [0.25], burstsMax: [1] },
};

/** Only these faults. */
export function listedFaults(faults: readonly DrawnFault[]): FaultSource {
  return ({ id }) => faults.filter(({ moment }) => moment === id);
}

/** The faults of a seed. */
export function drawnFaults(seed: number, names: readonly FaultName[], size: number): FaultSource {
  const ofMessages = names.filter((name) => !isOfProgram(name));
  const hasStalls = names.includes('client-pause') && seed % stallEvery === 0;
  const blind = blindFaults(seed, ofMessages, size);
  const sources = [
    ...(hasStalls
      ? [withStalls(seed, blind)]
      : [blind, holderFaults(seed, names), claimantFaults(seed, names)]),
    readerFaults(seed, names),
    writerFaults(seed, names),
  ];
  const ofNodes = ofMessages.filter((name) => !isOfClient(name));
  const ofTest = blindFaults(seed, ofNodes, size, 'faults of the test');
  const ofProgram = new Map(
    names.filter(isOfProgram).map((one) => [one, programFaults(seed, one)]),
  );
  return (moment) => {
    if (moment.only !== undefined) return ofProgram.get(moment.only)?.(moment) ?? [];
    return moment.isTest ? ofTest(moment) : sources.flatMap((source) => source(moment));
  };
}

/** Each seed leaves some kinds out, so that the others meet each other more often. */
function blindFaults(
  seed: number,
  names: readonly FaultName[],
  size: number,
  label = 'faults',
): FaultSource {
  const prng = new Prng(seed).fork(label);
  const isHit = hits(prng, { rates, burstsMax });
  const some = names.filter((name) => prng.chance(isOfClient(name) ? 0.6 : 0.15));
  const kinds = some.length > 0 ? some : names;
  return (moment) => {
    if (kinds.length === 0 || !isHit(moment)) return [];
    const name = prng.pick(kinds);
    const delayMs = name === 'lost-reply' ? 0 : prng.pick(delaysMaxMs) * prng.next();
    const lengthMs = drawLength(name, prng);
    const drawn = { name, moment: moment.id, delayMs, lengthMs, choice: prng.next() };
    if (isOfClient(name) || isOfProgram(name)) return [drawn];
    return [{ ...drawn, spec: drawNamed(name, prng, { seed, size }) }];
  };
}

/** Takes away what a client holds. */
function holderFaults(seed: number, names: readonly FaultName[]): FaultSource {
  const prng = new Prng(seed).fork('faults of holders');
  const kinds = losses.filter((name) => names.includes(name));
  const isHit = hits(prng, { rates: aimedRates, burstsMax: [1] });
  return (moment) => {
    if (!moment.holds || kinds.length === 0 || !isHit(moment)) return [];
    const delayMs = prng.pick(holderDelaysMaxMs) * prng.next();
    const name = prng.pick(kinds);
    return [{ name, moment: moment.id, delayMs, lengthMs: 'long', choice: prng.next() }];
  };
}

/** Pauses a client that may rely on a key with a TTL. The nodes rest meanwhile, so it is cheap. */
function claimantFaults(seed: number, names: readonly FaultName[]): FaultSource {
  const prng = new Prng(seed).fork('faults of claimants');
  const name = 'client-pause';
  const isHit = hits(prng, { rates: [0, 0.3, 0.2, 0.15, 0.1, 0.05], burstsMax: [1, 2, 3] });
  return (moment) => {
    if (!moment.claims || !names.includes(name) || !isHit(moment)) return [];
    return [{ name, moment: moment.id, delayMs: 0, lengthMs: 'long', choice: prng.next() }];
  };
}

/**
 * Pauses one holder or claimant at a time. It does harm only if another client takes over and gets
 * its work done meanwhile, which the other faults seldom allow.
 */
function withStalls(seed: number, blind: FaultSource): FaultSource {
  const prng = new Prng(seed).fork('stalls');
  const isHit = hits(prng, { rates: [0.4, 0.2], burstsMax: [1] });
  // The first stall counts most: a later one may find the job done. So nothing comes in its way.
  const turn = seed / stallEvery;
  const first = firstStalls[turn % firstStalls.length];
  // Else a cache would use up the stalls before the first claim.
  const wantsContest = Math.floor(turn / firstStalls.length) % 2 === 1;
  const stall = { name: 'client-pause', delayMs: 0, lengthMs: 'long', isStall: true } as const;
  const counts = new Map<string | undefined, number>();
  let hasStalled = false;
  return (moment) => {
    const fits = moment.acts && !(wantsContest && moment.isUncontested);
    if (hasStalled && !(fits && isHit(moment))) return blind(moment);
    if (fits) counts.set(moment.client, (counts.get(moment.client) ?? 0) + 1);
    hasStalled ||= counts.get(moment.client) === first;
    if (!hasStalled) return counts.size > 0 || moment.claims ? [] : blind(moment);
    return [{ ...stall, moment: moment.id, choice: prng.next() }];
  };
}

/** Compacts while a reader is away. At any other time, a compaction seldom hits a reader. */
function readerFaults(seed: number, names: readonly FaultName[]): FaultSource {
  const prng = new Prng(seed).fork('faults of readers');
  const kinds = names.includes('compaction') ? silences.filter((name) => names.includes(name)) : [];
  const isHit = hits(prng, { rates: aimedRates, burstsMax: [1] });
  return (moment) => {
    if (!moment.reads || kinds.length === 0 || !isHit(moment)) return [];
    const lengthMs = prng.pick(awayMs);
    const common = { moment: moment.id, choice: 0 };
    return [
      { ...common, name: prng.pick(kinds), delayMs: 0, lengthMs },
      { ...common, name: 'compaction', delayMs: 0.9 * lengthMs, lengthMs: 0 },
    ];
  };
}

/** Loses the reply to a write. Among all other faults, that seldom hits the one that matters. */
function writerFaults(seed: number, names: readonly FaultName[]): FaultSource {
  const prng = new Prng(seed).fork('faults of writers');
  const name = 'lost-reply';
  const isHit = hits(prng, { rates: [0, 0, 0, 0.5, 0.3, 0.1], burstsMax: [1] });
  return (moment) => {
    if (!moment.writes || !names.includes(name) || !isHit(moment)) return [];
    return [{ name, moment: moment.id, delayMs: 0, lengthMs: 'long', choice: 0 }];
  };
}

function programFaults(seed: number, name: ProgramFaultName): FaultSource {
  const prng = new Prng(seed).fork(name);
  const isHit = hits(prng, programDice[name]);
  return (moment) => {
    if (!isHit(moment)) return [];
    const lengthMs = prng.pick(heldMs);
    return [{ name, moment: moment.id, delayMs: 0, lengthMs, choice: prng.next() }];
  };
}

/** A seed picks one of each list. */
interface Dice {
  readonly rates: readonly number[];
  readonly burstsMax: readonly number[];
}

/** So many moments of a kind have the full chance. */
const fullRanks = 3;
/** After so many moments, a burst has room for one more fault. */
const refillMoments = 12;
/** In these seeds, the chance falls more slowly. They hit the middle of a long loop. */
const steadyShare = 0.25;

/** Says which moments get a fault. Their number has no limit, but grows ever more slowly. */
function hits(prng: Prng, dice: Dice): (moment: Moment) => boolean {
  const rate = prng.pick(dice.rates);
  const burstMax = prng.pick(dice.burstsMax);
  const isSteady = prng.chance(steadyShare);
  let capacity = burstMax;
  return ({ rank }) => {
    capacity = Math.min(burstMax, capacity + 1 / refillMoments);
    const weight = Math.max(fullRanks / rank, isSteady ? 0.5 / Math.sqrt(rank) : 0);
    if (!prng.chance(rate * Math.min(1, weight)) || capacity < 1) return false;
    capacity -= 1;
    return true;
  };
}

function drawLength(name: FaultName, prng: Prng): DrawnFault['lengthMs'] {
  if (name === 'restart' || name === 'transfer') return 10;
  return prng.chance(isOfClient(name) ? 0.65 : 0.2) ? 'long' : prng.pick(briefMs);
}
