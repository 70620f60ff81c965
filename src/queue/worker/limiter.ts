/**
 * How many jobs a worker may claim under the limits of its queue.
 *
 * Each such claim checks and writes the key `starts`. So the claims of all workers come one after
 * the other, and each has counted those before it. The key also has the times of the latest starts.
 */
import type { BalsaAtomic } from '../../api/balsa-store.js';
import { isRaftError } from '../../errors.js';
import { nowMs } from '../../feature/ambient.js';
import { reserve } from '../changes.js';
import type { Check, Ledger } from '../ledger.js';
import { presentRevision } from '../observed.js';
import type { Rules } from '../rules.js';
import { type Scope, Task } from './task.js';

/** So many jobs have started up to this time. The oldest come first. */
type Starts = readonly (readonly [atMs: number, count: number])[];

/** What was read for one claim. */
export interface Allowance extends Check {
  /** How many jobs may start, and wait. */
  readonly starts: number;
  /** How many more may be active. It may be negative after the limit was lowered. */
  readonly slots: number;
  readonly log: Starts;
}

/** A start is noted this much later than its claim is sent, and at most a 50th of the window. */
const slackMsMax = 25;

/** A start that is noted further ahead comes from a wrong clock. */
const skewMsMax = 60_000;

export class Limiter {
  readonly #ledger: Ledger;
  readonly #scope: Scope;
  readonly #wake: () => void;
  readonly #alarm: Task;
  readonly #watcher: Task;
  #rules: Rules = {};
  #watching: AbortController | undefined;

  /** `wake` is called when a limit may allow more. */
  constructor(ledger: Ledger, scope: Scope, wake: () => void) {
    this.#ledger = ledger;
    this.#scope = scope;
    this.#wake = wake;
    this.#alarm = new Task(scope, async () => wake());
    this.#watcher = new Task(scope, () => this.#watch());
    scope.signal.addEventListener('abort', () => this.#watching?.abort());
  }

  get hasLimits(): boolean {
    return (this.#rules.activeMax ?? this.#rules.startsMax) !== undefined;
  }

  setRules(rules: Rules): void {
    this.#rules = rules;
    if (rules.activeMax === undefined) this.#watching?.abort();
    else if (!this.#watching || this.#watching.signal.aborted) this.#watcher.wake();
  }

  /** The key is read first: a claim that the other reads miss has changed it. */
  async allowance(wanted: number): Promise<Allowance> {
    const { activeMax, startsMax = Infinity } = this.#rules;
    const { value, ...check } = await this.#ledger.read<Starts>('starts');
    const log = this.#inWindow(value);
    const left = startsMax - sumOf(log);
    if (left <= 0) {
      this.#alarm.wakeAt(this.#nextStartAt(log, left));
      return { ...check, log, starts: 0, slots: 0 };
    }
    const [waiting, active] = await Promise.all([
      this.#ledger.paths({ prefix: 'waiting/', limit: Math.min(wanted, left) }),
      activeMax === undefined ? 0 : this.#ledger.activeCount(),
    ]);
    return { ...check, log, starts: waiting.length, slots: (activeMax ?? Infinity) - active };
  }

  /** Adds the starts of a claim to its commit. Returns the time that is noted for them. */
  note(write: BalsaAtomic, { key, revision, log }: Allowance, count: number): number {
    const { windowMs } = this.#rules;
    const atMs = nowMs() + Math.min(slackMsMax, Math.ceil((windowMs ?? 0) / 50));
    const next = windowMs === undefined ? [] : withStarts(this.#ledger, log, [atMs, count]);
    write.check({ key, revision }).set(key, this.#ledger.records.toValue(next));
    return atMs;
  }

  /**
   * For a claim whose jobs have begun. If it has taken longer than the slack, their time is
   * corrected, or the next window would have too many. So is their number, if it has got fewer.
   */
  async correct(noted: { atMs: number; count: number }, count: number): Promise<void> {
    const { store, records } = this.#ledger;
    const atMs = Math.max(noted.atMs, nowMs());
    if (this.#rules.windowMs === undefined || (atMs === noted.atMs && count === noted.count))
      return;
    for (let isDone = false; !isDone; ) {
      const { value = [], ...check } = await this.#ledger.read<Starts>('starts');
      const own = value.findIndex(([time]) => time >= noted.atMs);
      const others = value.map(
        ([time, n], at) => [time, at === own ? n - noted.count : n] as const,
      );
      const next = records.toValue(withStarts(this.#ledger, others, [atMs, count]));
      const write = store.atomic().check(check).set(check.key, next);
      isDone = (await write.commit(reserve)).succeeded;
    }
  }

  #inWindow(log: Starts = []): Starts {
    const { windowMs = 0 } = this.#rules;
    const atMs = nowMs();
    return log.filter(([time]) => time + windowMs > atMs && time <= atMs + skewMsMax);
  }

  /** When so many starts have left the window that one more is allowed. */
  #nextStartAt(log: Starts, left: number): number {
    const [time = 0] = log.find((_, at) => left + sumOf(log.slice(0, at + 1)) > 0) ?? [];
    return time + (this.#rules.windowMs ?? 0);
  }

  /** Under `activeMax`, the end of any job makes room. Each one changes a counter. */
  async #watch(): Promise<void> {
    if (this.#rules.activeMax === undefined || this.#scope.signal.aborted) return;
    const { store, prefix } = this.#ledger;
    this.#watching = new AbortController();
    const { signal } = this.#watching;
    try {
      const since = await presentRevision(this.#ledger, signal);
      this.#wake();
      const departures = { prefix: `${prefix}meta/`, lt: `${prefix}meta/entered/` };
      for await (const _ of store.watch(departures, { since, signal })) this.#wake();
    } catch (error) {
      if (isRaftError(error, 'RAFT_COMPACTED')) this.#watcher.wake();
      else if (!signal.aborted) throw error;
    }
  }
}

function sumOf(log: Starts): number {
  return log.reduce((sum, [, count]) => sum + count, 0);
}

/** A merged entry has the later time, so it errs on the side of fewer starts. */
function withStarts({ limits }: Ledger, log: Starts, added: Starts[number]): Starts {
  const next = [...log, added].filter(([, n]) => n > 0).sort(([a], [b]) => a - b);
  if (next.length <= limits.startTimesMax) return next;
  // Its weight keeps a large entry from being moved on again and again.
  const costs = next.slice(1).map(([time], at) => {
    const [before, n] = next[at] as Starts[number];
    return (time - before) * n;
  });
  const at = costs.indexOf(Math.min(...costs));
  const pair = next.slice(at, at + 2);
  next.splice(at, 2, [(pair[1] as Starts[number])[0], sumOf(pair)]);
  return next;
}
