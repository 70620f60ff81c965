/**
 * What a worker does between the end of a job and its next claim, if another job waits for that end.
 *
 * That job becomes `waiting` only in a later commit. So if the claim would take a job of a lower
 * priority, it first waits for the admission. It decides nothing itself.
 */
import { afterInBackground, pause } from '../../feature/ambient.js';
import { groupIn, placeOf, priorityIn, priorityPart } from '../keys.js';
import type { StoredJob } from '../ledger.js';
import type { UpkeepScope } from '../upkeep/scope.js';
import type { Successors } from '../upkeep/successors.js';
import type { Slots } from '../worker/slots.js';
import { type Change, keepsTurn } from '../writer.js';
import { freeAmong, readNotices } from './admission.js';
import { readStopping, type Stopping } from './grace.js';
import { hasLostOffer, isOffered, nextIn } from './line.js';
import { freeIfEnded } from './repair.js';

export interface HandoverParts extends UpkeepScope {
  readonly successors: Successors;
  readonly slots: Slots;
  readonly concurrency: number;
}

/** A claim looks so often whether the admission is done, and waits at most so long each time. */
const wait = { looks: 10, ms: 100 } as const;

/** A job that ends within this time needs no second read of its line. */
const freshMs = 20;

export class Handover {
  readonly #parts: HandoverParts;
  /** The groups that this worker has freed since its last claim. */
  readonly #groups = new Set<string>();
  /** The ids of its jobs that have ended since then, and have a successor. */
  readonly #ids = new Set<string>();
  /** The groups of its cancelled jobs. */
  #stopping: Stopping[] = [];
  /** By group: the path of its next job, as the last claim has just read it. */
  #next = new Map<string, string>();
  #waiting: AbortController | undefined;

  constructor(parts: HandoverParts) {
    this.#parts = parts;
  }

  /** Whether a claim has to call `settle` first. */
  get isOpen(): boolean {
    return this.#groups.size + this.#ids.size > 0;
  }

  /** The groups that wait for a handler which has ended. */
  get stopped(): Stopping[] {
    const { slots } = this.#parts;
    return this.#stopping.filter(({ group }) =>
      slots.attempts.every(({ stored }) => groupIn(stored.rank) !== group),
    );
  }

  async readStopping(): Promise<void> {
    const { ledger, presence } = this.#parts;
    this.#stopping = (await readStopping(ledger)).filter(({ worker }) => worker === presence.name);
  }

  async freeStopped(): Promise<void> {
    const { stopped } = this;
    await Promise.all(stopped.map((mark) => freeIfEnded(this.#parts.ledger, mark.group, mark)));
    for (const { group } of stopped) this.#groups.add(group);
    this.#stopping = this.#stopping.filter((mark) => !stopped.includes(mark));
  }

  /** For each job of a claim: whether another job has got before it in its line. */
  async passedAmong(jobs: readonly StoredJob[]): Promise<boolean[]> {
    const paths = new Map<string, string>();
    const reads = jobs.map(async (job) => {
      const group = groupIn(job.rank) as string;
      const next = isOffered(job) ? await nextIn(this.#parts.ledger, group) : undefined;
      if (next !== undefined) paths.set(group, next);
      return hasLostOffer(job, next);
    });
    const arePassed = await Promise.all(reads);
    this.#next = paths;
    afterInBackground(freshMs, () => paths.clear());
    return arePassed;
  }

  /** The job is no longer active. */
  noteEnd({ id, rank }: StoredJob): void {
    const { successors } = this.#parts;
    const group = groupIn(rank);
    if (group !== undefined) this.#groups.add(group);
    if (successors.has(id)) this.#ids.add(id);
    successors.check(id);
  }

  /** The commit that has ended this job has also filled its slot. */
  forget({ rank }: StoredJob): void {
    this.#groups.delete(groupIn(rank) ?? '');
  }

  /** A step of the admission has ended. */
  handleAdmission(): void {
    this.#waiting?.abort();
  }

  /** Whether these endings must commit without a claim. Plain jobs need no promise. */
  mustEndFirst(endings: readonly Change[]): boolean | Promise<boolean> {
    if (endings.some(({ job }) => this.#parts.successors.has(job.id))) return true;
    const last = endings.filter(({ job, to }) => job.record.group !== undefined && !keepsTurn(to));
    const groups = last.map(({ job }) => groupIn(job.rank) as string);
    return groups.length > 0 && this.#urgentAmong(groups).then(({ length }) => length > 0);
  }

  /** `isShared`: the claim takes room under `activeMax` that any worker may have left. */
  async settle(isShared: boolean): Promise<void> {
    const { ledger, successors } = this.#parts;
    const [ids, own] = [[...this.#ids], [...this.#groups]];
    this.#ids.clear();
    this.#groups.clear();
    await Promise.all(ids.map((id) => successors.replace(id)));
    const others = isShared ? (await readNotices(ledger, true)).ended : [];
    let groups = await this.#urgentAmong([...new Set([...own, ...others])]);
    for (let look = 0; groups.length > 0 && look < wait.looks; look += 1) {
      this.#waiting = new AbortController();
      const [free, notices] = await Promise.all([
        freeAmong(ledger, groups),
        readNotices(ledger, true),
      ]);
      groups = free.filter((group) => notices.hasMore || notices.groups.has(group));
      if (groups.length > 0) await pause(wait.ms, this.#waiting.signal);
    }
  }

  /** Those whose next job has a higher priority than a job that the next claims may take. */
  async #urgentAmong(groups: readonly string[]): Promise<string[]> {
    const answers = new Map<number, Promise<boolean>>();
    const reads = groups.map(async (group) => {
      const next = this.#next.get(group) ?? (await nextIn(this.#parts.ledger, group));
      if (next === undefined) return [];
      const priority = priorityIn(placeOf(next).rank);
      if (!answers.has(priority)) answers.set(priority, this.#mayBePassed(priority));
      return (await answers.get(priority)) ? [group] : [];
    });
    return (await Promise.all(reads)).flat();
  }

  async #mayBePassed(priority: number): Promise<boolean> {
    const { ledger, turns, concurrency } = this.#parts;
    const prefix = 'waiting/';
    const end = `${prefix}${priorityPart(priority)}~`;
    if ((await ledger.paths({ prefix, gt: end, limit: 1 })).length === 0) return false;
    const limit = concurrency * turns.count;
    return (await ledger.paths({ prefix, lt: end, limit })).length < limit;
  }
}
