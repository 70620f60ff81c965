/**
 * A group waits for the handler of its cancelled job. `cancel` leaves the group busy, and writes
 * `meta/stopping/GROUP` with the name of the worker. That worker frees the group when the handler
 * has ended. It may be dead or frozen, so every worker does so after the grace period.
 */
import type { Change as KeyChange } from '../../../api/store.js';
import { afterReal, type Cancel } from '../../shared/ambient.js';
import type { Check, JobStore } from '../job-store.js';
import { stoppingPath } from '../keys.js';
import type { MaintenanceScope } from '../maintenance/scope.js';
import { persist } from '../worker/task.js';
import { freeIfEnded } from './repair.js';

/** How long a group waits for a handler whose job is cancelled or out of time. */
export const graceMs = 5_000;

export interface Stopping extends Check {
  readonly group: string;
  readonly worker: string;
}

export async function readStopping(jobStore: JobStore): Promise<Stopping[]> {
  const marks: Stopping[] = [];
  for await (const { key, revision, value } of jobStore.entries({ prefix: stoppingPath })) {
    const worker = jobStore.records.fromValue<string>(value);
    marks.push({ key, revision, group: groupOf(key), worker });
  }
  return marks;
}

/** Each period counts from when this worker has seen the key, so no wall clock takes part. */
export class GracePeriods {
  readonly #scope: MaintenanceScope;
  readonly #timers = new Map<string, Cancel>();

  constructor(scope: MaintenanceScope) {
    this.#scope = scope;
    scope.presence.signal.addEventListener('abort', () => {
      for (const cancel of this.#timers.values()) cancel();
    });
  }

  /** For a new watch, which then reports each change. */
  async read(): Promise<void> {
    for (const mark of await readStopping(this.#scope.jobStore)) this.#begin(mark);
  }

  handle(change: KeyChange): void {
    if (change.type === 'delete') this.#forget(change.key);
    else this.#begin(change);
  }

  #begin({ key, revision }: Check): void {
    const { jobStore, presence, turns } = this.#scope;
    this.#forget(key);
    if (presence.signal.aborted) return;
    const end = (): void => {
      this.#forget(key);
      void persist(presence, () => freeIfEnded(jobStore, groupOf(key), { key, revision }));
    };
    this.#timers.set(key, afterReal(graceMs + turns.waitMs, end));
  }

  #forget(key: string): void {
    this.#timers.get(key)?.();
    this.#timers.delete(key);
  }
}

function groupOf(key: string): string {
  return key.slice(key.lastIndexOf('/') + 1);
}
