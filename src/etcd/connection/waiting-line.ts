/**
 * The order in which independent calls of the etcd-backed store get a free slot: FIFO, but LIFO
 * under sustained overload. FIFO order would then start every call just before its deadline, all of
 * them would fail, and the backlog could outlast its cause.
 */
import { type Link, LinkedList } from '../../base/memory/linked-list.ts';
import type { Clock } from '../../base/time/clock.ts';

/** The time that a call should have left when it starts, unless its whole timeout is short. */
const neededMs = 1_000;

export interface Waiting extends Link {
  /** From this time on, the call is short of time (`lateMsOf`). */
  readonly lateMs: number;
}

/** Returns the time from which a call that starts to wait at `nowMs` is short of time. */
export function lateMsOf(nowMs: number, leftMs: number): number {
  return nowMs + leftMs - Math.min(neededMs, leftMs / 2);
}

export class WaitingLine<Item extends Waiting> {
  readonly #clock: Clock;
  readonly #items = new LinkedList<Item>();
  #newestFirstUntilMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#items.isEmpty;
  }

  push(item: Item): void {
    this.#items.push(item);
  }

  /** Removes and returns the oldest call, or the newest if the oldest is short of time. */
  take(): Item | undefined {
    const { first, last } = this.#items;
    if (first === undefined) return undefined;
    const nowMs = this.#clock.nowMs();
    const next = nowMs < first.lateMs && nowMs >= this.#newestFirstUntilMs ? first : last;
    next?.unlink();
    return next;
  }

  /** Removes a call that has timed out or was aborted while it waited. */
  giveUp(item: Item): void {
    if (item === this.#items.first) this.preferNewest();
    item.unlink();
  }

  /**
   * Switches to LIFO for a while, because the wait has cost a call its deadline. The deadline of a
   * signal is unknown, so nothing else shows that the calls behind it are short of time.
   */
  preferNewest(): void {
    this.#newestFirstUntilMs = this.#clock.nowMs() + neededMs;
  }
}
