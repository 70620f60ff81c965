/** What all parts of `balsa bench cache` have: the options, and the kind of row. */
import { oneOf, optional, text, whole } from '../../src/base/options/options.js';
import { type Setting, setting, type ValuesOf } from '../../src/base/options/setting.js';
import type { Context } from '../harness/benchmark.js';
import type { RatioRow } from '../harness/ratio-row.js';
import * as settings from '../harness/settings.js';
import { accessesMax } from './traces.js';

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
    'measure only this part; with --trace by default hit-ratio',
    optional(oneOf(parts)),
  ),
  trace: setting('replay this file of 32-bit big-endian keys', optional(text('a file'))),
  accesses: setting(
    'accesses of a trace; by default 10,000, or up to a million of a file',
    optional(whole({ min: 100, max: accessesMax })),
  ),
  nodes: settings.nodes,
  rounds: setting(
    'slices for each speed, after a warm-up of the same length',
    whole({ min: 1, max: 1_000, default: 5 }),
  ),
  bytesMax: setting('the bound of the cache, for sets and memory', {
    ...settings.byteSize({ min: 2 ** 20, max: 2 ** 28 }),
    default: 2 ** 21,
    defaultInWords: '2MiB',
  }),
  floods: setting(
    'how many times the bound goes through the cache, for memory',
    whole({ min: 2, max: 10_000, default: 100 }),
  ),
  dataDir: settings.dataDir,
};

export interface Run extends ValuesOf<Options>, Context {
  readonly hasRedis: boolean;
}

export interface CacheRow extends RatioRow {
  /** Absent if Redis cannot do the same. It has no figure if it is not installed. */
  readonly redis?: { readonly figure: number | undefined; readonly ratio: number | undefined };
}

export function besideRedis(row: RatioRow, figure: number | undefined): CacheRow {
  return { ...row, redis: { figure, ratio: figure ? row.figure / figure : undefined } };
}
