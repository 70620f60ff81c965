/**
 * The fast path of the job queue's rate limit: a busy worker reserves job starts in advance, so
 * that it need not update the shared log of recent starts (`start-log.ts`) each time it takes jobs.
 * Such updates conflict with those of other workers.
 *
 * The worker adds one entry to the log for a part of the remaining quota, with a timestamp one
 * second in the future. This reservation is called a _grant_. All workers count the entry like real
 * starts. When the grant is used up or the second is over, the worker _settles_ the grant by
 * replacing the entry with the starts that were actually made.
 */

import { assert } from '../../../../for-features.ts';
import { type Cancel, nowMs, startBackgroundTimer } from '../../../shared/ambient.ts';
import type { Rotation } from '../rotation.ts';
import {
  aheadMs,
  type Rate,
  type StartEntry,
  type StartLog,
  type StartLogSnapshot,
  slackMsOf,
  sumOf,
  withoutEntry,
} from './start-log.ts';

/**
 * A reservation of starts. Invariant: no window contains more `used` starts than the count in
 * `logged`, the grant's entry in the log.
 */
interface Grant {
  /** An `ended` grant allows no more starts, and has to be settled. */
  state: 'open' | 'ended';
  rate: Rate;
  readonly logged: StartEntry;
  /** The number of starts made, by timestamp. */
  readonly used: Map<number, number>;
  readonly cancel: Cancel;
}

/** The smallest grant that is worth its two commits. */
const countMin = 4;

/**
 * A worker reserves this many times the starts that it last used or now wants. If it crashes, they
 * are lost for one window.
 */
const growth = 4;

export class PrepaidStarts {
  readonly #log: StartLog;
  readonly #rotation: Rotation;
  readonly #onEnd: () => void;
  #grant: Grant | undefined;

  constructor(log: StartLog, rotation: Rotation, onEnd: () => void) {
    this.#log = log;
    this.#rotation = rotation;
    this.#onEnd = onEnd;
  }

  get state(): Grant['state'] | 'none' {
    return this.#grant?.state ?? 'none';
  }

  /** Whether the current grant was used enough to be worth renewing. */
  get isBusy(): boolean {
    return sumOf([...(this.#grant?.used ?? [])]) >= countMin;
  }

  /**
   * How many jobs may start now. If the window is shorter than the grant, a start that has left the
   * window can be used again.
   */
  get left(): number {
    if (this.#grant?.state !== 'open') return 0;
    const {
      logged: [untilMs, count],
      used,
      rate,
    } = this.#grant;
    const atMs = nowMs();
    if (atMs + slackMsOf(rate) > untilMs) return 0;
    return count - sumOf([...used].filter(([time]) => time + rate.windowMs > atMs));
  }

  /** Charges the grant for `count` jobs that have just started, or may have. */
  use(count: number): void {
    assert(this.#grant !== undefined, 'A worker must reserve rate-limit quota before using it.');
    const { used, rate } = this.#grant;
    const atMs = Math.ceil(nowMs() / slackMsOf(rate)) * slackMsOf(rate);
    used.set(atMs, (used.get(atMs) ?? 0) + count);
  }

  setRate(rate: Rate | undefined): void {
    const grant = this.#grant;
    if (grant === undefined) return;
    if (rate === undefined) this.#drop();
    else if (rate.startsMax !== grant.rate.startsMax || rate.windowMs !== grant.rate.windowMs) {
      [grant.state, grant.rate] = ['ended', rate];
    }
  }

  /**
   * How many starts the worker would reserve, given the recent `starts`. The remaining quota is
   * divided by one more than the number of live workers (`rotation.count`). 0 if too little is
   * left.
   */
  countFor(starts: readonly StartEntry[], { startsMax }: Rate, demand: number): number {
    const part = Math.floor((startsMax - sumOf(starts)) / (this.#rotation.count + 1));
    return part < countMin ? 0 : Math.min(part, growth * demand);
  }

  /**
   * Settles the current grant and reserves the next one, in a single commit. Reserves nothing if
   * `wanted` is 0.
   */
  async renew(rate: Rate, wanted: number, known?: StartLogSnapshot): Promise<void> {
    // Drop the grant before the commit. If the outcome were unknown and it were refunded again,
    // that would remove the starts of other workers.
    const old = this.#drop();
    const used = [...(old?.used ?? [])];
    const demand = wanted && Math.max(wanted, sumOf(used));
    let logged: StartEntry = [0, 0];
    const change = (before: readonly StartEntry[]) => {
      const starts = old ? [...withoutEntry(before, old.logged, rate), ...used] : before;
      const recent = starts.filter(([time]) => time + rate.windowMs > nowMs());
      logged = [nowMs() + aheadMs, this.countFor(recent, rate, demand)];
      return old || logged[1] > 0 ? { starts: [...recent, logged], isRefund: !!old } : undefined;
    };
    await this.#log.update(rate, change, known);
    if (logged[1] === 0) return;
    const cancel = startBackgroundTimer(aheadMs, () => {
      grant.state = 'ended';
      this.#onEnd();
    });
    const grant: Grant = { state: 'open', rate, logged, used: new Map(), cancel };
    this.#grant = grant;
  }

  #drop(): Grant | undefined {
    const grant = this.#grant;
    grant?.cancel();
    this.#grant = undefined;
    return grant;
  }
}
