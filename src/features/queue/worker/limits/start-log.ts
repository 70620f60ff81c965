/** The key `starts`: when the latest jobs of a queue with a rate limit have started. */

import type { BalsaAtomic } from '../../../../api/balsa-store.js';
import { nowMs } from '../../../shared/ambient.js';
import { reserve } from '../../changes.js';
import type { Check, JobStore } from '../../job-store.js';
import { refundPath, startsCopyOf } from '../../keys.js';
import { type RulesEntry, rulesEntryOf } from '../../rules.js';

/** So many jobs have started up to this time, or may do so. */
export type Start = readonly [atMs: number, count: number];

/** The starts within the window, the oldest first. */
export interface Reading extends Check {
  readonly starts: readonly Start[];
}

export interface Rate {
  readonly startsMax: number;
  readonly windowMs: number;
}

/** A worker notes a start at most so far ahead. */
export const aheadMs = 1_000;

/** A start that lies further ahead than this, and than the window, comes from a wrong clock. */
const skewMsMax = 60_000;

export class StartLog {
  readonly #jobStore: JobStore;
  /** `update` checks them, because nobody deletes a copy that is written after its limit is gone. */
  #rules: RulesEntry | undefined;
  /** For noted times that a clock has put too far ahead: the latest time that they can stand for. */
  #latest = new Map<number, number>();

  constructor(jobStore: JobStore) {
    this.#jobStore = jobStore;
  }

  async read(rate: Rate | undefined): Promise<Reading> {
    const { store, records, name } = this.#jobStore;
    const { value, ...check } = await this.#jobStore.read<Start[]>('starts');
    const copy = rate && !value ? await store.get(startsCopyOf(name)) : undefined;
    return { ...check, starts: this.#inWindow(copy ? records.fromValue(copy) : value, rate) };
  }

  /** Lets a commit replace the starts that were read. */
  set(
    write: BalsaAtomic,
    { key, revision }: Check,
    starts: readonly Start[],
    { hasCopy }: { hasCopy: boolean },
  ): void {
    const { records, name } = this.#jobStore;
    const value = records.toValue(this.#merged(starts));
    write.check({ key, revision }).set(key, value);
    if (hasCopy) write.set(startsCopyOf(name), value);
  }

  /**
   * Writes what `change` makes of the starts, unless that is `undefined`. If they become fewer, the
   * workers that wait for the limit have to look again.
   */
  async update(
    rate: Rate,
    change: (starts: readonly Start[]) => { starts: Start[]; isRefund: boolean } | undefined,
    known?: Reading,
  ): Promise<void> {
    const { store, records, prefix } = this.#jobStore;
    for (let reading = known ?? (await this.read(rate)); ; ) {
      const { key } = reading;
      this.#rules ??= await rulesEntryOf(this.#jobStore);
      const { rules, ...check } = this.#rules;
      const next = change(reading.starts);
      if (next === undefined) return;
      const write = store.atomic<BalsaAtomic>();
      this.set(write, reading, next.starts, { hasCopy: rules.startsMax !== undefined });
      write.check(check);
      if (next.isRefund) write.set(prefix + refundPath, records.toValue(''));
      const { succeeded, entries: [entry, stored] = [] } = await write.commit(reserve);
      if (succeeded) return;
      if ((stored?.revision ?? 0) !== check.revision) {
        this.#rules = undefined;
        continue;
      }
      // Without the key, the queue was cleared.
      if (entry === undefined) return;
      const starts = this.#inWindow(records.fromValue(entry.value), rate);
      reading = { key, revision: entry.revision, starts };
    }
  }

  /** When so many starts have left the window that one more is allowed. */
  nextStartAt(starts: readonly Start[], { startsMax, windowMs }: Rate): number {
    let left = startsMax - sumOf(starts);
    const ends = starts.map(([time, n]): Start => [this.#timeOf(time) + windowMs, n]);
    for (const [end, count] of ends.sort(byTime)) {
      left += count;
      if (left > 0) return end;
    }
    return 0;
  }

  /** A merged entry has the later time, so it errs on the side of fewer starts. */
  #merged(starts: readonly Start[]): Start[] {
    const next = starts.filter(([, count]) => count > 0).sort(byTime);
    while (next.length > this.#jobStore.limits.startTimesMax) {
      // Its weight keeps a large entry from being moved on again and again.
      const costs = next.slice(1).map(([time], at) => {
        const [before, count] = next[at] as Start;
        return (time - before) * count;
      });
      const at = costs.indexOf(Math.min(...costs));
      const pair = next.slice(at, at + 2);
      next.splice(at, 2, [(pair[1] as Start)[0], sumOf(pair)]);
    }
    return next;
  }

  #inWindow(starts: readonly Start[] = [], rate: Rate | undefined): Start[] {
    if (rate === undefined) return [];
    const { windowMs } = rate;
    const atMs = nowMs();
    const latest = new Map<number, number>();
    for (const [time] of starts) {
      const bound = Math.min(this.#timeOf(time), atMs + aheadMs);
      if (bound < time) latest.set(time, bound);
    }
    this.#latest = latest;
    const lastMs = atMs + Math.max(skewMsMax, windowMs);
    return starts.filter(([time]) => this.#timeOf(time) + windowMs > atMs && time <= lastMs);
  }

  #timeOf(noted: number): number {
    return this.#latest.get(noted) ?? noted;
  }
}

export function sumOf(starts: readonly Start[]): number {
  return starts.reduce((sum, [, count]) => sum + count, 0);
}

/** Takes back what a worker has noted, unless that has left the window. A merge may have moved it on. */
export function withoutNoted(starts: readonly Start[], [atMs, count]: Start, rate: Rate): Start[] {
  let left = atMs + rate.windowMs > nowMs() ? count : 0;
  return starts.map(([time, own]) => {
    const taken = time >= atMs ? Math.min(own, left) : 0;
    left -= taken;
    return [time, own - taken];
  });
}

/** A start may be noted this much late: at most a 50th of the window. */
export function slackMsOf({ windowMs }: Rate): number {
  return Math.min(25, Math.ceil(windowMs / 50));
}

function byTime([a]: Start, [b]: Start): number {
  return a - b;
}
