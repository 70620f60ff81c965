/**
 * Enforces a job queue's limits across all its workers: `activeMax` (jobs running concurrently) and
 * `startsMax` (job starts per time window).
 *
 * Each worker has one `Limiter`, and under a limit consults it for every _claim_, the commit in
 * which the worker takes waiting jobs (`limited-claims.ts`). `allowance` says how many jobs the
 * claim may take, `book` adds the necessary checks and writes to the commit, and `correct` updates
 * the record once the jobs have started.
 *
 * Two workers could both see the same free capacity and both use it. To prevent that, a claim reads
 * the current usage, and its commit then checks and rewrites one shared key, `starts`. The second
 * of two concurrent claims therefore fails. This check is called the _guard_. The key's value is
 * the _start log_, the times of recent job starts.
 *
 * The guard lets only one claim commit at a time, so a claim skips the guard if it can use a fast
 * path for each limit:
 *
 *     startsMax   the worker has reserved the starts in advance (`prepaid.ts`)
 *     activeMax   the commit finishes at least as many jobs as it claims, or the slots of all
 *                 workers together fit within the limit
 *
 * A worker has one _slot_ for each job that it can run concurrently. `activeMax` is _ample_ if the
 * slots of all workers fit within it, and _scarce_ otherwise.
 *
 * A new worker can make the limit scarce while the others still skip the guard, so that together
 * they would exceed the limit. The new worker therefore writes the key `meta/joined` first, and
 * then counts the active jobs. Every claim that relies on an ample limit requires that key to be
 * unchanged. An earlier claim is thus included in the count, and a later one fails.
 *
 * A worker that finds a limit used up is _held back_ (`hold.ts`), and sends no requests until
 * capacity is freed (`capacity-watch.ts`) or the rate limit allows the next start.
 */
import { assert } from '../../../../for-features.ts';
import { nowMs } from '../../../shared/ambient.ts';
import { type Batch, reserve } from '../../changes.ts';
import type { Check, JobStore } from '../../job-store.ts';
import { joinedPath, locationOf } from '../../keys.ts';
import type { MaintenanceScope } from '../../maintenance/scope.ts';
import { type Rules, totalSlotsOf } from '../../rules.ts';
import type { ExhaustedLimits } from '../commit.ts';
import type { Presence } from '../presence.ts';
import type { Rotation } from '../rotation.ts';
import { Task } from '../task.ts';
import { CapacityWatch } from './capacity-watch.ts';
import { Hold, type HoldCallbacks } from './hold.ts';
import type { ParkedAnnouncements } from './parked.ts';
import { PrepaidStarts } from './prepaid.ts';
import {
  aheadMs,
  type Rate,
  type StartEntry,
  StartLog,
  type StartLogSnapshot,
  slackMsOf,
  sumOf,
  withoutEntry,
} from './start-log.ts';

/** What the limits allow for one claim. */
export interface Allowance {
  /** The maximum number of jobs that may start. */
  readonly starts: number;
  /**
   * The free capacity under `activeMax` across all workers, in jobs. May be negative after the
   * limit was lowered.
   */
  readonly slots: number;
  readonly isPrepaid: boolean;
  /**
   * The `starts` key as it was read. Absent if the claim needs no guard, however many jobs it
   * takes.
   */
  readonly reading?: StartLogSnapshot;
  /** `slots` includes all the capacity that was freed up to this revision. */
  readonly freedAt?: number;
}

/**
 * How a claim is charged to the limits: the guard that it checks, and the entry that it adds to the
 * start log.
 */
export interface Booking {
  readonly isPrepaid: boolean;
  readonly guard?: Check;
  readonly logged?: StartEntry;
  readonly exhausts?: ExhaustedLimits;
}

/** A claim of up to `wanted` jobs, in a commit that also finishes `ending` jobs. */
interface Request {
  readonly wanted: number;
  readonly ending: number;
  /** Whether more jobs are probably waiting, and the worker has no parked outcomes. */
  readonly mayRefill: boolean;
}

interface Callbacks extends HoldCallbacks {
  /** Called when `mustSettle` becomes true. */
  readonly onDue: () => void;
}

export class Limiter {
  /** Whether the queue has `activeMax` or `startsMax`. If not, claims do not consult the limiter. */
  hasLimits = false;
  readonly capacityWatch: CapacityWatch;
  readonly rateHold: Hold;
  readonly #jobStore: JobStore;
  readonly #presence: Presence;
  readonly #rotation: Rotation;
  readonly #parked: ParkedAnnouncements;
  /** Releases `rateHold` when the rate limit allows the next start. */
  readonly #alarm: Task;
  #alarmAt = 0;
  readonly #log: StartLog;
  readonly #prepaid: PrepaidStarts;
  #rules: Rules = {};
  #rate: Rate | undefined;
  /**
   * The state of `activeMax`: `ample` if the limit covered the slots of all workers when the list
   * of workers was last read.
   */
  #capacity: 'unlimited' | 'ample' | 'scarce' = 'unlimited';
  /** The key `meta/joined`, as it was just before that read. */
  #joined: Check | undefined;
  /**
   * Whether this worker has yet to write `meta/joined`. Until then, other workers may rely on a
   * slot total that omits this worker.
   */
  #mustAnnounceJoin = true;
  /**
   * Whether a count under the current rules has found `activeMax` respected. Only a change of the
   * rules can make that false again.
   */
  #isWithinLimit = false;

  constructor(
    scope: Omit<MaintenanceScope, 'adder'> & { readonly parked: ParkedAnnouncements },
    callbacks: Callbacks,
  ) {
    const { jobStore, presence, rotation, parked } = scope;
    this.#jobStore = jobStore;
    this.#presence = presence;
    this.#rotation = rotation;
    this.#parked = parked;
    this.capacityWatch = new CapacityWatch(scope, callbacks);
    this.rateHold = new Hold(callbacks);
    this.#alarm = new Task(presence, async () => this.rateHold.release(this.#alarmAt));
    this.#log = new StartLog(jobStore);
    this.#prepaid = new PrepaidStarts(this.#log, rotation, callbacks.onDue);
  }

  /** Whether the workers compete for capacity under `activeMax`. */
  get isScarce(): boolean {
    return this.#capacity === 'scarce';
  }

  /**
   * Whether `activeMax` is known to leave no capacity. Jobs that are active but not running, because
   * the store is full, always call for a new count.
   */
  get isFull(): boolean {
    return this.isScarce && this.capacityWatch.hold.isHeld && this.#isCountPlain;
  }

  setRules(rules: Rules): void {
    const { activeMax, startsMax, windowMs } = rules;
    this.#rules = rules;
    this.#rate = startsMax && windowMs ? { startsMax, windowMs } : undefined;
    this.hasLimits = activeMax !== undefined || this.#rate !== undefined;
    this.#prepaid.setRate(this.#rate);
    this.#setCapacity(activeMax === undefined ? 'unlimited' : 'scarce');
    this.#isWithinLimit = false;
    this.capacityWatch.hold.release();
    this.rateHold.release();
  }

  /** Holds this worker back, because a claim under the current rules has used up these limits. */
  handleExhausted({ fullAsOf, nextStartAt }: ExhaustedLimits): void {
    if (fullAsOf !== undefined) this.capacityWatch.handleFull(fullAsOf);
    if (nextStartAt === undefined || !this.#rate || this.#prepaid.state !== 'none') return;
    // A later time comes from a wrong clock, for which only a read of the log can correct.
    const waitMs = nextStartAt - nowMs();
    if (waitMs <= 0 || waitMs > this.#rate.windowMs + aheadMs || this.rateHold.isHeld) return;
    this.rateHold.report();
    this.#setAlarm(nextStartAt);
  }

  /** Whether unused prepaid starts have to be returned to the rate limit. */
  mustSettle(isClosing: boolean): boolean {
    const { state } = this.#prepaid;
    return state === 'ended' || (state === 'open' && isClosing);
  }

  /**
   * Returns unused prepaid starts. If the worker has been busy and will claim more jobs, the
   * same commit reserves new ones.
   */
  async settle({ isClosing }: { readonly isClosing: boolean }): Promise<void> {
    const continues = !isClosing && !this.#rules.isPaused;
    if (this.#rate)
      await this.#prepaid.renew(this.#rate, continues && this.#prepaid.isBusy ? 1 : 0);
  }

  /**
   * Computes what the limits allow for a claim.
   *
   * The `starts` key is read first. Any guarded claim that the later reads miss has changed that
   * key, and so makes this claim fail.
   */
  async allowance(claim: Request, mayPrepay = true): Promise<Allowance> {
    const [rate, prepaid] = [this.#rate, this.#prepaid];
    const { wanted, ending } = claim;
    // More slots have joined than the limit covers, so a fast-path claim would fail.
    if (this.isAmple && this.#rotation.slots > (this.#rules.activeMax ?? 0))
      this.#setCapacity('scarce');
    if (prepaid.state !== 'none' && prepaid.left <= 0) await this.settle({ isClosing: false });
    const { left: own } = prepaid;
    const isPrepaid = own > 0;
    const isMetered = rate !== undefined && !isPrepaid;
    const most = isPrepaid ? Math.min(wanted, own) : wanted;
    if (!isMetered && !this.isScarce) return { starts: most, slots: Infinity, isPrepaid };
    if (!isMetered && this.#refillsWithoutCount(claim))
      return { starts: most, slots: 0, isPrepaid };
    if (isMetered) this.rateHold.beginRead();
    const reading = await this.#log.read(rate);
    const left = rate && !isPrepaid ? rate.startsMax - sumOf(reading.starts) : most;
    this.rateHold.endRead({ isUsedUp: left <= 0 });
    if (rate && left <= 0) {
      this.#setAlarm(this.#log.nextStartAt(reading.starts, rate));
      return { starts: 0, slots: 0, isPrepaid };
    }
    const { freedAt } = this.capacityWatch;
    const [{ length }, slots] = await Promise.all([
      this.#jobStore.paths({ prefix: 'waiting/', limit: Math.min(most, left) + 1 }),
      this.isScarce ? this.#countSlots() : Infinity,
    ]);
    const isBusy = mayPrepay && !isPrepaid && length > wanted && slots + ending > 0;
    if (rate && isBusy && prepaid.countFor(reading.starts, rate, wanted) > 0) {
      await prepaid.renew(rate, wanted, reading);
      return await this.allowance(claim, false);
    }
    const starts = Math.min(length, most, left);
    return { starts, slots: this.isScarce ? slots : Infinity, isPrepaid, reading, freedAt };
  }

  /** Whether a claim can only replace the jobs that its commit finishes, and surely may. */
  #refillsWithoutCount({ ending, mayRefill }: Request): boolean {
    return (
      ending > 0 && mayRefill && this.isFull && this.#isWithinLimit && !this.#parked.isAnnounced
    );
  }

  /** Adds the checks and writes to a batch that the limits require for a claim of `count` jobs. */
  book({ write, count: ended }: Batch, allowance: Allowance, count: number): Booking {
    const { isPrepaid, reading, slots, freedAt } = allowance;
    const rate = isPrepaid ? undefined : this.#rate;
    // A parked job is active but not running, because a full store rejected its outcome. After this
    // worker announces such a job, other workers stop counting the job as active, so finishing it
    // frees no capacity.
    const isAdding = count > ended || this.#parked.isAnnounced;
    if (this.isAmple && isAdding) write.check(this.#joined as Check);
    if (!rate && !(this.isScarce && isAdding)) return { isPrepaid };
    assert(
      reading !== undefined,
      "A worker must read the queue's limit usage before it claims jobs under a limit.",
    );
    const { key, revision, starts } = reading;
    const logged = rate && ([nowMs() + slackMsOf(rate), count] as const);
    const next = logged ? [...starts, logged] : starts;
    this.#log.set(write, reading, next, { hasCopy: this.#rate !== undefined });
    const fillsCapacity = count >= slots + ended && this.#isCountPlain && !!freedAt;
    const fillsWindow = rate !== undefined && sumOf(next) >= rate.startsMax;
    const exhausts = {
      ...(fillsCapacity && { fullAsOf: freedAt }),
      ...(fillsWindow && { nextStartAt: this.#log.nextStartAt(next, rate) }),
    };
    const isExhausting = fillsCapacity || fillsWindow;
    return {
      isPrepaid,
      guard: { key, revision },
      ...(logged && { logged }),
      ...(isExhausting && { exhausts }),
    };
  }

  /**
   * Whether `activeMax` covers the slots of all workers. If so, a claim that adds active jobs needs
   * no guard, and only checks `meta/joined`.
   */
  get isAmple(): boolean {
    return this.#capacity === 'ample';
  }

  /**
   * Corrects the start log after `count` claimed jobs have started. The claim logged an estimated
   * start time. If the jobs started later, the logged time is moved forward, because otherwise the
   * next window would allow too many starts. If fewer jobs started than were booked, the rest are
   * refunded.
   */
  async correct({ isPrepaid, logged }: Booking, count: number): Promise<void> {
    const rate = this.#rate;
    if (isPrepaid) this.#prepaid.use(count);
    if (!logged || !rate) return;
    const atMs = Math.max(logged[0], nowMs());
    if (atMs === logged[0] && count === logged[1]) return;
    await this.#log.update(rate, (starts) => ({
      starts: [...withoutEntry(starts, logged, rate), [atMs, count]],
      isRefund: count < logged[1],
    }));
  }

  /** Like `#readSlots`, and holds the worker back if no capacity is left. */
  async #countSlots(): Promise<number> {
    const { hold } = this.capacityWatch;
    hold.beginRead();
    const slots = await this.#readSlots();
    hold.endRead({ isUsedUp: slots <= 0 && this.isScarce });
    this.#isWithinLimit = slots >= 0;
    return slots;
  }

  /**
   * Reads how many more jobs may be active under a scarce limit. Also detects that the limit has
   * become ample.
   */
  async #readSlots(): Promise<number> {
    const jobStore = this.#jobStore;
    const { activeMax = Infinity } = this.#rules;
    // Staying scarce is always safe, so a possibly stale slot total is enough to skip this check.
    if (this.#rotation.slots <= activeMax) {
      const { key, revision } = await jobStore.read(joinedPath);
      const [active, workers] = await Promise.all([this.#countActive(), jobStore.workers()]);
      const slots = totalSlotsOf(workers);
      this.#joined = { key, revision };
      if (slots <= activeMax && active <= slots) this.#setCapacity('ample');
      if (!this.#mustAnnounceJoin) return activeMax - active;
    }
    if (this.#mustAnnounceJoin) {
      const { store, prefix, records } = jobStore;
      const write = store.atomic().set(prefix + joinedPath, records.toValue(''));
      await write.check(this.#presence).commit({ ...reserve, signal: this.#presence.signal });
      this.#mustAnnounceJoin = false;
    }
    return activeMax - (await this.#countActive());
  }

  /** Whether every active job counts against `activeMax`, as far as this worker knows. */
  get #isCountPlain(): boolean {
    return !this.#parked.mustRead && this.#rotation.orphans === 0;
  }

  async #countActive(): Promise<number> {
    if (this.#isCountPlain) return await this.#jobStore.activeCount();
    return await this.#parked.countRunning(() => readActiveOfLiveWorkers(this.#jobStore));
  }

  #setAlarm(atMs: number): void {
    this.#alarmAt = atMs;
    this.#alarm.wakeBy(atMs);
  }

  #setCapacity(capacity: 'unlimited' | 'ample' | 'scarce'): void {
    this.#capacity = capacity;
    this.#mustAnnounceJoin &&= capacity === 'scarce';
    this.capacityWatch.setLimit(capacity === 'scarce' ? this.#rules.activeMax : undefined);
  }
}

/**
 * Lists the paths of the active jobs of live workers. The jobs are read first, because a worker
 * writes its key before it claims any job.
 */
async function readActiveOfLiveWorkers(jobStore: JobStore): Promise<string[]> {
  const active = await jobStore.paths({ prefix: 'active/' });
  const living = new Set((await jobStore.workers()).map(({ name }) => name));
  return active.filter((path) => living.has(locationOf(path).section));
}
