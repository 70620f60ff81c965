/**
 * Runs a range of simulator seeds in parallel on a pool of worker threads, for `balsa sim`. Each
 * worker generates the scenario for a seed, simulates it, and sends back a report. A seed is a
 * number that determines one simulated run, with its cluster, load and faults.
 */
import { Piscina } from 'piscina';
import { withoutPreloads } from '../../actor/supervisor/preloads.ts';
import { moduleFile, poolOptions } from '../../built-file.ts';
import type { SeedReport, SeedsTask } from './simulation.ts';

export interface SeedRange {
  readonly first: number;
  readonly last: number;
}

export interface SeedPoolOptions extends Omit<SeedsTask, 'firstSeed' | 'count'> {
  readonly threads: number;
  readonly signal: AbortSignal;
  /**
   * Once this returns true, no more seeds are handed out. Those in progress still report. Default:
   * never.
   */
  readonly isOver?: () => boolean;
  /** Called with the report of each seed, in order of completion. */
  readonly onReport: (report: SeedReport) => void;
}

/** The number of seeds in one task: enough to keep a thread busy, and few enough to finish soon. */
const seedsPerTask = 2;

/**
 * Runs the seeds from `first` to `last`, and resolves when all that were started have reported.
 * Rejects if the signal aborts a running task.
 */
export async function runSeeds(
  { first, last }: SeedRange,
  { threads, signal, isOver, onReport, ...kind }: SeedPoolOptions,
): Promise<void> {
  const options = poolOptions(moduleFile('workers/simulate'), withoutPreloads());
  const pool = new Piscina({ ...options, minThreads: threads, maxThreads: threads });
  let next = first;
  const work = async (): Promise<void> => {
    while (next <= last && !signal.aborted && !isOver?.()) {
      const count = Math.min(seedsPerTask, last - next + 1);
      const task: SeedsTask = { ...kind, firstSeed: next, count };
      next += count;
      const reports: SeedReport[] = await pool.run(task, { signal });
      for (const report of reports) onReport(report);
    }
  };
  try {
    await Promise.all(Array.from({ length: threads }, work));
  } finally {
    await pool.destroy();
  }
}
