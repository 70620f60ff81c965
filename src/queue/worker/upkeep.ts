/**
 * What a queue needs beside its handlers: jobs that become due, those of dead workers, schedules,
 * and the bound on failed jobs. One watch says when to look.
 *
 * Every worker may do all of it, because each write checks what it has read. To spare commits they
 * take turns: each waits a little longer than the one before it in the list of workers. So nobody
 * is elected, and a frozen worker delays the others only by a moment.
 */

import type { Change as KeyChange, WriteResult } from '../../api/store.js';
import { isRaftError } from '../../errors.js';
import type { Adder } from '../adder.js';
import { nowMs } from '../ambient.js';
import { afterLoss, type Change, commitAll, promoted, trimFailed } from '../changes.js';
import { placeOf, timeIn, timePart } from '../keys.js';
import { type Ledger, workerPath } from '../ledger.js';
import { unobserved } from '../observed.js';
import { fire, readSchedules } from '../schedules.js';
import type { Claims } from './claims.js';
import type { Presence } from './presence.js';
import { Task } from './task.js';

export interface UpkeepParts {
  readonly ledger: Ledger;
  readonly adder: Adder;
  readonly failedMax: number;
}

/** The time between the turns of two workers: a few commits. */
const turnMs = { claim: 5, upkeep: 25 } as const;

export class Upkeep {
  readonly #parts: UpkeepParts;
  readonly #ledger: Ledger;
  readonly #presence: Presence;
  readonly #claims: Claims;
  readonly #tasks: Record<'follow' | 'recover' | 'promote' | 'fire' | 'trim', Task>;
  /** When the oldest living worker began. What was due before that was missed in a downtime. */
  #sinceMs = Infinity;
  /** Where the first watch begins. */
  #firstRevision: number | undefined;
  /** Among the living workers. */
  #place = { index: 0, count: 1 };

  constructor(parts: UpkeepParts, presence: Presence, claims: Claims) {
    this.#parts = parts;
    this.#ledger = parts.ledger;
    this.#presence = presence;
    this.#claims = claims;
    this.#tasks = {
      follow: new Task(presence, () => this.#follow()),
      recover: new Task(presence, () => this.#recover()),
      promote: new Task(presence, () => this.#promote(1)),
      fire: new Task(presence, () => this.#fire()),
      trim: new Task(presence, () => this.#trim()),
    };
  }

  /** The tasks begin when both first steps have ended. A late one would cancel their timers. */
  async start(): Promise<void> {
    const { report, revision, signal } = this.#presence;
    const { firstPages } = this.#ledger.limits;
    const steps = await Promise.allSettled([this.#recover(), this.#promote(firstPages)]);
    const failure = steps.find((step) => step.status === 'rejected');
    if (failure && !signal.aborted) report(failure.reason);
    this.#firstRevision = revision;
    this.#tasks.follow.wake();
  }

  /** Looks at everything once, and then at what the watch names. */
  async #follow(): Promise<void> {
    const { store, prefix } = this.#ledger;
    const { signal } = this.#presence;
    const present = (): Promise<WriteResult> => unobserved(() => store.atomic().commit({ signal }));
    const since = this.#firstRevision ?? (await present()).revision;
    // A watch also ends if the store is restored. Jobs that have ended may then be active again.
    if (this.#firstRevision === undefined) this.#claims.invalidate();
    else this.#claims.wake();
    this.#firstRevision = undefined;
    const { follow, ...others } = this.#tasks;
    for (const task of Object.values(others)) task.wake();
    const range = { prefix: `${prefix}meta/`, gte: `${prefix}meta/entered/` };
    try {
      for await (const { changes } of store.watch(range, { since, signal })) {
        for (const change of changes) this.#hear(change);
      }
    } catch (error) {
      if (!isRaftError(error, 'RAFT_COMPACTED')) throw error;
      follow.wake();
    }
  }

  #hear({ key, value }: KeyChange): void {
    const path = this.#ledger.pathOf(key);
    const { recover, promote, fire, trim } = this.#tasks;
    if (path.startsWith('meta/entered/waiting')) {
      // The counter says whose turn it is, so single jobs go to all workers alike.
      const serial = value === undefined ? 0 : this.#ledger.records.fromValue<number>(value);
      const { index, count } = this.#place;
      const { turnsMax } = this.#ledger.limits;
      this.#claims.wake(Math.min((index + serial) % count, turnsMax) * turnMs.claim);
    } else if (path.startsWith('meta/entered/delayed')) promote.wake(this.#waitMs);
    else if (path.startsWith('meta/entered/failed')) trim.wake(this.#waitMs);
    // Each look reads all schedules, so many declarations should share one.
    else if (!path.startsWith(workerPath)) fire.wake(this.#waitMs + turnMs.upkeep);
    else if (key === this.#presence.key && value === undefined) this.#presence.lose();
    else recover.wake(this.#waitMs);
  }

  get #waitMs(): number {
    return Math.min(this.#place.index, this.#ledger.limits.turnsMax) * turnMs.upkeep;
  }

  /** Runs the task again. Whoever has lost a race leaves the winner some time. */
  #again(task: Task, hasWon: boolean): void {
    task.wake(hasWon ? 0 : 4 * this.#waitMs);
  }

  /** A worker has its key before its jobs, and never gets it back. So the jobs are read first. */
  async #recover(): Promise<void> {
    const active = await this.#ledger.paths({ prefix: 'active/' });
    const workers = await this.#ledger.workers();
    const index = workers.findIndex(({ name }) => name === this.#presence.name);
    if (index < 0) return this.#presence.lose();
    this.#place = { index, count: workers.length };
    this.#sinceMs = workers.reduce((first, { startedAt }) => Math.min(first, startedAt), Infinity);
    const dead = new Set(active.map((path) => placeOf(path).group));
    for (const { name: worker } of workers) dead.delete(worker);
    const { pageJobs } = this.#ledger.limits;
    for (const worker of dead) {
      const jobs = await this.#ledger.jobs({ prefix: `active/${worker}/`, limit: pageJobs });
      const hasWon = await this.#commit(afterLoss(jobs));
      if (!hasWon || jobs.length === pageJobs) this.#again(this.#tasks.recover, hasWon);
    }
  }

  async #promote(pages: number): Promise<void> {
    const task = this.#tasks.promote;
    const { pageJobs } = this.#ledger.limits;
    for (let page = 0; page < pages; page += 1) {
      const [first] = await this.#ledger.paths({ prefix: 'delayed/', limit: 1 });
      const dueAt = first === undefined ? Infinity : timeIn(placeOf(first));
      if (dueAt > nowMs()) return task.wakeAt(dueAt + this.#waitMs);
      const lt = `delayed/${timePart(nowMs() + 1)}`;
      const jobs = await this.#ledger.jobs({ prefix: 'delayed/', lt, limit: pageJobs });
      const hasWon = await this.#commit(jobs.map(promoted));
      if (!hasWon) return this.#again(task, false);
    }
    task.wake();
  }

  /** The watch reports each commit of a schedule, and so wakes this again. */
  async #fire(): Promise<void> {
    const task = this.#tasks.fire;
    const schedules = await readSchedules(this.#ledger);
    const atMs = nowMs();
    const due = schedules.filter(({ record }) => record.nextAt <= atMs);
    const later = schedules.map(({ record }) => (record.nextAt > atMs ? record.nextAt : Infinity));
    task.wakeAt(later.reduce((first, next) => Math.min(first, next), Infinity) + this.#waitMs);
    this.#presence.signal.throwIfAborted();
    if (due.length > 0 && !(await fire(this.#parts, due, this.#sinceMs))) this.#again(task, false);
  }

  /** It reads the jobs before their number, so it removes none that a faster worker has kept. */
  async #trim(): Promise<void> {
    const excess = async (): Promise<number> =>
      (await this.#ledger.totals()).failed - this.#parts.failedMax;
    const limit = Math.min(await excess(), this.#ledger.limits.pageJobs);
    if (limit <= 0) return;
    const oldest = await this.#ledger.jobs({ prefix: 'failed/', limit });
    const departures = await this.#ledger.departuresOfFailed();
    const jobs = oldest.slice(0, Math.max(0, await excess()));
    if (jobs.length === 0) return;
    this.#presence.signal.throwIfAborted();
    this.#again(this.#tasks.trim, await trimFailed(this.#ledger, jobs, departures));
  }

  #commit(changes: readonly Change[]): Promise<boolean> {
    this.#presence.signal.throwIfAborted();
    return commitAll(this.#ledger, changes);
  }
}
