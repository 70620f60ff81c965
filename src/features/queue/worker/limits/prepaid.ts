/**
 * Starts that a busy worker notes in advance, so that its claims need no shared key.
 *
 * It notes a part of what the limit has left, with a time one second ahead. Every worker counts
 * that entry, also one of 0.5.0. When the starts are used or the second is over, the worker replaces
 * the entry with the starts that it has made.
 */

import { assert } from '../../../../raft/assert.js';
import { afterInBackground, type Cancel, nowMs } from '../../../shared/ambient.js';
import type { Turns } from '../turns.js';
import {
  aheadMs,
  type Rate,
  type Reading,
  type Start,
  type StartLog,
  slackMsOf,
  sumOf,
  withoutNoted,
} from './start-log.js';

/** Invariant: no window has more `used` starts than are `noted`. */
interface Grant {
  /** `ended`: it allows no more starts, and has to be settled. */
  state: 'open' | 'ended';
  rate: Rate;
  readonly noted: Start;
  /** Counts by time. */
  readonly used: Map<number, number>;
  readonly cancel: Cancel;
}

/** Fewer starts are not worth the two commits. */
const countMin = 4;

/** A worker asks for so many times what it has used, or wants. A crash loses those for one window. */
const growth = 4;

export class Prepaid {
  readonly #log: StartLog;
  readonly #turns: Turns;
  readonly #onEnd: () => void;
  #grant: Grant | undefined;

  constructor(log: StartLog, turns: Turns, onEnd: () => void) {
    this.#log = log;
    this.#turns = turns;
    this.#onEnd = onEnd;
  }

  get state(): Grant['state'] | 'none' {
    return this.#grant?.state ?? 'none';
  }

  get isBusy(): boolean {
    return sumOf([...(this.#grant?.used ?? [])]) >= countMin;
  }

  /** How many jobs may start now. In a short window, a start can be used again. */
  get left(): number {
    if (this.#grant?.state !== 'open') return 0;
    const {
      noted: [untilMs, count],
      used,
      rate,
    } = this.#grant;
    const atMs = nowMs();
    if (atMs + slackMsOf(rate) > untilMs) return 0;
    return count - sumOf([...used].filter(([time]) => time + rate.windowMs > atMs));
  }

  /** For jobs that have just begun, or may have. */
  use(count: number): void {
    assert(this.#grant !== undefined, 'a prepaid claim has a grant');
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

  /** How many starts a worker would note in advance. 0 if the limit is too close. */
  countFor(starts: readonly Start[], { startsMax }: Rate, demand: number): number {
    const part = Math.floor((startsMax - sumOf(starts)) / (this.#turns.count + 1));
    return part < countMin ? 0 : Math.min(part, growth * demand);
  }

  /** One commit settles the grant, and takes the next one, unless `wanted` is 0. */
  async renew(rate: Rate, wanted: number, known?: Reading): Promise<void> {
    // After an unknown outcome, a second refund would take the starts of others.
    const old = this.#drop();
    const used = [...(old?.used ?? [])];
    const demand = wanted && Math.max(wanted, sumOf(used));
    let noted: Start = [0, 0];
    const change = (before: readonly Start[]) => {
      const starts = old ? [...withoutNoted(before, old.noted, rate), ...used] : before;
      const recent = starts.filter(([time]) => time + rate.windowMs > nowMs());
      noted = [nowMs() + aheadMs, this.countFor(recent, rate, demand)];
      return old || noted[1] > 0 ? { starts: [...recent, noted], isRefund: !!old } : undefined;
    };
    await this.#log.update(rate, change, known);
    if (noted[1] === 0) return;
    const cancel = afterInBackground(aheadMs, () => {
      grant.state = 'ended';
      this.#onEnd();
    });
    const grant: Grant = { state: 'open', rate, noted, used: new Map(), cancel };
    this.#grant = grant;
  }

  #drop(): Grant | undefined {
    const grant = this.#grant;
    grant?.cancel();
    this.#grant = undefined;
    return grant;
  }
}
