/** Runs seeds of the swarm on a pool of threads. */
import { Piscina } from 'piscina';
import { builtFile, poolOptions } from '../../built-file.js';
import type { SeedReport, SeedsTask } from './simulation.js';

export interface SeedRange {
  readonly first: number;
  readonly last: number;
}

export interface SeedPoolOptions extends Omit<SeedsTask, 'firstSeed' | 'count'> {
  readonly threads: number;
  readonly signal: AbortSignal;
  /** No seed begins once this is true. Those that run still report. Default: never. */
  readonly isOver?: () => boolean;
  /** Called for each seed, in the order in which they end. */
  readonly onReport: (report: SeedReport) => void;
}

/** Seeds that a thread gets at once: enough to be busy, few enough to end soon. */
const seedsPerTask = 2;

/** Resolves when all seeds that have begun have reported. Rejects if the signal ends one. */
export async function runSeeds(
  { first, last }: SeedRange,
  { threads, signal, isOver, onReport, ...kind }: SeedPoolOptions,
): Promise<void> {
  const options = poolOptions(builtFile('workers/simulate.js'));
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
