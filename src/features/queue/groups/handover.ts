/**
 * What a worker does before a claim, if a job of a group or a successor is about to get its turn.
 *
 * That job becomes `waiting` only in a later commit. So if the claim would take a job of a lower
 * priority, it first waits for the admission. It decides nothing itself.
 */

import { pause } from '../../shared/ambient.js';
import type { StoredJob } from '../job-store.js';
import { groupIn, placeOf, priorityIn, priorityPart } from '../keys.js';
import type { MaintenanceScope } from '../maintenance/scope.js';
import type { Successors } from '../maintenance/successors.js';
import type { Slots } from '../worker/slots.js';
import { type Change, keepsTurn } from '../writer.js';
import { freeAmong, readNotices } from './admission.js';
import { readStopping, type Stopping } from './grace.js';
import { type Hints, noHints, readHints } from './hints.js';
import { hasLostOffer, isOffered, nextIn } from './line.js';
import { freeIfEnded } from './repair.js';

export interface HandoverParts extends MaintenanceScope {
  readonly successors: Successors;
  readonly slots: Slots;
  readonly concurrency: number;
}

/** A claim looks so often whether the admission is done, and waits at most so long each time. */
const wait = { looks: 10, ms: 100 } as const;

/** Each worker would read the line of each free group. If they are many, it first waits so often. */
const blindLooks = 2;

export class Handover {
  readonly #parts: HandoverParts;
  #hints: Hints = noHints;
  /** A notice was written since the last claim. */
  #hasUpdates = false;
  /** Its last job had a negative priority, so a group can be urgent without a hint. */
  #isLow = false;
  /** The ids of its jobs that have ended since then, and have a successor. */
  readonly #ids = new Set<string>();
  /** The groups of its cancelled jobs. */
  #stopping: Stopping[] = [];

  #waiting: AbortController | undefined;

  constructor(parts: HandoverParts) {
    this.#parts = parts;
  }

  /** Whether a claim has to call `settle` first. */
  get isOpen(): boolean {
    // The watch may report an urgent job later than its `add` resolves.
    return this.#hasUpdates || this.#isLow || this.#hints.priority > 0 || this.#ids.size > 0;
  }

  /** The groups that wait for a handler which has ended. */
  get stopped(): Stopping[] {
    const { slots } = this.#parts;
    return this.#stopping.filter(({ group }) =>
      slots.attempts.every(({ stored }) => groupIn(stored.rank) !== group),
    );
  }

  async readHints(): Promise<void> {
    this.#hints = await readHints(this.#parts.jobStore);
  }

  async readStopping(): Promise<void> {
    const { jobStore, presence } = this.#parts;
    this.#stopping = (await readStopping(jobStore)).filter(
      ({ worker }) => worker === presence.name,
    );
  }

  async freeStopped(): Promise<void> {
    const { stopped } = this;
    await Promise.all(stopped.map((mark) => freeIfEnded(this.#parts.jobStore, mark.group, mark)));
    this.#hasUpdates = true;
    this.#stopping = this.#stopping.filter((mark) => !stopped.includes(mark));
  }

  /** For each job of a claim: whether another job has got before it in its line. */
  async passedAmong(jobs: readonly StoredJob[]): Promise<boolean[]> {
    if (!this.#hints.hasLateJobs) return [];
    const reads = jobs.map(async (job) => {
      const group = groupIn(job.rank) as string;
      const next = isOffered(job) ? await nextIn(this.#parts.jobStore, group) : undefined;
      return hasLostOffer(job, next);
    });
    return await Promise.all(reads);
  }

  noteClaim(jobs: readonly StoredJob[]): void {
    const last = jobs.at(-1);
    if (last) this.#isLow = priorityIn(last.rank) < 0;
  }

  /** The job is no longer active. */
  noteEnd({ id, rank }: StoredJob): void {
    const { successors } = this.#parts;
    if (groupIn(rank) !== undefined) this.#hasUpdates = true;
    if (successors.has(id)) this.#ids.add(id);
    successors.check(id);
  }

  /** A step of the admission ends by deleting its notices. */
  handleNotice(isDeleted: boolean): void {
    if (isDeleted) this.#waiting?.abort();
    else this.#hasUpdates = true;
  }

  /** Whether these endings must commit without a claim. Plain jobs need no promise. */
  mustEndFirst(endings: readonly Change[]): boolean | Promise<boolean> {
    if (endings.some(({ job }) => this.#parts.successors.has(job.id))) return true;
    const last = endings.filter(({ job, to }) => job.record.group !== undefined && !keepsTurn(to));
    const groups = last.map(({ job }) => groupIn(job.rank) as string);
    return groups.length > 0 && this.#hasUrgent(groups);
  }

  /** Waits until the urgent groups in the notices have their offers. */
  async settle(): Promise<void> {
    const { jobStore, successors } = this.#parts;
    const ids = [...this.#ids];
    const hadUpdates = this.#hasUpdates;
    this.#ids.clear();
    this.#hasUpdates = false;
    await Promise.all(ids.map((id) => successors.replace(id)));
    // The read that is more likely to end it comes first. Without news, there is seldom a notice.
    const mayPass = async (): Promise<boolean> =>
      this.#isLow || (await this.#mayBePassed(this.#hints.priority));
    if (hadUpdates && !(await mayPass())) return;
    const noticed = [...(await readNotices(jobStore, true)).groups];
    if (noticed.length === 0 || (!hadUpdates && !(await mayPass()))) return;
    await this.#awaitOffers(await freeAmong(jobStore, noticed));
  }

  /** Waits for those of these free groups that are urgent. */
  async #awaitOffers(candidates: string[]): Promise<void> {
    const { jobStore, concurrency } = this.#parts;
    const areMany = candidates.length > 2 * concurrency;
    let groups = areMany ? candidates : await this.#urgentAmong(candidates);
    for (let look = 0; groups.length > 0 && look < wait.looks; look += 1) {
      this.#waiting = new AbortController();
      const [free, notices] = await Promise.all([
        freeAmong(jobStore, groups),
        readNotices(jobStore, true),
      ]);
      groups = free.filter((group) => notices.hasMore || notices.groups.has(group));
      if (areMany && look === blindLooks) groups = await this.#urgentAmong(groups);
      if (groups.length > 0) await pause(wait.ms, this.#waiting.signal);
    }
  }

  async #hasUrgent(groups: readonly string[]): Promise<boolean> {
    // This read also answers for the notices, so `settle` need not repeat it.
    this.#hasUpdates = false;
    if (!(await this.#mayBePassed(this.#hints.priority))) return false;
    this.#hasUpdates = true;
    return (await this.#urgentAmong(groups)).length > 0;
  }

  /** Those whose next job has a higher priority than a job that the next claims may take. */
  async #urgentAmong(groups: readonly string[]): Promise<string[]> {
    const answers = new Map<number, Promise<boolean>>();
    const reads = groups.map(async (group) => {
      const next = await nextIn(this.#parts.jobStore, group);
      if (next === undefined) return [];
      const priority = priorityIn(placeOf(next).rank);
      if (!answers.has(priority)) answers.set(priority, this.#mayBePassed(priority));
      return (await answers.get(priority)) ? [group] : [];
    });
    return (await Promise.all(reads)).flat();
  }

  async #mayBePassed(priority: number): Promise<boolean> {
    const { jobStore, turns, concurrency } = this.#parts;
    const prefix = 'waiting/';
    const end = `${prefix}${priorityPart(priority)}~`;
    if ((await jobStore.paths({ prefix, gt: end, limit: 1 })).length === 0) return false;
    const limit = concurrency * turns.count;
    return (await jobStore.paths({ prefix, lt: end, limit })).length < limit;
  }
}
