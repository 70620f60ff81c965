/**
 * Commits the job queue's _admissions_, and rations them if the store is full. The jobs of a group
 * run one at a time, and an admission moves a group's next job to `waiting/`, where a worker can
 * take it (`admission.ts`).
 *
 * Admitting a job takes space. In a full store, a job is admitted only if it would be near the
 * front of the queue, using the store's reserved space. The other groups are retried after a delay,
 * or once workers have taken most of the admitted jobs.
 */

import { nowMs } from '../../shared/ambient.ts';
import { commitAll, isStoreFull, noReserve } from '../changes.ts';
import type { JobStore } from '../job-store.ts';
import { groupIn } from '../keys.ts';
import type { Change } from '../writer.ts';

/** In a full store, a job is admitted only if it would be among this many first waiting jobs. */
const frontJobs = 64;

/** How long to wait before retrying the groups that a full store left out. */
export const fullStoreDelayMs = 250;

/**
 * The result of committing admissions:
 *
 * - `won`: all were committed.
 * - `lost`: another writer changed one of the jobs first.
 * - `reserved`: the store is full, but all were committed using its reserved space.
 * - `full`: the store is full, and some were left out.
 *
 * The change markers, which list the groups that need checking, are deleted only with `won`.
 */
export type AdmissionResult = 'won' | 'lost' | 'reserved' | 'full';

export class AdmissionCommitter {
  readonly #jobStore: JobStore;
  /** When a full store last left some groups without an admitted job. */
  #fullAtMs = -Infinity;

  constructor(jobStore: JobStore) {
    this.#jobStore = jobStore;
  }

  /**
   * Commits admissions. If the store is full, commits only those that are needed soonest, and
   * without the writes that `complete` adds.
   */
  async commit(
    changes: Change[],
    complete: Parameters<typeof commitAll>[2],
  ): Promise<AdmissionResult> {
    const jobStore = this.#jobStore;
    let done = 0;
    const counted = changes.map((change) => ({ ...change, onCommit: () => void done++ }));
    try {
      return (await commitAll(jobStore, counted, complete, noReserve)) ? 'won' : 'lost';
    } catch (error) {
      if (!isStoreFull(error)) throw error;
    }
    const some = await soonestAmong(jobStore, changes.slice(done));
    if (!(await commitAll(jobStore, some))) return 'lost';
    return done + some.length === changes.length ? 'reserved' : 'full';
  }

  /** Starts the delay that follows an admission step whose result was `full`. */
  beginDelay(): void {
    this.#fullAtMs = nowMs();
  }

  /**
   * Whether to postpone the admission step because the store is full and enough admitted jobs are
   * still waiting. A step reads hundreds of groups, so in a full store it runs only when most
   * admitted jobs have been claimed, or after the delay.
   */
  async hasEnoughAdmitted(): Promise<boolean> {
    if (Math.abs(nowMs() - this.#fullAtMs) >= fullStoreDelayMs) return false;
    const first = await this.#jobStore.paths({ prefix: 'waiting/', limit: frontJobs });
    return first.filter((path) => groupIn(path) !== undefined).length > frontJobs / 4;
  }
}

/**
 * Selects the admissions to commit in a full store: those whose job would be near the front of the
 * queue. Previously admitted jobs count even if the new one would sort before them, which limits
 * their total number.
 */
async function soonestAmong(jobStore: JobStore, admissions: readonly Change[]): Promise<Change[]> {
  const first = await jobStore.paths({ prefix: 'waiting/', limit: frontJobs });
  const pathOf = ({ job, to }: Change): string => `waiting/${to?.order ?? job.rank}`;
  const countBefore = (path: string): number =>
    first.filter((other) => other < path || groupIn(other) !== undefined).length;
  return [...admissions]
    .sort((a, b) => (pathOf(a) < pathOf(b) ? -1 : 1))
    .filter((admission, at) => at + countBefore(pathOf(admission)) < frontJobs);
}
