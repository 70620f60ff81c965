/**
 * The time of a node: how much has passed, and when the node needs a turn even if no frame comes.
 *
 * It is the same on a thread and in the simulator. So is the decision to quiesce: a node sleeps
 * without a deadline if its core wants none and nobody waits (`raft/quiescence.ts`).
 */

import type { ClientSilence } from '../../actor/silences.js';
import type { Space } from '../../actor/space.js';
import type { Member, MemberTable } from '../../base/memory/member-table.js';
import type { Clock } from '../../base/time/clock.js';
import type { RaftOptions } from '../../raft/index.js';
import type { Replica } from '../replica.js';

/** A healthy cluster answers within this time. */
const usualQuietMs = 20;

export interface TimekeeperOptions {
  readonly raft: Pick<RaftOptions, 'heartbeatTicks'>;
  readonly replica: Replica;
  readonly clock: Pick<Clock, 'nowMs'>;
  /** The unit of the core's timers, in ms. */
  readonly tickMs: number;
  /** When the ticks of the replica began. Default: now. */
  readonly sinceMs?: number;
  readonly space: Space;
  readonly self: Member;
  readonly members: MemberTable;
}

/** What a turn knew about time: see `Replica.tick`. */
export interface TurnTime {
  readonly ticks: number;
  /** `NodeClock.restMs` at its end. */
  readonly restMs: number;
  readonly isAwaited: boolean;
  /** Absent unless a fault concerns the leases of a client. */
  readonly silences?: readonly ClientSilence[] | undefined;
  /** The node wanted another turn at once. */
  readonly hasMore: boolean;
}

export class Timekeeper {
  readonly #options: TimekeeperOptions;
  readonly #ticks: TickCounter;

  constructor(options: TimekeeperOptions) {
    const { clock, tickMs, space, raft } = options;
    // A slow call must wake quiescent followers within one heartbeat interval.
    space.setQuietMs(Math.min(usualQuietMs, ((raft.heartbeatTicks ?? 1) - 1) * tickMs));
    this.#options = options;
    this.#ticks = new TickCounter(tickMs, options.sinceMs ?? clock.nowMs());
  }

  /**
   * Does a turn: the clock first, then the mail, then what is due. So a heartbeat in the mail
   * prevents a timeout in the same turn. `drain` must pass `readClock()` with each frame.
   */
  turn(drain: () => unknown): TurnTime {
    const { replica, clock, space, self, members } = this.#options;
    const nowMs = clock.nowMs();
    const ticks = this.#ticks.take(nowMs);
    replica.clock.restMs = this.#ticks.restMs(nowMs);
    const isAwaited = ticks > 0 && space.isAwaited(self.actor, members.actors);
    if (ticks > 0) replica.tick(ticks, { isAwaited });
    drain();
    const silences = space.silences.list(space);
    const { restMs } = replica.clock;
    const isWakingUp = isAwaited && replica.isQuiescent;
    const hasMore = replica.flush(silences);
    // After a slow start or a stall, the wake-up may be so old that the leader is asleep again. A
    // follower that woke up alone would get no heartbeat and start an election, so it wakes the others.
    if (isWakingUp) space.rouse();
    return { ticks, restMs, isAwaited, silences, hasMore };
  }

  /**
   * Sets the clock of the replica, and returns the ticks that have passed since this turn began. A
   * thread can stall at any point.
   */
  readClock(): number {
    const { replica, clock } = this.#options;
    const nowMs = clock.nowMs();
    replica.clock.restMs = this.#ticks.restMs(nowMs);
    return this.#ticks.passed(nowMs);
  }

  /** When so many ticks will have passed since the last turn. */
  msAt(ticks: number): number {
    return this.#ticks.dueMs(ticks);
  }

  /**
   * When the node needs its next turn, in ms of its clock. Infinity: it is quiescent. Call this
   * only when the node can be woken, because somebody may begin to wait at once.
   */
  dueMs(): number {
    const { replica, space, self, members } = this.#options;
    const { dueTicks } = replica;
    // Also a node that sleeps until a deadline of its own, such as a TTL, must be woken by a wait.
    const isAsleep = dueTicks > 1 && replica.isQuiescent;
    const isAwaited = isAsleep && !space.mayQuiesce(self.actor, members.actors);
    return this.#ticks.dueMs(isAwaited ? 1 : dueTicks);
  }
}

/** Counts whole ticks on a clock. The rest of a tick counts for the next one. */
export class TickCounter {
  readonly #tickMs: number;
  #tickedMs: number;

  constructor(tickMs: number, nowMs: number) {
    this.#tickMs = tickMs;
    this.#tickedMs = nowMs;
  }

  /** When this number of ticks will have passed. */
  dueMs(ticks: number): number {
    return this.#tickedMs + ticks * this.#tickMs;
  }

  /** Full ticks since the last `take` that returned any. */
  passed(nowMs: number): number {
    return Math.max(0, Math.floor((nowMs - this.#tickedMs) / this.#tickMs));
  }

  /** The time since the last of these. */
  restMs(nowMs: number): number {
    return Math.max(0, nowMs - this.dueMs(this.passed(nowMs)));
  }

  /** Returns `passed`, and starts to count again from there. */
  take(nowMs: number): number {
    const elapsedTicks = this.passed(nowMs);
    this.#tickedMs += elapsedTicks * this.#tickMs;
    return elapsedTicks;
  }
}
