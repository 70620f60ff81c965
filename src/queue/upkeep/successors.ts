/**
 * Lets a successor replace its job, once that has ended. The end of a job does not do
 * this, so it costs other jobs nothing. Instead, the workers watch the keys `meta/next/ID`.
 */
import { nowMs } from '../../feature/ambient.js';
import { moved } from '../changes.js';
import { type Edit, edit, type Found, removalsOf } from '../edits.js';
import { nextPath } from '../keys.js';
import { without } from '../records.js';
import { keepsId } from '../succession.js';
import { Task } from '../worker/task.js';
import { lineOf } from '../writer.js';
import type { UpkeepScope } from './scope.js';

export class Successors {
  readonly #scope: UpkeepScope;
  readonly #task: Task;
  /** Of the jobs that have one. */
  #ids = new Set<string>();
  /** Those whose job may have ended. */
  readonly #toCheck = new Set<string>();

  constructor(scope: UpkeepScope) {
    this.#scope = scope;
    this.#task = new Task(scope.presence, () => this.#step());
  }

  /** For a new watch, which then tells each change. */
  async read(): Promise<void> {
    const paths = await this.#scope.ledger.paths({ prefix: nextPath });
    this.#ids = new Set(paths.map((path) => path.slice(nextPath.length)));
  }

  hear(id: string, isDeleted: boolean): void {
    if (isDeleted) this.#ids.delete(id);
    else this.#ids.add(id);
    this.check(id, this.#scope.turns.waitMs);
  }

  check(id: string, delayMs = 0): void {
    if (!this.#ids.has(id)) return;
    this.#toCheck.add(id);
    this.#task.wake(delayMs);
  }

  checkAll(): void {
    for (const id of this.#ids) this.check(id, this.#scope.turns.waitMs);
  }

  async #step(): Promise<void> {
    const { ledger } = this.#scope;
    const ids = [...this.#toCheck].slice(0, ledger.limits.pageJobs);
    for (const id of ids) this.#toCheck.delete(id);
    try {
      await Promise.all(ids.map((id) => this.#ids.has(id) && edit(ledger, id, succession)));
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
