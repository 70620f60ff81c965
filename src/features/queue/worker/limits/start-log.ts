/**
 * The sliding-window log behind the job queue's rate limit.
 *
 * The key `starts`, which all workers of a queue share, holds a list of `[time, count]` entries for
 * recently started jobs. A job may start if the entries within the last `windowMs` add up to less
 * than `startsMax`. An entry can also lie slightly in the future, when a worker reserves starts in
 * advance (`prepaid.ts`).
 *
 * Updates are compare-and-swap writes. The list has a maximum length, above which close entries are
 * merged. A copy is kept outside the queue's prefix, so that `clear` does not reset the rate limit.
 */

import type { BalsaAtomic } from '../../../../for-features.ts';
import { nowMs } from '../../../shared/ambient.ts';
import { reserve } from '../../changes.ts';
import type { Check, JobStore } from '../../job-store.ts';
import { refundPath, startsCopyKeyOf } from '../../keys.ts';
import { type RulesEntry, rulesEntryOf } from '../../rules.ts';

/** A log entry: `count` jobs started, or may start, no later than `atMs`. */
export type StartEntry = readonly [atMs: number, count: number];

/** The log as it was read: its revision, and the entries within the window, oldest first. */
export interface StartLogSnapshot extends Check {
  readonly starts: readonly StartEntry[];
}

export interface Rate {
  readonly startsMax: number;
  readonly windowMs: number;
}

/** The furthest into the future that a worker dates an entry. */
export const aheadMs = 1_000;

/**
 * An entry that is further in the future than both this and the window comes from a wrong clock,
 * and is ignored.
 */
const skewMsMax = 60_000;

export class StartLog {
  readonly #jobStore: JobStore;
  /**
   * The cached rules (the queue's limits). `update` checks their revision, because nobody would
   * delete a copy that is written after the rate limit was removed.
   */
  #rules: RulesEntry | undefined;
  /**
   * Maps each timestamp that a wrong clock put too far in the future to the latest time that it can
   * represent.
   */
  #latest = new Map<number, number>();

  constructor(jobStore: JobStore) {
    this.#jobStore = jobStore;
  }

  async read(rate: Rate | undefined): Promise<StartLogSnapshot> {
    const { store, records, name } = this.#jobStore;
    const { value, ...check } = await this.#jobStore.read<StartEntry[]>('starts');
    const copy = rate && !value ? await store.get(startsCopyKeyOf(name)) : undefined;
    return { ...check, starts: this.#inWindow(copy ? records.fromValue(copy) : value, rate) };
  }

  /**
   * Adds a write to `write` that replaces the log, provided that the log is unchanged since it was
   * read.
   */
  set(
    write: BalsaAtomic,
    { key, revision }: Check,
    starts: readonly StartEntry[],
    { hasCopy }: { hasCopy: boolean },
  ): void {
    const { records, name } = this.#jobStore;
    const value = records.toValue(this.#merged(starts));
    write.check({ key, revision }).set(key, value);
    if (hasCopy) write.set(startsCopyKeyOf(name), value);
  }

  /**
   * Applies `change` to the log, retrying on conflicts. Writes nothing if `change` returns
   * `undefined`. A refund also writes `meta/refund`, which wakes the workers that are waiting for
   * the rate limit.
   */
  async update(
    rate: Rate,
    change: (
      starts: readonly StartEntry[],
    ) => { starts: StartEntry[]; isRefund: boolean } | undefined,
    known?: StartLogSnapshot,
  ): Promise<void> {
    const { store, records, prefix } = this.#jobStore;
    for (let reading = known ?? (await this.read(rate)); ;) {
      const { key } = reading;
      this.#rules ??= await rulesEntryOf(this.#jobStore);
      const { rules, ...check } = this.#rules;
      const next = change(reading.starts);
      if (next === undefined) return;
      const write = store.atomic();
      this.set(write, reading, next.starts, { hasCopy: rules.startsMax !== undefined });
      write.check(check);
      if (next.isRefund) write.set(prefix + refundPath, records.toValue(''));
      const { succeeded, entries: [entry, stored] = [] } = await write.commit(reserve);
      if (succeeded) return;
      if ((stored?.revision ?? 0) !== check.revision) {
        this.#rules = undefined;
        continue;
      }
      // If the key is gone, the queue was cleared.
      if (entry === undefined) return;
      const starts = this.#inWindow(records.fromValue(entry.value), rate);
      reading = { key, revision: entry.revision, starts };
    }
  }

  /** Returns the time at which enough starts will have left the window to allow one more. */
  nextStartAt(starts: readonly StartEntry[], { startsMax, windowMs }: Rate): number {
    let left = startsMax - sumOf(starts);
    const ends = starts.map(([time, n]): StartEntry => [this.#timeOf(time) + windowMs, n]);
    for (const [end, count] of ends.sort(byTime)) {
      left += count;
      if (left > 0) return end;
    }
    return 0;
  }

  /**
   * Sorts the entries, and merges neighbours until at most `startTimesMax` are left. A merged entry
   * gets the later time, which errs on the side of allowing fewer starts.
   */
  #merged(starts: readonly StartEntry[]): StartEntry[] {
    const next = starts.filter(([, count]) => count > 0).sort(byTime);
    while (next.length > this.#jobStore.limits.startTimesMax) {
      // Weighting the gap by the count keeps a large entry from being moved later again and again.
      const costs = next.slice(1).map(([time], at) => {
        const [before, count] = next[at] as StartEntry;
        return (time - before) * count;
      });
      const at = costs.indexOf(Math.min(...costs));
      const pair = next.slice(at, at + 2);
      next.splice(at, 2, [(pair[1] as StartEntry)[0], sumOf(pair)]);
    }
    return next;
  }

  /** Returns the entries that are still within the window, correcting for clocks that are ahead. */
  #inWindow(starts: readonly StartEntry[] = [], rate: Rate | undefined): StartEntry[] {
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

  #timeOf(logged: number): number {
    return this.#latest.get(logged) ?? logged;
  }
}

export function sumOf(starts: readonly StartEntry[]): number {
  return starts.reduce((sum, [, count]) => sum + count, 0);
}

/**
 * Subtracts an entry that a worker added earlier, unless it has left the window. A merge may have
 * moved its count to a later entry.
 */
export function withoutEntry(
  starts: readonly StartEntry[],
  [atMs, count]: StartEntry,
  rate: Rate,
): StartEntry[] {
  let left = atMs + rate.windowMs > nowMs() ? count : 0;
  return starts.map(([time, own]) => {
    const taken = time >= atMs ? Math.min(own, left) : 0;
    left -= taken;
    return [time, own - taken];
  });
}

/**
 * How much later than the actual start its timestamp may be: a 50th of the window, and at most 25
 * ms.
 */
export function slackMsOf({ windowMs }: Rate): number {
  return Math.min(25, Math.ceil(windowMs / 50));
}

function byTime([a]: StartEntry, [b]: StartEntry): number {
  return a - b;
}
