import { decimal, integer, oneOf, optional } from '../../src/base/options/options.ts';
import { type Setting, setting, type ValuesOf } from '../../src/base/options/setting.ts';
import type { Context } from '../harness/benchmark.ts';
import type { ParticipantGroup, ParticipantProcess } from '../harness/participant-process.ts';
import { type RatioRow, withReference } from '../harness/ratio-row.ts';
import * as settings from '../harness/settings.ts';
import type { OpenInput, ServerLoad } from '../jobs/participant.ts';

export interface ProcessRow extends RatioRow {
  /** The workload. Present only in the rows that compare web server calls with Redis. */
  readonly load?: ServerLoad;
}

export const smallKeys = 1_000;
export const sliceMs = { sets: 200, gets: 20, server: 100, transactions: 200 } as const;

interface Options {
  readonly only: Setting<'redis' | 'takeovers' | undefined>;
  readonly nodes: Setting<number>;
  readonly seconds: Setting<number>;
  readonly keys: Setting<number>;
  readonly rounds: Setting<number>;
  readonly waiters: Setting<number>;
  readonly dataDir: Setting<string>;
}

export const options: Options = {
  only: setting(
    'measure only the comparison with Redis, or only host failovers (takeovers)',
    optional(oneOf(['redis', 'takeovers'])),
  ),
  nodes: settings.nodes,
  seconds: setting(
    'approximate seconds to measure each throughput row, after a warm-up',
    decimal({ min: 0.1, max: 600, default: 3 }),
  ),
  keys: setting(
    'number of keys in the large store',
    integer({ min: smallKeys, max: settings.keysMax, default: 250_000 }),
  ),
  rounds: setting(
    'number of times to measure each host failover and opening',
    integer({ min: 1, max: 100, default: 5 }),
  ),
  waiters: setting(
    'number of client processes in the host failover with many clients',
    integer({ min: 2, max: 64, default: 16 }),
  ),
  dataDir: settings.dataDir,
};

/** The input of a part: the parsed options and the benchmark context. */
export type Run = ValuesOf<Options> & Context;

/** Returns one row per reference, each comparing `own` with that reference. */
export function rowsOf(
  own: Omit<ProcessRow, 'reference' | 'ratio'>,
  references: Readonly<Record<string, number | undefined>>,
): ProcessRow[] {
  return Object.entries(references).map(([what, figure]) => withReference(own, what, figure));
}

/** Starts a participant process and opens a store in it. */
export async function startWithStore(
  group: ParticipantGroup,
  input: OpenInput,
): Promise<ParticipantProcess> {
  const one = await group.start();
  await one.call('open', { ...input, key: 'key0' });
  return one;
}

export function sumOf(figures: readonly number[]): number {
  return figures.reduce((sum, one) => sum + one);
}
