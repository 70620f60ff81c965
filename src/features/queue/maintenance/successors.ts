/**
 * Lets a successor replace its job, once that has ended. The end of a job does not do
 * this, so it costs other jobs nothing. Instead, the workers watch the keys `meta/next/ID`.
 */
import type { Change as KeyChange } from '../../../api/store.js';
import { allSettled } from '../../../base/runtime/promises.js';
import { nowMs } from '../../shared/ambient.js';
import { moved, reserve } from '../changes.js';
import { type Edit, edit, type Found, removalsOf } from '../edits.js';
import type { StoredJob } from '../job-store.js';
import { groupIn, nextPath } from '../keys.js';
import { without } from '../records.js';
import { keepsId } from '../succession.js';
import { persist, Task } from '../worker/task.js';
import { JobWriter, lineOf } from '../writer.js';
import type { MaintenanceScope } from './scope.js';

export class Successors {
  /** The watch has reported all successors up to here. */
  revision = 0;
  readonly #scope: MaintenanceScope;
  readonly #task: Task;
  /** The group of each successor, by its id. */
  #ids = new Map<string, string | undefined>();
  /** The successions that are under way. */
  readonly #running = new Map<string, Promise<unknown>>();
  /** Those whose job may have ended. */
  readonly #toCheck = new Set<string>();

  constructor(scope: MaintenanceScope) {
    this.#scope = scope;
    this.#task = new Task(scope.presence, () => this.#step());
  }

  /** For a new watch, which then tells each change. */
  async read(): Promise<void> {
    const { jobStore } = this.#scope;
    const ids = new Map<string, string | undefined>();
    for await (const { key, value } of jobStore.entries({ prefix: nextPath })) {
      ids.set(this.#idIn(key), groupIn(jobStore.records.fromValue<string>(value)));
    }
    this.#ids = ids;
  }

  has(id: string): boolean {
    return this.#ids.size > 0 && this.#ids.has(id);
  }

  /** Whether one that was added before these jobs may be in the group of one of them. */
  mayPrecede(jobs: readonly StoredJob[]): boolean {
    const groups = new Set(this.#ids.values());
    return jobs.some(({ revision, rank }) => revision > this.revision || groups.has(groupIn(rank)));
  }

  /** `noticed`: the groups in the notice of its commit. 0.5.0 writes none for a successor. */
  hear(change: KeyChange, noticed: readonly string[]): void {
    const { jobStore, presence, turns } = this.#scope;
    const id = this.#idIn(change.key);
    const group = this.#ids.get(id);
    if (change.type === 'delete') this.#ids.delete(id);
    else this.#ids.set(id, groupIn(jobStore.records.fromValue<string>(change.value)));
    this.check(id, turns.waitMs);
    if (group !== undefined && !noticed.includes(group))
      void persist(presence, () => this.#notice(group));
  }

  /** Lets the successor take over, if its job has ended. Calls for one id do not race. */
  replace(id: string): Promise<unknown> {
    const run = async (): Promise<boolean> =>
      this.has(id) && (await edit(this.#scope.jobStore, id, succession));
    const running: Promise<unknown> = (this.#running.get(id)?.then(run, run) ?? run()).finally(
      () => this.#running.get(id) === running && this.#running.delete(id),
    );
    this.#running.set(id, running);
    return running;
  }

  check(id: string, delayMs = 0): void {
    if (!this.#ids.has(id)) return;
    this.#toCheck.add(id);
    this.#task.wake(delayMs);
  }

  checkAll(): void {
    for (const id of this.#ids.keys()) this.check(id, this.#scope.turns.waitMs);
  }

  /** For a worker that closes. Until the next one starts, nobody else may do these successions. */
  async finish(): Promise<void> {
    const ids = [...this.#toCheck].slice(0, this.#scope.jobStore.limits.pageJobs);
    await allSettled([...this.#running.values(), ...ids.map((id) => this.replace(id))]);
  }

  #idIn(key: string): string {
    return this.#scope.jobStore.pathOf(key).slice(nextPath.length);
  }

  async #notice(group: string): Promise<void> {
    const { jobStore } = this.#scope;
    const write = jobStore.store.atomic();
    const writer = new JobWriter(jobStore, write);
    writer.notice(group);
    writer.flush();
    await write.commit(reserve);
  }

  async #step(): Promise<void> {
    const { jobStore } = this.#scope;
    const ids = [...this.#toCheck].slice(0, jobStore.limits.pageJobs);
    for (const id of ids) this.#toCheck.delete(id);
    try {
      await Promise.all(ids.map((id) => this.replace(id)));
    } catch (error) {
      for (const id of ids) this.#toCheck.add(id);
      throw error;
    }
    if (this.#toCheck.size > 0) this.#task.wake();
  }
}

function succession({ job, successor }: Found): Edit | undefined {
  if (successor === undefined || keepsId(job, successor)) return undefined;
  const isDelayed = (successor.record.dueAt ?? 0) > nowMs();
  const record = without(successor.record, 'replaces');
  const change = moved(successor, isDelayed ? 'delayed' : lineOf(successor.rank), record);
  return { changes: [...removalsOf(job), change] };
}
