/**
 * Drives a node's `Replica`, which has no timers of its own, from a clock. `Timekeeper` converts
 * elapsed time into Raft ticks, runs each loop iteration, and computes when the node must wake up
 * even if no frame arrives. Real threads and the simulator both use this class.
 *
 * `Timekeeper` also decides when the node may be quiescent, which means sleeping without a timer.
 * That requires that the Raft core has no timer running, and that no client is waiting for the
 * cluster (`raft/quiescence.ts`). Waiting clients announce themselves in `Space`, the memory that
 * all nodes and clients share.
 */

import type { Space } from '../../actor/space.ts';
import type { Member, MemberTable } from '../../base/memory/member-table.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { RaftOptions } from '../../raft/index.ts';
import type { FlushOptions, Replica } from '../replica.ts';
import { TickCounter } from './tick-counter.ts';

/**
 * A healthy cluster responds within this time. A call that takes longer wakes the quiescent nodes.
 */
const usualQuietMs = 20;

export interface TimekeeperOptions {
  readonly raft: Pick<RaftOptions, 'heartbeatTicks'>;
  readonly replica: Replica;
  readonly clock: Pick<Clock, 'nowMs'>;
  /** The length of a tick, the unit of the Raft core's timers, in ms. */
  readonly tickMs: number;
  /** The time from which the replica's ticks are counted. Default: now. */
  readonly sinceMs?: number;
  readonly space: Space;
  readonly self: Member;
  readonly members: MemberTable;
}

/**
 * The timing inputs and the result of one loop iteration, as input logs record them for playback.
 * See `Replica.tick`.
 */
export interface TurnTime extends FlushOptions {
  readonly ticks: number;
  /** The value of `NodeClock.restMs` at the end of the iteration. */
  readonly restMs: number;
  /**
   * Whether the node had to stay active, because a client was waiting or a node was down or paused.
   */
  readonly isAwaited: boolean;
  /** Whether the node needs another iteration immediately. */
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
   * Runs one loop iteration: advances the time, calls `drain` to read the mailbox, and then flushes
   * the replica, which runs its timers. In this order, a heartbeat in the mailbox prevents an
   * election timeout in the same iteration. `drain` must pass `readClock()` to the replica with
   * each frame.
   */
  turn(drain: () => unknown): TurnTime {
    const { replica, clock, space, self, members } = this.#options;
    const nowMs = clock.nowMs();
    const ticks = this.#ticks.take(nowMs);
    replica.clock.restMs = this.#ticks.restMs;
    const isAwaited = ticks > 0 && space.isAwaited(self.actor, members.actors);
    if (ticks > 0) replica.tick(ticks, { isAwaited });
    drain();
    const silences = space.silences.list(space);
    const { restMs } = replica.clock;
    const isWakingUp = isAwaited && replica.isQuiescent;
    const holdsWrites = replica.writeHold?.decide(nowMs) ?? false;
    const hasMore = replica.flush({ silences, holdsWrites });
    replica.writeHold?.endTurn();
    // After a slow start or a stall, the wake-up may be so old that the leader is asleep again. A
    // follower that woke up alone would get no heartbeat and start an election, so it wakes the
    // others.
    if (isWakingUp) space.rouse();
    return { ticks, restMs, isAwaited, silences, holdsWrites, hasMore };
  }

  /**
   * Updates the replica's clock, and returns the ticks that have elapsed since this iteration
   * began. This is needed for each frame, because a thread can stall at any point.
   */
  readClock(): number {
    const { replica, clock } = this.#options;
    const ticks = this.#ticks.read(clock.nowMs());
    replica.clock.restMs = this.#ticks.restMs;
    return ticks;
  }

  /**
   * Returns the time at which `ticks` more ticks will have elapsed, counting from the last
   * iteration.
   */
  msAt(ticks: number): number {
    return this.#ticks.dueMs(ticks);
  }

  /**
   * Returns the time at which the node needs its next iteration, or `Infinity` if it can sleep
   * indefinitely. Call this only when the node is ready to be woken, because a client may start
   * waiting immediately.
   */
  dueMs(): number {
    const { replica, space, self, members } = this.#options;
    const { dueTicks } = replica;
    // A waiting client must also wake a quiescent node that has its own timer, such as for a TTL.
    const isAsleep = dueTicks > 1 && replica.isQuiescent;
    const isAwaited = isAsleep && !space.mayQuiesce(self.actor, members.actors);
    const tickMs = this.#ticks.dueMs(isAwaited ? 1 : dueTicks);
    return Math.min(tickMs, replica.writeHold?.dueMs ?? tickMs);
  }
}
