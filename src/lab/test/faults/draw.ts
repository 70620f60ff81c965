/**
 * Which faults a seed has, and when.
 *
 * Nobody knows how long a program runs: a millisecond or a day. So a fault has no time of its own.
 * It begins at a _moment_ of a named client, which is when that one sends or receives something, or
 * a while after it.
 */
import { Prng } from '../../../prng.js';
import type { FaultSpec } from '../../faults/fault.js';
import { drawNamed } from '../../faults/fault-plan.js';
import { type FaultName, isOfClient } from './names.js';

/** A fault as plain data, so that a seed can run again with fewer of them. */
export interface DrawnFault {
  readonly name: FaultName;
  readonly client: string;
  /** Counts the moments of that client from 1. */
  readonly moment: number;
  readonly delayMs: number;
  /** `long` outlasts the leases of the store and the time limits of the client. */
  readonly lengthMs: number | 'long';
  /** Of a fault of the nodes. */
  readonly spec?: FaultSpec;
}

/** What a client has to lose at a moment. */
export interface Stakes {
  /** It is the test itself, which has nothing to lose. Only the nodes get faults. */
  readonly isTest: boolean;
  /** It has a lock or a lease. */
  readonly holds: boolean;
  /** It has a watch, a scan or a transaction, which need the history. */
  readonly reads: boolean;
}

/** Says which faults belong to a moment of a client. */
export type FaultSource = (client: string, moment: number, stakes: Stakes) => DrawnFault[];

/** The chance of a moment. High ones hit the start of a program, low ones also its end. */
const rates = [0.5, 0.5, 0.3, 0.3, 0.2, 0.12, 0.06, 0.03, 0.01, 0.002];
const countsMax = [1, 2, 2, 3, 4, 6];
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

/** Only these faults. */
export function listedFaults(faults: readonly DrawnFault[]): FaultSource {
  return (client, moment) => faults.filter((one) => one.client === client && one.moment === moment);
}

/** The faults of a seed. */
export function drawnFaults(seed: number, names: readonly FaultName[], size: number): FaultSource {
  const sources = [
    blindFaults(seed, names, size),
    holderFaults(seed, names),
    readerFaults(seed, names),
  ];
  const ofNodes = names.filter((name) => !isOfClient(name));
  const ofTest = blindFaults(seed, ofNodes, size, 'faults of the test');
  return (...when) =>
    when[2].isTest ? ofTest(...when) : sources.flatMap((source) => source(...when));
}

/** Each seed leaves some kinds out, so that the others meet each other more often. */
function blindFaults(
  seed: number,
  names: readonly FaultName[],
  size: number,
  label = 'faults',
): FaultSource {
  const prng = new Prng(seed).fork(label);
  const rate = prng.pick(rates);
  let left = names.length === 0 ? 0 : prng.pick(countsMax);
  const some = names.filter((name) => prng.chance(isOfClient(name) ? 0.6 : 0.15));
  const kinds = some.length > 0 ? some : names;
  return (client, moment) => {
    if (left === 0 || !prng.chance(rate)) return [];
    left -= 1;
    const name = prng.pick(kinds);
    const delayMs = name === 'lost-reply' ? 0 : prng.pick(delaysMaxMs) * prng.next();
    const drawn = { name, client, moment, delayMs, lengthMs: drawLength(name, prng) };
    return [isOfClient(name) ? drawn : { ...drawn, spec: drawNamed(name, prng, { seed, size }) }];
  };
}

/** Once takes away what a client holds. Blind faults are often used up before it holds anything. */
function holderFaults(seed: number, names: readonly FaultName[]): FaultSource {
  const prng = new Prng(seed).fork('faults of holders');
  const kinds = losses.filter((name) => names.includes(name));
  const isNow = once(prng);
  return (client, moment, { holds }) => {
    if (!holds || kinds.length === 0 || !isNow()) return [];
    const delayMs = prng.pick(holderDelaysMaxMs) * prng.next();
    return [{ name: prng.pick(kinds), client, moment, delayMs, lengthMs: 'long' }];
  };
}

/** Once compacts while a reader is away. At any other time, a compaction seldom hits a reader. */
function readerFaults(seed: number, names: readonly FaultName[]): FaultSource {
  const prng = new Prng(seed).fork('faults of readers');
  const kinds = names.includes('compaction') ? silences.filter((name) => names.includes(name)) : [];
  const isNow = once(prng);
  return (client, moment, { reads }) => {
    if (!reads || kinds.length === 0 || !isNow()) return [];
    const lengthMs = prng.pick(awayMs);
    return [
      { name: prng.pick(kinds), client, moment, delayMs: 0, lengthMs },
      { name: 'compaction', client, moment, delayMs: 0.9 * lengthMs, lengthMs: 0 },
    ];
  };
}

/** A function that says yes at most once. */
function once(prng: Prng): () => boolean {
  let rate = prng.pick(aimedRates);
  return () => {
    if (!prng.chance(rate)) return false;
    rate = 0;
    return true;
  };
}

function drawLength(name: FaultName, prng: Prng): DrawnFault['lengthMs'] {
  if (name === 'restart' || name === 'transfer') return 10;
  return prng.chance(isOfClient(name) ? 0.65 : 0.2) ? 'long' : prng.pick(briefMs);
}
