/** Reads the list of workers, and takes over the jobs of those that are dead. */

import { outcomeSaidBy } from '../../../api/write-outcome.js';
import { afterLoss, commitAll, grows, isStoreFull, readReplaced, workerLost } from '../changes.js';
import { stateOf } from '../infos.js';
import type { StoredJob } from '../job-store.js';
import { placeOf } from '../keys.js';
import { lost } from '../records.js';
import { isCurrent, slotsOf } from '../rules.js';
import type { Tell } from '../worker/attempt.js';
import { fullStoreError } from '../worker/full-store.js';
import { lostJob } from '../worker/job.js';
import { fullStoreRetryMs, Task } from '../worker/task.js';
import type { Change } from '../writer.js';
import type { MaintenanceScope } from './scope.js';

export class Recovery {
  readonly task: Task;
  /** When the oldest living worker began. What was due before that was missed in a downtime. */
  sinceMs: number = Infinity;
  readonly #scope: MaintenanceScope;
  readonly #tell: Tell;
  readonly #onLook: (involvesOrphans: boolean) => void;
  /** Changes whose commit may have succeeded. Their events are due if their jobs have moved. */
  readonly #inDoubt = new Set<Change>();

  /** `onLook` is called after each step, and told whether there were orphans before or after it. */
  constructor(scope: MaintenanceScope, tell: Tell, onLook: (involvesOrphans: boolean) => void) {
    this.#scope = scope;
    this.#tell = tell;
    this.#onLook = onLook;
    this.task = new Task(scope.presence, () => this.step());
  }

  /** A worker has its key before its jobs, and never gets it back. So the jobs are read first. */
  async step(): Promise<void> {
    const { jobStore, presence, turns } = this.#scope;
    const active = await jobStore.paths({ prefix: 'active/' });
    const workers = await jobStore.workers();
    const index = workers.findIndex(({ name }) => name === presence.name);
    if (index < 0) return presence.lose();
    [turns.index, turns.count] = [index, workers.length];
    turns.slots = slotsOf(workers);
    turns.hasPeers = workers.filter(isCurrent).length > 1;
    this.sinceMs = workers.reduce((first, { startedAt }) => Math.min(first, startedAt), Infinity);
    for (const change of this.#inDoubt) {
      this.#inDoubt.delete(change);
      if (!active.includes(jobStore.pathOf(change.job.key))) change.onCommit?.();
    }
    const dead = new Set(active.map((path) => placeOf(path).section));
    for (const { name: worker } of workers) dead.delete(worker);
    let refusal: unknown;
    let orphans = 0;
    for (const worker of dead) {
      await this.#takeOver(worker).catch((error: unknown) => {
        if (!isStoreFull(error)) throw error;
        refusal = error;
        orphans += active.filter((path) => placeOf(path).section === worker).length;
      });
    }
    if (refusal && turns.orphans === 0)
      presence.report(fullStoreError(jobStore, 'takeover', refusal));
    const involvesOrphans = orphans > 0 || turns.orphans > 0;
    turns.orphans = orphans;
    if (refusal) this.task.wake(turns.waitMs + fullStoreRetryMs);
    this.#onLook(involvesOrphans);
  }

  async #takeOver(worker: string): Promise<void> {
    const { jobStore, presence, turns } = this.#scope;
    const { pageJobs } = jobStore.limits;
    const [jobs, marks] = await Promise.all([
      jobStore.jobs({ prefix: `active/${worker}/`, limit: pageJobs }),
      jobStore.paths({ prefix: `alone/${worker}/` }),
    ]);
    const alone = jobs.find((job) =>
      marks.includes(jobStore.pathOf(jobStore.besideOf(job, 'alone'))),
    );
    const open = new Set<Change>();
    // In a full store, a job that needs room must not hold up the jobs that fit.
    const changes = afterLoss(jobs, alone).sort((a, b) => Number(grows(a)) - Number(grows(b)));
    const dropReplaced = await readReplaced(jobStore, changes);
    for (const change of changes) {
      const onCommit = (): void => {
        open.delete(told);
        this.#tellFailure(change);
      };
      const told = { ...dropReplaced(change), onCommit };
      open.add(told);
    }
    presence.signal.throwIfAborted();
    try {
      const hasWon = await commitAll(jobStore, [...open]);
      if (!hasWon || jobs.length === pageJobs) this.task.wake(turns.againMs(hasWon));
    } catch (error) {
      if (outcomeSaidBy(error) !== 'rejected') for (const one of open) this.#inDoubt.add(one);
      throw error;
    }
  }

  /** An attempt that is repeated has not failed. */
  #tellFailure({ job, to }: Change): void {
    if (to === undefined || attemptsOf(to) === attemptsOf(job)) return;
    const error = lost(workerLost.message);
    this.#tell('failed', lostJob(this.#scope.jobStore, job, error), error, stateOf(to));
  }
}

function attemptsOf({ record }: Pick<StoredJob, 'record'>): number {
  return record.attempts ?? 0;
}
