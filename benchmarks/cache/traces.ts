/**
 * Traces for the hit-ratio part of `balsa bench cache`. A trace is a sequence of cache accesses,
 * with each key represented by a number. This file generates synthetic traces, reads traces from
 * files, and computes the hits of an exact LRU cache as a reference.
 */
import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { counted } from '../../src/base/format/figures.ts';
import { describe, optionError } from '../../src/base/options/options.ts';
import { Prng } from '../../src/base/prng.ts';

export interface Trace {
  readonly name: string;
  readonly keys: readonly number[];
}

export const accessesMax = 1_000_000;

/** The exponent of the Zipf distribution. Web page requests have exponents slightly below 1. */
const exponent = 0.9;
const phases = 5;
/** The fraction at the end of each phase that consists of a scan. */
const scanShare = 0.15;

/**
 * Generates three traces, deterministically for a given seed:
 *
 * - Zipf-distributed keys.
 * - The same, with a scan of keys that are never used again at the end of each phase.
 * - Zipf-distributed keys whose popular keys change with each phase.
 */
export function generatedTraces(seed: number, accesses: number = 10_000): Trace[] {
  const population = Math.ceil(accesses / 2);
  const rank = zipfOf(new Prng(seed), population);
  /** Builds a trace from `keyAt`, whose `phase` argument rises continuously from 0 to `phases`. */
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

/**
 * Returns a generator of Zipf-distributed ranks below `population`. Rank 0 is the most frequent.
 */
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

/**
 * Reads up to `accesses` keys from a file of 32-bit big-endian integers. Throws
 * `RAFT_INVALID_OPTION` if the file is unreadable or not in that format.
 */
export function readTrace(path: string, accesses: number = accessesMax): Trace {
  const traceError = (why: string, cause?: unknown): Error => {
    const message =
      `The --trace file ${describe(path)} ${why}. Pass an uncompressed binary file of 32-bit ` +
      'big-endian keys.';
    return optionError('--trace', message, cause);
  };
  let start: ReturnType<typeof readFileStart>;
  try {
    start = readFileStart(path, 4 * accesses);
  } catch (error) {
    throw traceError(`cannot be read (${(error as NodeJS.ErrnoException).code})`, error);
  }
  if (start === undefined) throw traceError('is not a regular file');
  const { bytes, size } = start;
  if (size === 0) throw traceError('is empty');
  // The magic numbers of xz, gzip and zstd.
  if (/^(?:fd377a585a00|1f8b08|28b52ffd)/.test(bytes.toString('hex', 0, 6))) {
    throw traceError('is compressed');
  }
  if (/^[\t\n\r -~]+$/.test(bytes.toString('latin1', 0, 4_096))) throw traceError('is a text file');
  if (size % 4 !== 0)
    throw traceError(`has a size of ${counted(size, 'byte')}, which is not a multiple of 4`);
  const keys = Array.from({ length: bytes.length >> 2 }, (_, at) => bytes.readUInt32BE(4 * at));
  return { name: basename(path), keys };
}

/**
 * Reads the first `bytesMax` bytes of a file, and returns them with the file's size. Returns
 * `undefined` for a directory or a pipe, because opening a pipe could block forever.
 */
function readFileStart(
  path: string,
  bytesMax: number,
): { bytes: Buffer; size: number } | undefined {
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

/**
 * Returns the number of hits that an exact LRU cache with a capacity of `entries` gets on a trace.
 */
export function hitsOfLru(keys: readonly number[], entries: number): number {
  // A `Set` keeps insertion order and its iterator survives modifications, so `oldest` always
  // yields the least recently used key.
  const kept = new Set<number>();
  const oldest = kept.values();
  let hits = 0;
  for (const key of keys) {
    if (kept.delete(key)) hits += 1;
    if (kept.add(key).size > entries) kept.delete(oldest.next().value as number);
  }
  return hits;
}
