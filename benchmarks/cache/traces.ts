/** Sequences of accesses to a cache: generated ones, and those in a file. */
import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { counted } from '../../src/base/format/figures.js';
import { describe, invalidOption } from '../../src/base/options/options.js';
import { Prng } from '../../src/base/prng.js';

export interface Trace {
  readonly name: string;
  readonly keys: readonly number[];
}

export const accessesMax = 1_000_000;

/** Requests for web pages have exponents a little below 1. */
const exponent = 0.9;
const phases = 5;
/** The end of each phase that a scan takes. */
const scanShare = 0.15;

/** The same seed gives the same traces. */
export function generatedTraces(seed: number, accesses: number = 10_000): Trace[] {
  const population = Math.ceil(accesses / 2);
  const rank = zipfOf(new Prng(seed), population);
  /** `phase` runs from 0 to `phases`, with fractions. */
  const trace = (name: string, keyAt: (phase: number, at: number) => number): Trace => {
    const keys = Array.from({ length: accesses }, (_, at) => keyAt((phases * at) / accesses, at));
    return { name, keys };
  };
  const shiftOf = (phase: number): number => Math.floor(phase) * Math.floor(population / phases);
  return [
    trace('Zipf', rank),
    trace('Zipf with scans', (phase, at) => (phase % 1 < 1 - scanShare ? rank() : population + at)),
    trace('popular keys change', (phase) => (rank() + shiftOf(phase)) % population),
  ];
}

/** Draws ranks from 0, which is the most frequent one. */
function zipfOf(prng: Prng, population: number): () => number {
  let total = 0;
  const sums = Array.from({ length: population }, (_, rank) => (total += (rank + 1) ** -exponent));
  return () => {
    const drawn = prng.next() * total;
    let [low, high] = [0, population - 1];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((sums[middle] as number) < drawn) low = middle + 1;
      else high = middle;
    }
    return low;
  };
}

/** The first accesses of a file. Throws `RAFT_INVALID_OPTION` if it is no trace. */
export function readTrace(path: string, accesses: number = accessesMax): Trace {
  const refusal = (why: string, cause?: unknown): Error => {
    const found = `is ${describe(path)}, which ${why}`;
    return invalidOption('--trace', found, 'a file of 32-bit big-endian keys', cause);
  };
  let start: ReturnType<typeof startOf>;
  try {
    start = startOf(path, 4 * accesses);
  } catch (error) {
    throw refusal(`cannot be read (${(error as NodeJS.ErrnoException).code})`, error);
  }
  if (start === undefined) throw refusal('is no regular file');
  const { bytes, size } = start;
  if (size === 0) throw refusal('is empty');
  // The files of xz, gzip and zstd begin like this.
  if (/^(?:fd377a585a00|1f8b08|28b52ffd)/.test(bytes.toString('hex', 0, 6))) {
    throw refusal('is compressed');
  }
  if (/^[\t\n\r -~]+$/.test(bytes.toString('latin1', 0, 4_096))) throw refusal('is text');
  if (size % 4 !== 0) throw refusal(`has ${counted(size, 'byte')}, no multiple of 4`);
  const keys = Array.from({ length: bytes.length >> 2 }, (_, at) => bytes.readUInt32BE(4 * at));
  return { name: basename(path), keys };
}

/** `undefined` for a directory or a pipe. To open the latter could wait for ever. */
function startOf(path: string, bytesMax: number): { bytes: Buffer; size: number } | undefined {
  const stats = statSync(path);
  if (!stats.isFile()) return undefined;
  const file = openSync(path, 'r');
  try {
    const bytes = Buffer.alloc(Math.min(stats.size, bytesMax));
    return { bytes: bytes.subarray(0, readSync(file, bytes)), size: stats.size };
  } finally {
    closeSync(file);
  }
}

/** The hits of an exact LRU with room for so many entries. */
export function hitsOfLru(keys: readonly number[], entries: number): number {
  // A set keeps the order of insertion, and its iterator stays valid. So that is at the oldest key.
  const kept = new Set<number>();
  const oldest = kept.values();
  let hits = 0;
  for (const key of keys) {
    if (kept.delete(key)) hits += 1;
    if (kept.add(key).size > entries) kept.delete(oldest.next().value as number);
  }
  return hits;
}
