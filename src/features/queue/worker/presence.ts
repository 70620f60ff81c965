/**
 * A job queue worker's registration in the store: the key `meta/worker/NAME`, which is attached to
 * the worker's lease and disappears with it.
 *
 * The key is how other workers know that this one is alive. When it is gone, they take over the
 * worker's jobs. The worker may not know yet that it has lost the key, so every _claim_ (a commit
 * that takes waiting jobs) is conditional on the key. A lost key is never restored. The worker
 * rejoins with a new `Presence` and a new name instead.
 *
 * `signal` aborts when the registration is lost or closed, which stops all tasks that depend on it.
 */

import { setMaxListeners } from 'node:events';
import { RaftError } from '../../../base/errors.ts';
import { onAbort } from '../../../base/time/on-abort.ts';
import type { Lease, LeaseId } from '../../../for-features.ts';
import { newToken } from '../../shared/ambient.ts';
import { reserve } from '../changes.ts';
import type { JobStore, StoredJob, WorkerRecord } from '../job-store.ts';
import { keysVersion, workerPath } from '../keys.ts';
import { jobLostError } from '../records.ts';
import type { TaskScope } from './task.ts';

export class Presence implements TaskScope {
  readonly name: string = newToken();
  readonly key: string;
  /** The key's current revision. A claim that checks an earlier revision can no longer commit. */
  revision = 0;
  readonly signal: AbortSignal;
  readonly report: TaskScope['report'];
  readonly #jobStore: JobStore;
  readonly #lease: Lease;
  readonly #fields: Pick<WorkerRecord, 'startedAt' | 'concurrency'>;
  readonly #controller = new AbortController();

  constructor(
    jobStore: JobStore,
    lease: Lease,
    { report, ...fields }: Pick<TaskScope, 'report'> & { startedAt: number; concurrency: number },
  ) {
    this.key = jobStore.prefix + workerPath + this.name;
    this.signal = this.#controller.signal;
    this.report = report;
    this.#jobStore = jobStore;
    this.#lease = lease;
    this.#fields = fields;
    setMaxListeners(32, this.signal);
    onAbort(lease.signal, () => this.lose());
  }

  get leaseId(): LeaseId {
    return this.#lease.id;
  }

  /**
   * Writes or rewrites the key, which invalidates any claim still in flight. Throws if the key has
   * been deleted, because a lost key must never come back.
   */
  async renew(): Promise<void> {
    const { store, records } = this.#jobStore;
    const { key, signal } = this;
    const value = records.toValue({
      pid: process.pid,
      ...this.#fields,
      version: keysVersion,
    });
    for (let revision = this.revision; ;) {
      const write = store.atomic().check({ key, revision });
      write.set(key, value, { leaseId: this.#lease.id });
      const result = await write.commit({ ...reserve, signal });
      if (result.succeeded) {
        this.revision = result.revision;
        return;
      }
      // If the key exists at another revision, an earlier call with an unknown outcome wrote it.
      revision = result.entries?.[0]?.revision ?? 0;
      if (revision === 0) this.lose();
      signal.throwIfAborted();
    }
  }

  /**
   * Returns the error that explains why a job's key is gone: the job was cancelled or taken over.
   * This deletes the `cancelled/…` key, so only the first call can detect a cancellation.
   */
  async explainMissing(job: StoredJob): Promise<RaftError> {
    const { store } = this.#jobStore;
    const key = this.#jobStore.companionKeyOf(job, 'cancelled');
    if ((await store.get(key)) === undefined) return takenOverError(job);
    // A failure can be ignored, because the key also has a TTL.
    store
      .atomic()
      .delete(key)
      .commit()
      .catch(() => {});
    const details = { outcome: 'rejected' } as const;
    const message = `Job '${job.id}' was cancelled while it was running. Its handler should stop.`;
    return new RaftError('RAFT_JOB_CANCELLED', message, { details });
  }

  /** Ends the registration because the lease expired or the key was deleted. */
  lose(): void {
    const queue = JSON.stringify(this.#jobStore.name);
    this.end(
      jobLostError(
        `A worker of queue ${queue} lost its lease, so it no longer ` +
          'owns the jobs that it was running. They are retried if they have attempts left. ' +
          "If the lease expired during a pause or an outage, raise the worker's 'leaseTtlMs'.",
      ),
    );
  }

  /** Aborts `signal`, which stops all tasks. Only the first reason is kept. */
  end(reason: unknown): void {
    this.#controller.abort(reason);
  }

  /**
   * Stops all tasks and releases the lease. Never rejects: if the release fails, the lease is
   * dropped as soon as the store is reachable.
   */
  async close(): Promise<void> {
    this.end(jobLostError('The queue worker was closed.'));
    await this.#lease.close().catch(() => {});
  }
}

/** Creates the error for a job that this worker no longer owns. */
export function takenOverError({ id }: StoredJob): RaftError {
  return jobLostError(
    `This worker no longer owns job ${id}. The job was removed, or another worker took it over. ` +
      'Stop working on it.',
  );
}
