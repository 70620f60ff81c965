/**
 * How many jobs a worker may claim under the limits of its queue. A claim shares no key with those
 * of other workers if each limit allows it in one of these ways:
 *
 *     startsMax   its starts are prepaid (`prepaid.ts`)
 *     activeMax   it ends as many jobs as it takes, or the slots of all workers fit the limit
 *
 * Any other claim is _guarded_: it checks and writes the key `starts`. So such claims come one after
 * the other, and each has counted those before it.
 *
 * A worker whose slots no longer fit writes the key `joined` before it counts. A claim that relies on
 * the slots checks that key, so it either fails or is counted.
 */
import { isRaftError } from '../../../../base/errors.js';
import { assert } from '../../../../raft/assert.js';
import { nowMs } from '../../../shared/ambient.js';
import { type Batch, reserve } from '../../changes.js';
import type { Check, JobStore } from '../../job-store.js';
import { joinedPath, placeOf } from '../../keys.js';
import type { MaintenanceScope } from '../../maintenance/scope.js';
import { presentRevision } from '../../observed.js';
import { isCurrent, type Rules, slotsOf } from '../../rules.js';
import type { Presence } from '../presence.js';
import { Task } from '../task.js';
import type { Turns } from '../turns.js';
import type { Parked } from './parked.js';
import { Prepaid } from './prepaid.js';
import {
  type Rate,
  type Reading,
  type Start,
  StartLog,
  slackMsOf,
  sumOf,
  withoutNoted,
} from './start-log.js';

/** What was read for one claim. */
export interface Allowance {
  /** How many jobs may start. */
  readonly starts: number;
  /** How many more may be active. It may be negative after the limit was lowered. */
  readonly slots: number;
  readonly isPrepaid: boolean;
  /** Absent if the claim needs no guard, however many jobs it takes. */
  readonly reading?: Reading;
}

/** How a claim is accounted for. */
export interface Booking {
  readonly isPrepaid: boolean;
  readonly guard?: Check;
  readonly noted?: Start;
}

interface Callbacks {
  /** A limit may allow more. */
  readonly onCapacity: () => void;
  /** `mustSettle` has become true. */
  readonly onDue: () => void;
}

export class Limiter {
  /** The last allowance has found the rate limit used up, or is still reading it. */
  isThrottled = false;
  readonly #jobStore: JobStore;
  readonly #presence: Presence;
  readonly #turns: Turns;
  readonly #parked: Parked;
  readonly #wake: () => void;
  readonly #alarm: Task;
  readonly #watcher: Task;
  readonly #log: StartLog;
  readonly #prepaid: Prepaid;
  #rules: Rules = {};
  #rate: Rate | undefined;
  /** `ample`: at the last read, `activeMax` had room for all slots of all workers. */
  #capacity: 'unlimited' | 'ample' | 'scarce' = 'unlimited';
  /** As it was before that read. */
  #joined: Check | undefined;
  /** Other workers may rely on a sum of slots that this worker has made wrong. */
  #isNewcomer = true;
  #watching: AbortController | undefined;

  constructor(
    {
      jobStore,
      presence,
      turns,
      parked,
    }: Omit<MaintenanceScope, 'adder'> & { readonly parked: Parked },
    { onCapacity, onDue }: Callbacks,
  ) {
    this.#jobStore = jobStore;
    this.#presence = presence;
    this.#turns = turns;
    this.#parked = parked;
    this.#wake = onCapacity;
    this.#alarm = new Task(presence, async () => onCapacity());
    this.#watcher = new Task(presence, () => this.#watch());
    this.#log = new StartLog(jobStore);
    this.#prepaid = new Prepaid(this.#log, turns, onDue);
    presence.signal.addEventListener('abort', () => this.#watching?.abort());
  }

  get hasLimits(): boolean {
    return this.#capacity !== 'unlimited' || this.#rate !== undefined;
  }

  /** Whether the workers compete for the room under `activeMax`. */
  get isScarce(): boolean {
    return this.#capacity === 'scarce';
  }

  setRules(rules: Rules): void {
    const { activeMax, startsMax, windowMs } = rules;
    this.#rules = rules;
    this.#rate = startsMax && windowMs ? { startsMax, windowMs } : undefined;
    this.#prepaid.setRate(this.#rate);
    this.#setCapacity(activeMax === undefined ? 'unlimited' : 'scarce');
  }

  /** Whether prepaid starts have to be given back. */
  mustSettle(isClosing: boolean): boolean {
    const { state } = this.#prepaid;
    return state === 'ended' || (state === 'open' && isClosing);
  }

  /** A worker that goes on, and has been busy, prepays again in the same commit. */
  async settle(goesOn: boolean): Promise<void> {
    if (this.#rate) await this.#prepaid.renew(this.#rate, goesOn && this.#prepaid.isBusy ? 1 : 0);
  }

  /** The key is read first: a guarded claim that the other reads miss has changed it. */
  async allowance(claim: { wanted: number; ending: number }, mayPrepay = true): Promise<Allowance> {
    const [rate, prepaid] = [this.#rate, this.#prepaid];
    const { wanted, ending } = claim;
    // Else its claim would fail, or be given back beside a new worker of 0.5.0.
    if (this.isAmple && this.#turns.slots > (this.#rules.activeMax ?? 0))
      this.#setCapacity('scarce');
    if (prepaid.state !== 'none' && prepaid.left <= 0) await this.settle(true);
    const { left: own } = prepaid;
    const isPrepaid = own > 0;
    this.isThrottled = rate !== undefined && !isPrepaid;
    const most = isPrepaid ? Math.min(wanted, own) : wanted;
    if (!this.isThrottled && !this.isScarce) return { starts: most, slots: Infinity, isPrepaid };
    const reading = await this.#log.read(rate);
    const left = rate && !isPrepaid ? rate.startsMax - sumOf(reading.starts) : most;
    if (rate && left <= 0) {
      this.#alarm.wakeBy(this.#log.nextStartAt(reading.starts, rate));
      return { starts: 0, slots: 0, isPrepaid };
    }
    this.isThrottled = false;
    const [{ length }, slots] = await Promise.all([
      this.#jobStore.paths({ prefix: 'waiting/', limit: Math.min(most, left) + 1 }),
      this.isScarce ? this.#readSlots() : Infinity,
    ]);
    const isBusy = mayPrepay && !isPrepaid && length > wanted && slots + ending > 0;
    if (rate && isBusy && prepaid.countFor(reading.starts, rate, wanted) > 0) {
      await prepaid.renew(rate, wanted, reading);
      return await this.allowance(claim, false);
    }
    const starts = Math.min(length, most, left);
    return { starts, slots: this.isScarce ? slots : Infinity, isPrepaid, reading };
  }

  /** Adds to a batch what the limits need for a claim of `count` jobs. */
  book({ write, count: ended }: Batch, { isPrepaid, reading }: Allowance, count: number): Booking {
    const rate = isPrepaid ? undefined : this.#rate;
    // The end of an announced job makes no room that others do not already see.
    const isAdding = count > ended || this.#parked.isAnnounced;
    if (this.isAmple && isAdding) write.check(this.#joined as Check);
    if (!rate && !(this.isScarce && isAdding)) return { isPrepaid };
    assert(reading !== undefined, 'a guarded claim has read its key');
    const { key, revision, starts } = reading;
    const noted = rate && ([nowMs() + slackMsOf(rate), count] as const);
    this.#log.set(write, reading, noted ? [...starts, noted] : starts, {
      hasCopy: this.#rate !== undefined,
    });
    return { isPrepaid, guard: { key, revision }, ...(noted && { noted }) };
  }

  /**
   * For jobs that a claim may have added to the active ones without a guard. They must not begin if
   * a worker of 0.5.0 has joined, which may have counted without them.
   */
  async mayBegin(): Promise<boolean> {
    if (this.#capacity === 'unlimited' || (await this.#jobStore.workers()).every(isCurrent))
      return true;
    this.#setCapacity('scarce');
    return false;
  }

  /** Whether such a claim needs `mayBegin`. */
  get isAmple(): boolean {
    return this.#capacity === 'ample';
  }

  /**
   * For a claim whose jobs have begun. If it has taken longer than the slack, their time is
   * corrected, or the next window would have too many. So is their number, if it has got fewer.
   */
  async correct({ isPrepaid, noted }: Booking, count: number): Promise<void> {
    const rate = this.#rate;
    if (isPrepaid) this.#prepaid.use(count);
    if (!noted || !rate) return;
    const atMs = Math.max(noted[0], nowMs());
    if (atMs === noted[0] && count === noted[1]) return;
    await this.#log.update(rate, (starts) => ({
      starts: [...withoutNoted(starts, noted, rate), [atMs, count]],
      isRefund: count < noted[1],
    }));
  }

  /** For a scarce limit. It also finds out whether that has become ample. */
  async #readSlots(): Promise<number> {
    const jobStore = this.#jobStore;
    const { activeMax = Infinity } = this.#rules;
    // It is always safe to stay scarce, so an older list of the workers is enough for that.
    if (this.#turns.slots <= activeMax) {
      const { key, revision } = await jobStore.read(joinedPath);
      const [active, workers] = await Promise.all([this.#countActive(), jobStore.workers()]);
      const slots = slotsOf(workers);
      this.#joined = { key, revision };
      if (slots <= activeMax && active <= slots) this.#setCapacity('ample');
      if (!this.#isNewcomer) return activeMax - active;
    }
    if (this.#isNewcomer) {
      const { store, prefix, records } = jobStore;
      const write = store.atomic().set(prefix + joinedPath, records.toValue(''));
      await write.check(this.#presence).commit({ ...reserve, signal: this.#presence.signal });
      this.#isNewcomer = false;
    }
    return activeMax - (await this.#countActive());
  }

  async #countActive(): Promise<number> {
    if (!this.#parked.mustRead && this.#turns.orphans === 0)
      return await this.#jobStore.activeCount();
    return await this.#parked.countRunning(() => readOwned(this.#jobStore));
  }

  #setCapacity(capacity: 'unlimited' | 'ample' | 'scarce'): void {
    this.#capacity = capacity;
    this.#isNewcomer &&= capacity === 'scarce';
    if (capacity !== 'scarce') this.#watching?.abort();
    else if (!this.#watching || this.#watching.signal.aborted) this.#watcher.wake();
  }

  /** Under `activeMax`, the end of any job makes room. Each one changes a counter. */
  async #watch(): Promise<void> {
    if (!this.isScarce || this.#presence.signal.aborted) return;
    const { store, prefix } = this.#jobStore;
    this.#watching = new AbortController();
    const { signal } = this.#watching;
    try {
      const since = await presentRevision(this.#jobStore, signal);
      this.#wake();
      const departures = { prefix: `${prefix}meta/`, lt: `${prefix}meta/entered/` };
      for await (const _ of store.watch(departures, { since, signal })) this.#wake();
    } catch (error) {
      if (isRaftError(error, 'RAFT_COMPACTED')) this.#watcher.wake();
      else if (!signal.aborted) throw error;
    }
  }
}

/** The active jobs of living workers. A worker has its key before its jobs, so those are read first. */
async function readOwned(jobStore: JobStore): Promise<string[]> {
  const active = await jobStore.paths({ prefix: 'active/' });
  const living = new Set((await jobStore.workers()).map(({ name }) => name));
  return active.filter((path) => living.has(placeOf(path).section));
}
