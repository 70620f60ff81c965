/**
 * The command-line options and the types that all parts of `balsa bench cache` share. Each part is
 * a function that receives a `Run` and returns `CacheRow`s for the result table.
 */
import { integer, oneOf, optional, text } from '../../src/base/options/options.ts';
import { type Setting, setting, type ValuesOf } from '../../src/base/options/setting.ts';
import type { Context } from '../harness/benchmark.ts';
import type { RatioRow } from '../harness/ratio-row.ts';
import * as settings from '../harness/settings.ts';
import { accessesMax } from './traces.ts';

export const parts = ['hit-ratio', 'hits', 'sets', 'memory', 'writes'] as const;

interface Options {
  readonly only: Setting<(typeof parts)[number] | undefined>;
  readonly trace: Setting<string | undefined>;
  readonly accesses: Setting<number | undefined>;
  readonly nodes: Setting<number>;
  readonly rounds: Setting<number>;
  readonly bytesMax: Setting<number>;
  readonly floods: Setting<number>;
  readonly dataDir: Setting<string>;
}

export const options: Options = {
  only: setting(
    'run only this part; by default all parts, or hit-ratio with --trace',
    optional(oneOf(parts)),
  ),
  trace: setting('trace of 32-bit big-endian keys to replay', optional(text('a file'))),
  accesses: setting(
    'number of accesses per trace; by default 10,000, or up to 1,000,000 with --trace',
    optional(integer({ min: 100, max: accessesMax })),
  ),
  nodes: settings.nodes,
  rounds: setting(
    'number of time slices per measurement, after an equally long warm-up',
    integer({ min: 1, max: 1_000, default: 5 }),
  ),
  bytesMax: setting('cache size limit in the sets and memory parts', {
    ...settings.byteSize({ min: 2 ** 20, max: 2 ** 28 }),
    default: 2 ** 21,
    defaultInWords: '2MiB',
  }),
  floods: setting(
    'amount of data that the memory part writes, in multiples of the cache size limit',
    integer({ min: 2, max: 10_000, default: 100 }),
  ),
  dataDir: settings.dataDir,
};

/**
 * The input of a part: the parsed options, the benchmark context, and whether Redis is installed.
 */
export interface Run extends ValuesOf<Options>, Context {
  readonly hasRedis: boolean;
}

/** A result row that compares balsa's cache with a reference, and optionally with Redis. */
export interface CacheRow extends RatioRow {
  /**
   * Redis's result, and balsa's divided by it. Absent if Redis has no equivalent. Both fields are
   * `undefined` if Redis is not installed.
   */
  readonly redis?: { readonly figure: number | undefined; readonly ratio: number | undefined };
}

/** Adds Redis's result for the same measurement to a row. */
export function withRedisResult(row: RatioRow, figure: number | undefined): CacheRow {
  return { ...row, redis: { figure, ratio: figure ? row.figure / figure : undefined } };
}
