/**
 * What a process of a run writes down. Each line is in its file before the process goes on, so a
 * call is there even if the process is killed while it makes it.
 */
import { readFileSync } from 'node:fs';
import type { ClusterOptions } from '../../../../src/cluster/public-options.js';
import type { HistoryEvent } from '../../../../src/lab/check/event.js';
import type { WorkloadName } from '../../../../src/lab/faults/workload.js';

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
  /** So many increments of its own counters are acknowledged. */
  | { readonly kind: 'counted'; readonly count: number }
  | { readonly kind: 'problem'; readonly text: string };

/** What a process sends. `round`: a round of increments is acknowledged. */
export type Report = 'host' | 'round';

/** So many increments of one counter are under way at once. */
export const roundSize = 8;

/** The source of the watch that a process keeps for all its life. */
export const lifelongWatch = 'watch';

export function withMachine(orders: Pick<Orders, 'options' | 'hasMachine'>): ClusterOptions {
  const machines = { tally: new URL('../fixtures/tally-machine.js', import.meta.url) };
  return { ...orders.options, ...(orders.hasMachine && { machines }) };
}

export function timeSince(origin: string): number {
  return Number(process.hrtime.bigint() - BigInt(origin));
}

/** A kill may have cut the last line. Then the process has not acted on it. */
export function readJournal(path: string): Note[] {
  const lines = readFileSync(path, 'utf8').split('\n');
  return lines.slice(0, -1).map((line) => JSON.parse(line));
}
