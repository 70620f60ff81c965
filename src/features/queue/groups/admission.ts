/**
 * The one step that gives a group's first job its turn. `line.ts` says which job that is.
 *
 * The jobs of a group are blocked until one is _admitted_: it becomes `waiting`, and `busy/GROUP`
 * names it. The commit that ends the job deletes that key. Each commit that blocks a job, or frees
 * a group, also writes a _notice_ with the names of those groups. Nobody reads for that, so adds do
 * not conflict, and only the groups in the notices are ever looked at.
 *
 * A notice is deleted after reads that began when it existed. If a group was busy then, the end of
 * its job writes another notice.
 *
 * Two workers that admit the same jobs make each other's commits fail. So one worker _leads_.
 * That is the first in the list of workers. If it stalls, the worker that does its work leads.
 */

import { assert } from '../../../raft/assert.js';
import { nowMs } from '../../shared/ambient.js';
import {
  type Batch,
  commitAll,
  isStoreFull,
  moved,
  noReserve,
  passed,
  reserve,
} from '../changes.js';
import type { JobStore, StoredJob } from '../job-store.js';
import { groupIn, noticeMarks, noticePath } from '../keys.js';
import type { MaintenanceScope } from '../maintenance/scope.js';
import type { Successors } from '../maintenance/successors.js';
import { isRetried } from '../records.js';
import { Task } from '../worker/task.js';
import type { Change } from '../writer.js';
import { Fairness } from './fairness.js';
import { raiseHints, topPriorityOf } from './hints.js';
import { hasLostOffer, headsOf, nextIn } from './line.js';

/** The others wait so long for a sign of the one that leads. A step may take a while under load. */
const patienceMs = 200;

/** An offer takes room. So a full store gets offers only among the first waiting jobs, and more later. */
const full = { waiting: 64, againMs: 250 } as const;

/** A page of notices. */
interface Notices {
  readonly keys: string[];
  readonly groups: Set<string>;
  /** Those of the groups in which a job has ended, or was retried. */
  readonly ended: Set<string>;
  readonly retried: Set<string>;
  readonly hasMore: boolean;
}

/** `listed`: it leads if it is the first in the list of workers. Else its last commit has decided. */
type Role = 'listed' | 'leader' | 'standby';

/** In a full store, the notices stay. `reserved`: its reserve has taken all offers. `full`: not all. */
type Outcome = 'won' | 'lost' | 'reserved' | 'full';

export class Admission {
  readonly task: Task;
  readonly #scope: MaintenanceScope;
  readonly #successors: Successors;
  readonly #fairness: Fairness;
  #role: Role = 'listed';
  /** Somebody has deleted a notice since the last step. */
  #isInHand = false;
  /** A backlog of notices is read from both ends, so that it does not delay the groups of today. */
  #isNewestNext = false;
  /** When a full store has last left groups without an offer. */
  #fullAtMs = -Infinity;
  /** How often it has waited in vain for a sign of the one that leads. Absent without a backlog. */
  #backlogWaits: number | undefined;

  constructor(scope: MaintenanceScope, successors: Successors) {
    this.#successors = successors;
    this.#scope = scope;
    this.#fairness = new Fairness(scope.jobStore);
    this.task = new Task(scope.presence, () => this.step());
  }

  handleNotice(isDeleted: boolean): void {
    if (isDeleted) this.#isInHand = true;
    else this.task.wake(this.#waitMs);
  }

  /** The one that has led may be gone. */
  handleWorkerDeparture(): void {
    this.#role = 'listed';
  }

  get #waitMs(): number {
    const { index, waitMs } = this.#scope.turns;
    const leads = this.#role === 'listed' ? index === 0 : this.#role === 'leader';
    return leads ? 0 : patienceMs + waitMs;
  }

  /** `listing`: a new worker knows its place among the others when that resolves. */
  async step(listing?: Promise<unknown>): Promise<void> {
    const { jobStore, presence, turns } = this.#scope;
    if (this.#keepsWaiting()) return this.task.wake(this.#waitMs);
    if (await this.#hasEnoughOffers()) return this.task.wake(this.#waitMs + full.againMs);
    this.#fairness.beginStep();
    const notices = await readNotices(jobStore, this.#isNewestNext);
    const { keys, hasMore } = notices;
    this.#isNewestNext = hasMore && !this.#isNewestNext;
    if (notices.groups.size <= jobStore.limits.pageJobs) this.#backlogWaits = undefined;
    else if (this.#backlogWaits === undefined) {
      await listing;
      this.#backlogWaits = 0;
      if (this.#waitMs > 0) return this.task.wake(this.#waitMs);
    }
    if (keys.length === 0) return;
    await Promise.all([...notices.retried].map((group) => this.#withdrawOffer(group)));
    const free = await freeAmong(jobStore, [...notices.groups]);
    const deleteNotices = ({ write, operationsLeft }: Batch, isLast: boolean): void => {
      if (!isLast || keys.length > operationsLeft) return;
      for (const key of keys.splice(0)) write.delete(key);
    };
    let outcome: Outcome = 'won';
    let hasTried = false;
    // The next groups are read while the commit of these is under way.
    for (
      let reading = this.#takeOffers(free, notices), isLast = false;
      outcome === 'won' && !isLast;
    ) {
      const changes = await reading;
      presence.signal.throwIfAborted();
      isLast = free.length === 0;
      reading = this.#takeOffers(free, notices);
      hasTried ||= changes.length > 0;
      [outcome] = await Promise.all([
        this.#offer(changes, isLast ? deleteNotices : undefined),
        reading,
      ]);
    }
    const hasWon = outcome === 'won';
    if (!hasWon) this.#fairness.reset();
    if (outcome === 'reserved') return this.task.wake(this.#waitMs);
    if (outcome === 'full') {
      this.#fullAtMs = nowMs();
      return this.task.wake(this.#waitMs + full.againMs);
    }
    if (hasWon && keys.length > 0) {
      await keys.reduce((write, key) => write.delete(key), jobStore.store.atomic()).commit(reserve);
    }
    // A worker that is alone can lose, too: against `cancel` or `remove`.
    if (hasTried) this.#role = hasWon || turns.count === 1 ? 'leader' : 'standby';
    if (!hasWon || hasMore) this.task.wake(this.#waitMs);
  }

  /**
   * A step for a backlog of groups may outlast the patience. If all workers joined in, none would
   * finish. So each then waits once for every worker before it.
   */
  #keepsWaiting(): boolean {
    const { jobStore, turns } = this.#scope;
    const isInHand = this.#isInHand;
    this.#isInHand = false;
    if (this.#waitMs === 0) return false;
    if (this.#backlogWaits === undefined) return isInHand;
    this.#backlogWaits = isInHand ? 0 : this.#backlogWaits + 1;
    return isInHand || this.#backlogWaits < Math.min(turns.index, jobStore.limits.turnsMax);
  }

  /** A step reads hundreds of lines. So a full store gets one when most offers are used, or after a while. */
  async #hasEnoughOffers(): Promise<boolean> {
    if (Math.abs(nowMs() - this.#fullAtMs) >= full.againMs) return false;
    const first = await this.#scope.jobStore.paths({ prefix: 'waiting/', limit: full.waiting });
    return first.filter((path) => groupIn(path) !== undefined).length > full.waiting / 4;
  }

  async #offer(changes: Change[], complete: Parameters<typeof commitAll>[2]): Promise<Outcome> {
    const { jobStore } = this.#scope;
    let done = 0;
    const counted = changes.map((change) => ({ ...change, onCommit: () => void done++ }));
    try {
      return (await commitAll(jobStore, counted, complete, noReserve)) ? 'won' : 'lost';
    } catch (error) {
      if (!isStoreFull(error)) throw error;
    }
    const some = await soonestAmong(jobStore, changes.slice(done));
    if (!(await commitAll(jobStore, some))) return 'lost';
    return done + some.length === changes.length ? 'reserved' : 'full';
  }

  /** For as many of these groups as fill a commit. It takes them off the list. */
  async #takeOffers(groups: string[], { ended }: Notices): Promise<Change[]> {
    const { jobStore } = this.#scope;
    const heads = await headsOf(
      jobStore,
      this.#successors,
      groups.splice(0, Math.ceil(0.8 * jobStore.limits.pageJobs)),
    );
    // A schedule stores no hint, and neither does 0.5.0.
    await raiseHints(jobStore, { priority: topPriorityOf(heads) });
    const follows = (job: StoredJob): boolean => ended.has(job.section) && !isRetried(job.record);
    const [followers, first] = [heads.filter(follows), heads.filter((job) => !follows(job))];
    const offers = [
      ...first.map((job) => passed(job, 'waiting')),
      ...(await this.#fairness.place(followers)),
    ];
    assert(offers.length === heads.length, 'each free group with a first job gets one offer');
    return offers;
  }

  /** If a claim is faster, its worker puts the job back. */
  async #withdrawOffer(group: string): Promise<void> {
    const { jobStore } = this.#scope;
    const { value: id } = await jobStore.read<string>(`busy/${group}`);
    const job = id === undefined ? undefined : await jobStore.find(id);
    if (job?.state !== 'waiting' || groupIn(job.rank) !== group) return;
    if (hasLostOffer(job, await nextIn(jobStore, group)))
      await commitAll(jobStore, [moved(job, 'blocked')]);
  }
}

/** The offers for a full store. Earlier offers count even if they are passed, which bounds them. */
async function soonestAmong(jobStore: JobStore, offers: readonly Change[]): Promise<Change[]> {
  const first = await jobStore.paths({ prefix: 'waiting/', limit: full.waiting });
  const pathOf = ({ job, to }: Change): string => `waiting/${to?.order ?? job.rank}`;
  const countBefore = (path: string): number =>
    first.filter((other) => other < path || groupIn(other) !== undefined).length;
  return [...offers]
    .sort((a, b) => (pathOf(a) < pathOf(b) ? -1 : 1))
    .filter((offer, at) => at + countBefore(pathOf(offer)) < full.waiting);
}

export async function freeAmong(jobStore: JobStore, groups: readonly string[]): Promise<string[]> {
  if (groups.length === 0) return [];
  const busy = await jobStore.store.getMany(groups.map((one) => `${jobStore.prefix}busy/${one}`));
  return groups.filter((_, at) => busy[at] === undefined);
}

export async function readNotices(jobStore: JobStore, reverse: boolean): Promise<Notices> {
  const { pageNotices: limit, pageJobs } = jobStore.limits;
  const keys: string[] = [];
  const [groups, ended, retried] = [new Set<string>(), new Set<string>(), new Set<string>()];
  const isFull = (): boolean => keys.length === limit || groups.size >= 4 * pageJobs;
  for await (const { key, value } of jobStore.entries({ prefix: noticePath, limit, reverse })) {
    const path = jobStore.pathOf(key);
    keys.push(key);
    for (const group of jobStore.records.fromValue<string[]>(value)) {
      groups.add(group);
      if (path.includes(noticeMarks.ended)) ended.add(group);
      if (path.includes(noticeMarks.retried)) retried.add(group);
    }
    if (isFull()) break;
  }
  return { keys, groups, ended, retried, hasMore: isFull() };
}
