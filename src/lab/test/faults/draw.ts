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

/** Says which fault, if any, belongs to a moment of a client. */
export type FaultSource = (client: string, moment: number) => DrawnFault | undefined;

/** The chance of a moment. High ones hit the start of a program, low ones also its end. */
const rates = [0.5, 0.25, 0.25, 0.12, 0.12, 0.06, 0.03, 0.01, 0.002];
const countsMax = [1, 2, 2, 3, 4, 6];
const briefMs = [20, 100, 400, 1_500];
/** A program that holds a lock and works has no moment meanwhile. */
const delaysMaxMs = [0, 0, 0, 0, 2, 50, 1_000, 15_000];

/** Only these faults. */
export function listedFaults(faults: readonly DrawnFault[]): FaultSource {
  return (client, moment) => faults.find((one) => one.client === client && one.moment === moment);
}

/** Each seed leaves some kinds out, so that the others meet each other more often. */
export function drawnFaults(seed: number, names: readonly FaultName[], size: number): FaultSource {
  const prng = new Prng(seed).fork('faults');
  const rate = prng.pick(rates);
  let left = names.length === 0 ? 0 : prng.pick(countsMax);
  const some = names.filter((name) => prng.chance(isOfClient(name) ? 0.6 : 0.15));
  const kinds = some.length > 0 ? some : names;
  return (client, moment) => {
    if (left === 0 || !prng.chance(rate)) return undefined;
    left -= 1;
    const name = prng.pick(kinds);
    const delayMs = name === 'lost-reply' ? 0 : prng.pick(delaysMaxMs) * prng.next();
    const drawn = { name, client, moment, delayMs, lengthMs: drawLength(name, prng) };
    return isOfClient(name) ? drawn : { ...drawn, spec: drawNamed(name, prng, { seed, size }) };
  };
}

function drawLength(name: FaultName, prng: Prng): DrawnFault['lengthMs'] {
  if (name === 'restart' || name === 'transfer') return 10;
  return prng.chance(isOfClient(name) ? 0.65 : 0.2) ? 'long' : prng.pick(briefMs);
}
