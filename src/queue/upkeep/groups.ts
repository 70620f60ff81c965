/**
 * Gives each group's first job its turn.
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
import type { StoreEntry } from '../../api/store.js';
import { type Batch, commitAll, passed, reserve } from '../changes.js';
import { departureOf } from '../counters.js';
import { groupIn, noticePath } from '../keys.js';
import type { Check, StoredJob } from '../ledger.js';
import { Task } from '../worker/task.js';
import { hasTurn, JobWriter } from '../writer.js';
import type { UpkeepScope } from './scope.js';

/** The others wait so long for a sign of the one that leads. A step may take a while under load. */
const patienceMs = 200;

/** While a worker of 0.4.0 runs, the busy groups are checked at most so often. */
const repairMs = 250;

export class Groups {
  readonly admission: Task;
  readonly repair: Task;
  readonly #scope: UpkeepScope;
  /** Somebody has deleted a notice since the last step. */
  #isInHand = false;
  /** Absent as long as the list of workers decides. */
  #leads: boolean | undefined;
  /** A backlog of notices is read from both ends, so that it does not delay the groups of today. */
  #isNewestNext = false;

  constructor(scope: UpkeepScope) {
    this.#scope = scope;
    this.admission = new Task(scope.presence, () => this.admit());
    this.repair = new Task(scope.presence, () => this.#repair());
  }

  hearNotice(isDeleted: boolean): void {
    if (isDeleted) this.#isInHand = true;
    else this.admission.wake(this.#waitMs);
  }

  /** The one that has led may be gone. */
  hearDeparture(): void {
    this.#leads = undefined;
  }

  get #waitMs(): number {
    const { index, waitMs } = this.#scope.turns;
    return (this.#leads ?? index === 0) ? 0 : patienceMs + waitMs;
  }

  hearOldRelease(): void {
    this.repair.wake(this.#scope.turns.waitMs + repairMs);
  }

  async admit(): Promise<void> {
    const { ledger, presence, turns } = this.#scope;
    const isInHand = this.#isInHand && this.#waitMs > 0;
    this.#isInHand = false;
    if (isInHand) return this.admission.wake(this.#waitMs);
    const { notices, groups, hasMore } = await this.#readNotices();
    if (notices.length === 0) return;
    const busy = await ledger.store.getMany(groups.map((one) => `${ledger.prefix}busy/${one}`));
    const free = groups.filter((_, at) => busy[at] === undefined);
    const deleteNotices = ({ write, operationsLeft }: Batch, isLast: boolean): void => {
      if (!isLast || notices.length > operationsLeft) return;
      for (const key of notices.splice(0)) write.delete(key);
    };
    let [hasWon, hasTried] = [true, false];
    // The next groups are read while the commit of these is under way.
    for (let reading = this.#takeHeads(free), isLast = false; hasWon && !isLast; ) {
      const changes = (await reading).map((job) => passed(job, 'waiting'));
      presence.signal.throwIfAborted();
      isLast = free.length === 0;
      reading = this.#takeHeads(free);
      hasTried ||= changes.length > 0;
      [hasWon] = await Promise.all([
        commitAll(ledger, changes, isLast ? deleteNotices : undefined),
        reading,
      ]);
    }
    if (hasWon && notices.length > 0) {
      await notices.reduce((write, key) => write.delete(key), ledger.store.atomic()).commit();
    }
    // A worker that is alone can lose, too: against `cancel` or `remove`.
    if (hasTried) this.#leads = hasWon || turns.count === 1;
    if (!hasWon || hasMore) this.admission.wake(this.#waitMs);
  }

  /** Reads the first jobs of as many of these groups as fill a commit, and takes them off the list. */
  async #takeHeads(groups: string[]): Promise<StoredJob[]> {
    const { ledger } = this.#scope;
    const some = groups.splice(0, Math.ceil(0.8 * ledger.limits.pageJobs));
    const reads = some.map((group) => ledger.jobs({ prefix: `blocked/${group}/`, limit: 1 }));
    return (await Promise.all(reads)).flat();
  }

  async #readNotices(): Promise<{ notices: string[]; groups: string[]; hasMore: boolean }> {
    const { ledger } = this.#scope;
    const { pageNotices: limit, pageJobs } = ledger.limits;
    const reverse = this.#isNewestNext;
    const [notices, groups] = [[] as string[], new Set<string>()];
    const isFull = (): boolean => notices.length === limit || groups.size >= 4 * pageJobs;
    for await (const { key, value } of ledger.entries({ prefix: noticePath, limit, reverse })) {
      notices.push(key);
      for (const group of ledger.records.fromValue<string[]>(value)) groups.add(group);
      if (isFull()) break;
    }
    this.#isNewestNext = isFull() && !reverse;
    return { notices, groups: [...groups], hasMore: isFull() };
  }

  /**
   * Release 0.4.0 ends a job without freeing its group. Only that release writes the counters
   * `departed` of waiting and delayed jobs. So if one exists, all busy groups are checked, and then
   * its number moves to the counter of this release.
   */
  async #repair(): Promise<void> {
    const { ledger } = this.#scope;
    const counters: StoreEntry[] = [];
    for await (const entry of ledger.entries({ prefix: 'meta/departed/' })) {
      if (/\/(?:waiting|delayed)-\d$/.test(entry.key)) counters.push(entry);
    }
    if (counters.length === 0) return;
    const { pageJobs: limit } = ledger.limits;
    for (let gt: string | undefined; ; ) {
      const page: StoreEntry[] = [];
      for await (const entry of ledger.entries({ prefix: 'busy/', gt, limit })) page.push(entry);
      // Without groups, the counters of that release are left alone.
      if (page.length === 0 && gt === undefined) return;
      await Promise.all(page.map((entry) => this.#freeIfEnded(entry)));
      if (page.length < limit) break;
      gt = ledger.pathOf((page.at(-1) as Check).key);
    }
    await ledger.counters.sum(counters, (key) =>
      departureOf(/waiting-\d$/.test(key) ? 'waiting' : 'delayed'),
    );
  }

  async #freeIfEnded(busy: StoreEntry): Promise<void> {
    const { ledger } = this.#scope;
    const group = ledger.pathOf(busy.key).slice('busy/'.length);
    const job = await ledger.find(ledger.records.fromValue<string>(busy.value));
    if (job && groupIn(job.rank) === group && hasTurn(job)) return;
    const write = ledger.store.atomic().check(busy);
    const writer = new JobWriter(ledger, write);
    writer.release(group);
    writer.flush();
    await write.commit(reserve);
  }
}
