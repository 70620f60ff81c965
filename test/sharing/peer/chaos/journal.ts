/**
 * The journal file of a process in a chaos run. Each line is written synchronously, so that a call
 * is recorded even if the process is killed while making it.
 */
import { readFileSync } from 'node:fs';
import type { ClusterOptions } from '../../../../src/cluster/public-options.ts';
import type { HistoryEvent } from '../../../../src/lab/check/event.ts';
import type { WorkloadName } from '../../../../src/lab/faults/workload.ts';

/** What a process is started with, as JSON. */
export interface Orders {
  /** From 1. A process that replaces another one has a new number. */
  readonly id: number;
  readonly seed: number;
  /** Without `machines`: `withMachine` adds them. */
  readonly options: ClusterOptions;
  readonly hasMachine: boolean;
  readonly workloads: readonly WorkloadName[];
  readonly journal: string;
  /** The zero of all times, in ns of the monotonic clock, which all processes share. */
  readonly origin: string;
}

export type Note =
  /** Each `source` numbers the processes of the history by itself. */
  | { readonly kind: 'event'; readonly source: string; readonly event: HistoryEvent }
  | { readonly kind: 'host'; readonly time: number }
  /** The number of increments of its own counters that were acknowledged. */
  | { readonly kind: 'counted'; readonly count: number }
  | { readonly kind: 'problem'; readonly text: string };

/** What a process sends. `round`: a round of increments is acknowledged. */
export type Report = 'host' | 'round';

/** The number of concurrent increments of one counter. */
export const roundSize = 8;

/** The source of the watch that a process keeps for all its life. */
export const lifelongWatch = 'watch';

export function withMachine(orders: Pick<Orders, 'options' | 'hasMachine'>): ClusterOptions {
  const machines = { tally: new URL('../fixtures/tally-machine.ts', import.meta.url) };
  return { ...orders.options, ...(orders.hasMachine && { machines }) };
}

export function timeSince(origin: string): number {
  return Number(process.hrtime.bigint() - BigInt(origin));
}

/** Reads a journal. A kill may have truncated the last line, in which case it was not acted on. */
export function readJournal(path: string): Note[] {
  const lines = readFileSync(path, 'utf8').split('\n');
  return lines.slice(0, -1).map((line) => JSON.parse(line));
}
