/**
 * Crash recovery for the job queue: takes over the jobs of dead workers.
 *
 * Each worker has a key that is attached to its lease, and counts as alive while that key exists.
 * Each step compares the active jobs with the list of workers. The jobs of a missing worker
 * normally lose an attempt, and are requeued or failed (`afterWorkerLoss`). Every worker runs this
 * step, and conditional writes ensure that only one takeover succeeds. If a full store rejects the
 * takeover, the jobs stay active as _orphans_, and the step is retried.
 *
 * Because the step reads the list of workers, it also updates this worker's position in that list
 * (`Rotation`).
 */

import { outcomeClaimedBy } from '../../../for-features.ts';
import {
  afterWorkerLoss,
  checkSuccessors,
  commitAll,
  growsPermanently,
  isStoreFull,
  workerLostError,
} from '../changes.ts';
import { stateOf } from '../job-info.ts';
import type { StoredJob } from '../job-store.ts';
import { locationOf } from '../keys.ts';
import { jobLostError } from '../records.ts';
import { totalSlotsOf } from '../rules.ts';
import { fullStoreError } from '../worker/full-store.ts';
import { lostJob } from '../worker/job.ts';
import type { EmitEvent } from '../worker/outcome.ts';
import { fullStoreRetryMs, Task } from '../worker/task.ts';
import type { Change } from '../writer.ts';
import type { MaintenanceScope } from './scope.ts';

export class Recovery {
  readonly task: Task;
  /**
   * When the oldest live worker started. A schedule's due times before this were missed during
   * downtime.
   */
  sinceMs: number = Infinity;
  readonly #scope: MaintenanceScope;
  readonly #emit: EmitEvent;
  readonly #onStep: (involvesOrphans: boolean) => void;
  /**
   * Changes whose commit has an unknown outcome. The next step emits their events if their jobs are
   * no longer active.
   */
  readonly #inDoubt = new Set<Change>();

  /** `onStep` is called after each step, with whether there were orphans before or after it. */
  constructor(
    scope: MaintenanceScope,
    emit: EmitEvent,
    onStep: (involvesOrphans: boolean) => void,
  ) {
    this.#scope = scope;
    this.#emit = emit;
    this.#onStep = onStep;
    this.task = new Task(scope.presence, () => this.step());
  }

  /**
   * Refreshes the list of workers, and takes over the jobs of dead ones.
   *
   * The jobs are read before the workers. A worker writes its key before it claims any job, and
   * never regains a lost key, so in this order a live worker is never mistaken for a dead one.
   */
  async step(): Promise<void> {
    const { jobStore, presence, rotation } = this.#scope;
    const active = await jobStore.paths({ prefix: 'active/' });
    const workers = await jobStore.workers();
    const index = workers.findIndex(({ name }) => name === presence.name);
    if (index < 0) return presence.lose();
    [rotation.index, rotation.count] = [index, workers.length];
    rotation.slots = totalSlotsOf(workers);
    rotation.hasPeers = workers.length > 1;
    this.sinceMs = workers.reduce((first, { startedAt }) => Math.min(first, startedAt), Infinity);
    for (const change of this.#inDoubt) {
      this.#inDoubt.delete(change);
      if (!active.includes(jobStore.pathOf(change.job.key))) change.onCommit?.();
    }
    // The `section` of an active job's path is the name of its worker.
    const dead = new Set(active.map((path) => locationOf(path).section));
    for (const { name: worker } of workers) dead.delete(worker);
    let rejection: unknown;
    let orphans = 0;
    for (const worker of dead) {
      await this.#takeOver(worker).catch((error: unknown) => {
        if (!isStoreFull(error)) throw error;
        rejection = error;
        orphans += active.filter((path) => locationOf(path).section === worker).length;
      });
    }
    if (rejection && rotation.orphans === 0)
      presence.report(fullStoreError(jobStore, 'takeover', rejection));
    const involvesOrphans = orphans > 0 || rotation.orphans > 0;
    rotation.orphans = orphans;
    if (rejection) this.task.wake(rotation.maintenanceDelayMs + fullStoreRetryMs);
    this.#onStep(involvesOrphans);
  }

  /**
   * Requeues or fails up to one page of a dead worker's jobs. An `alone/…` key identifies a job
   * that was the only one running, and that is therefore blamed for the crash.
   */
  async #takeOver(worker: string): Promise<void> {
    const { jobStore, presence, rotation } = this.#scope;
    const { pageJobs } = jobStore.limits;
    const [jobs, aloneKeys] = await Promise.all([
      jobStore.jobs({ prefix: `active/${worker}/`, limit: pageJobs }),
      jobStore.paths({ prefix: `alone/${worker}/` }),
    ]);
    const alone = jobs.find((job) =>
      aloneKeys.includes(jobStore.pathOf(jobStore.companionKeyOf(job, 'alone'))),
    );
    const uncommitted = new Set<Change>();
    // Put the changes that need space last, so that in a full store they do not hold up those that
    // fit.
    const changes = afterWorkerLoss(jobs, alone).sort(
      (a, b) => Number(growsPermanently(a)) - Number(growsPermanently(b)),
    );
    const dropReplaced = await checkSuccessors(jobStore, changes);
    for (const change of changes) {
      const onCommit = (): void => {
        uncommitted.delete(tracked);
        this.#emitFailure(change);
      };
      const tracked = { ...dropReplaced(change), onCommit };
      uncommitted.add(tracked);
    }
    presence.signal.throwIfAborted();
    try {
      const hasWon = await commitAll(jobStore, [...uncommitted]);
      if (!hasWon || jobs.length === pageJobs) this.task.wake(rotation.retryDelayMs(hasWon));
    } catch (error) {
      if (outcomeClaimedBy(error) !== 'rejected')
        for (const one of uncommitted) this.#inDoubt.add(one);
      throw error;
    }
  }

  /** Emits `failed` for a lost attempt, unless the attempt is repeated without being counted. */
  #emitFailure({ job, to }: Change): void {
    if (to === undefined || attemptsOf(to) === attemptsOf(job)) return;
    const error = jobLostError(workerLostError.message);
    this.#emit('failed', lostJob(this.#scope.jobStore, job, error), error, stateOf(to));
  }
}

function attemptsOf({ record }: Pick<StoredJob, 'record'>): number {
  return record.attempts ?? 0;
}
