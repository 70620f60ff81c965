/**
 * Commits the job queue's _admissions_. The jobs of a group run one at a time, and an admission
 * moves a group's next job to `waiting/`, where a worker can take it (`admission.ts`).
 *
 * An admission grows the store a little, so a full store rejects it. The groups must not stall,
 * because finishing their jobs is what frees space. But admitting a job for each of thousands of
 * groups would use up the store's reserved space. A full store's admissions are therefore rationed:
 *
 * 1. Only the jobs that workers will take soon are admitted, using the reserved space.
 * 2. The other groups are tried again after a delay, or once most of those jobs have been taken.
 */

import { nowMs } from '../../shared/ambient.ts';
import { type Batch, commitAll, isStoreFull, noReserve } from '../changes.ts';
import type { JobStore } from '../job-store.ts';
import { groupIn } from '../keys.ts';
import type { Change } from '../writer.ts';

/** The _front_ of the queue is this many first waiting jobs. A full store admits only into it. */
const frontJobs = 64;

/** Admission resumes early once no more than this many admitted jobs are left in the front. */
const lowWaterJobs = frontJobs / 4;

/** How long to wait before retrying the groups that a full store left out. */
export const fullStoreDelayMs = 250;

/**
 * The result of committing admissions:
 *
 * - `committed`: all jobs were admitted.
 * - `conflict`: another writer changed one of the jobs first.
 * - `committed-in-reserve`: the store is full, but its reserved space was enough for all jobs.
 * - `rationed`: the store is full, and some jobs were left out.
 *
 * With any result but `committed`, the caller has to check the same groups again.
 */
export type AdmissionResult = 'committed' | 'conflict' | 'committed-in-reserve' | 'rationed';

export class AdmissionCommitter {
  readonly #jobStore: JobStore;
  /** When the result was last `rationed`, or `undefined` if it never was. */
  #rationedAtMs: number | undefined;

  constructor(jobStore: JobStore) {
    this.#jobStore = jobStore;
  }

  /**
   * Commits admissions, in as many batches as they need. `addWrites` may add writes to each batch,
   * but not to those that use the reserved space.
   */
  async commit(
    admissions: readonly Change[],
    addWrites: ((batch: Batch, isLast: boolean) => void) | undefined,
  ): Promise<AdmissionResult> {
    const uncommitted = new Set(admissions);
    const tracked = admissions.map((admission) => ({
      ...admission,
      onCommit: () => void uncommitted.delete(admission),
    }));
    try {
      const succeeded = await commitAll(this.#jobStore, tracked, addWrites, noReserve);
      return succeeded ? 'committed' : 'conflict';
    } catch (error) {
      if (!isStoreFull(error)) throw error;
      return await this.#commitRationed([...uncommitted]);
    }
  }

  /**
   * Whether to postpone the admission step, because admissions were just rationed and workers still
   * have enough admitted jobs to take. A step reads hundreds of groups, most of which a full store
   * would leave out again.
   */
  async shouldPostpone(): Promise<boolean> {
    if (this.#rationedAtMs === undefined) return false;
    // The wall clock may also have been set back.
    if (Math.abs(nowMs() - this.#rationedAtMs) >= fullStoreDelayMs) return false;
    return (await this.#readFront()).filter(isAdmitted).length > lowWaterJobs;
  }

  /** Commits those admissions whose jobs land in the front, using the reserved space. */
  async #commitRationed(admissions: readonly Change[]): Promise<AdmissionResult> {
    const chosen = landingInFront(admissions, await this.#readFront());
    if (!(await commitAll(this.#jobStore, chosen))) return 'conflict';
    if (chosen.length === admissions.length) return 'committed-in-reserve';
    this.#rationedAtMs = nowMs();
    return 'rationed';
  }

  /** Reads the paths of the jobs in the front. */
  #readFront(): Promise<string[]> {
    return this.#jobStore.paths({ prefix: 'waiting/', limit: frontJobs });
  }
}

/** Whether the waiting job at `path` got there by admission, which is so for every job in a group. */
function isAdmitted(path: string): boolean {
  return groupIn(path) !== undefined;
}

/**
 * Returns the admissions whose job would have fewer than `frontJobs` jobs ahead of it. A job that
 * was admitted earlier always counts as ahead, even if the new job sorts before it. That bounds the
 * total number of admitted jobs.
 */
function landingInFront(admissions: readonly Change[], front: readonly string[]): Change[] {
  const placeOf = ({ job, to }: Change): string => `waiting/${to?.order ?? job.rank}`;
  const inOrder = admissions.toSorted((a, b) => (placeOf(a) < placeOf(b) ? -1 : 1));
  return inOrder.filter((admission, newJobsAhead) => {
    const oldJobsAhead = front.filter((path) => path < placeOf(admission) || isAdmitted(path));
    return newJobsAhead + oldJobsAhead.length < frontJobs;
  });
}
