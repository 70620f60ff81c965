/**
 * A worker's key, which ends with its lease. Its commits require the key, and the others take its
 * jobs over when the key is gone. A worker that has lost it comes back under a new name.
 */

import { setMaxListeners } from 'node:events';
import type { Lease, LeaseId } from '../../../api/store.js';
import { RaftError } from '../../../base/errors.js';
import { onAbort } from '../../../base/time/on-abort.js';
import { newToken } from '../../shared/ambient.js';
import { reserve } from '../changes.js';
import type { JobStore, StoredJob, WorkerRecord } from '../job-store.js';
import { keysVersion, workerPath } from '../keys.js';
import { lost } from '../records.js';
import type { Scope } from './task.js';

export class Presence implements Scope {
  readonly name: string = newToken();
  readonly key: string;
  /** Of the key. A claim that has checked an earlier one can no longer commit. */
  revision = 0;
  readonly signal: AbortSignal;
  readonly report: Scope['report'];
  readonly #jobStore: JobStore;
  readonly #lease: Lease;
  readonly #fields: Pick<WorkerRecord, 'startedAt' | 'concurrency'>;
  readonly #controller = new AbortController();

  constructor(
    jobStore: JobStore,
    lease: Lease,
    { report, ...fields }: Pick<Scope, 'report'> & { startedAt: number; concurrency: number },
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

  /** Writes the key: for the first time, or again. Throws if it is gone, because then it stays so. */
  async renew(): Promise<void> {
    const { store, records } = this.#jobStore;
    const { key, signal } = this;
    const value = records.toValue({
      pid: process.pid,
      ...this.#fields,
      version: keysVersion,
    });
    for (let revision = this.revision; ; ) {
      const write = store.atomic().check({ key, revision });
      write.set(key, value, { leaseId: this.#lease.id });
      const result = await write.commit({ ...reserve, signal });
      if (result.succeeded) {
        this.revision = result.revision;
        return;
      }
      // An earlier call, whose outcome was unknown, has written it.
      revision = result.entries?.[0]?.revision ?? 0;
      if (revision === 0) this.lose();
      signal.throwIfAborted();
    }
  }

  /** For a job whose key is gone. Only the first call can tell of a `cancel`. */
  async whyMissing(job: StoredJob): Promise<RaftError> {
    const { store } = this.#jobStore;
    const key = this.#jobStore.besideOf(job, 'cancelled');
    if ((await store.get(key)) === undefined) return takenOver(job);
    // The key also ends by itself.
    store
      .atomic()
      .delete(key)
      .commit()
      .catch(() => {});
    const details = { outcome: 'rejected' } as const;
    return new RaftError('RAFT_JOB_CANCELLED', `the job ${job.id} is cancelled`, { details });
  }

  /** The lease has ended, or the key was deleted. */
  lose(): void {
    const queue = JSON.stringify(this.#jobStore.name);
    this.end(lost(`a worker of the queue ${queue} has lost its lease, and with it its jobs`));
  }

  /** Stops all tasks. The first reason counts. */
  end(reason: unknown): void {
    this.#controller.abort(reason);
  }

  /** Never rejects: the lease then ends as soon as the store can be reached. */
  async close(): Promise<void> {
    this.end(lost('the worker is closed'));
    await this.#lease.close().catch(() => {});
  }
}

export function takenOver({ id }: StoredJob): RaftError {
  return lost(`this worker no longer has the job ${id}`);
}
