/**
 * Per-client bookkeeping for leases and locks. `LocalLeases` assigns _local lease ids_, releases
 * leases and locks reliably, and follows the client's position in the wait queue of each lock. The
 * client chooses the id itself, so it can release a lease even if the response to acquiring it was
 * lost.
 *
 * A lock request goes through these states:
 *
 *     open ──> waiting ──> held ──> ended
 *
 * The leader pushes a notification at each step. Notifications can be lost, so the client also
 * polls.
 *
 * Unless a fault intervenes, the nodes never release a lease on their own while its thread is
 * alive. Every release is therefore retried until it gets a response.
 */

import { failureOf, outcomeClaimedBy } from '../../api/write-outcome.ts';
import { isRaftError, type Settled } from '../../base/errors.ts';
import type { Clock, Timer } from '../../base/time/clock.ts';
import type { ByteRange } from '../../protocol/bytes.ts';
import { op } from '../../protocol/command.ts';
import {
  type LeaseUpdate,
  type LocalLeaseState,
  localLeaseState,
  readLeaseUpdates,
} from '../../protocol/lease-update.ts';
import { outcome } from '../../protocol/outcome.ts';
import type { DecodedResponse } from '../batches/responses.ts';
import type { ClientCore } from '../core.ts';

/** The interval at which failed releases and settlement requests are retried. */
const retryMs = 1_000;
/**
 * The polling intervals that make up for lost notifications: one while the client is waiting for
 * any lock, and one while it only holds locks.
 */
const pollMs = { waiting: 1_000, holding: 5_000 } as const;

/** The client's entry in the wait queue of a lock. The first entry in a queue holds the lock. */
interface Position {
  /**
   * The fencing token, which is the revision at which the entry joined the queue. 0 until a node
   * has confirmed it.
   */
  token: number;
  state: LocalLeaseState;
  readonly onUpdate: (update: LeaseUpdate) => void;
}

export class LocalLeases {
  readonly #core: ClientCore;
  readonly #clock: Clock;
  /**
   * The lock requests that are waiting or held, by local lease id. `#held` counts the held ones.
   */
  readonly #positions = new Map<number, Position>();
  #last = 0;
  #held = 0;
  #timer: Timer | undefined;
  /**
   * Whether the poll timer was set while waiting for a lock, and therefore keeps the thread alive.
   */
  #isTimerForWaiting = false;
  #isPolling = false;
  /** Failed requests that are queued for a retry. */
  readonly #retries: (() => void)[] = [];
  #retryTimer: Timer | undefined;

  constructor(core: ClientCore, clock: Clock) {
    this.#core = core;
    this.#clock = clock;
    core.requests.onLeaseUpdates = (body) => this.handleUpdates(body);
    core.requests.onLeaderChange = () => void this.#poll();
  }

  /** Returns a new local lease id. */
  nextId(): number {
    this.#last += 1;
    return this.#last;
  }

  /**
   * Calls `onUpdate` at each state change of a lock request, until the request ends or `forget` is
   * called.
   */
  follow(localLeaseId: number, onUpdate: Position['onUpdate']): void {
    this.#positions.set(localLeaseId, { token: 0, state: localLeaseState.waiting, onUpdate });
  }

  forget(localLeaseId: number): void {
    if (this.#positions.get(localLeaseId)?.state === localLeaseState.held) this.#held -= 1;
    this.#positions.delete(localLeaseId);
    // Only a timer that keeps the thread alive must be cancelled. Any other is left to expire, so
    // that a series of short locks does not set a timer for each.
    if (this.#positions.size === 0 && this.#isTimerForWaiting) this.#schedulePoll();
  }

  /** Applies lock state updates from a node. They may be duplicated, late or out of order. */
  handleUpdates(body: ByteRange): void {
    for (const update of readLeaseUpdates(body)) this.#applyUpdate(update);
    if (this.#timer === undefined || this.#isTimerForWaiting !== this.#isWaiting)
      this.#schedulePoll();
  }

  /** Ends all lock requests locally. Called when the client stops. */
  stop(): void {
    this.#core.lapses.stop();
    for (const localLeaseId of [...this.#positions.keys()])
      this.#applyUpdate({ localLeaseId, token: 0, state: localLeaseState.ended });
    this.#schedulePoll();
  }

  /**
   * Releases a lease or lock on the nodes. If this attempt fails, it is retried automatically in
   * the background.
   */
  async release(localLeaseId: number): Promise<Settled> {
    const { writes, owner } = this.#core;
    try {
      const response = await writes.add<DecodedResponse>(
        writes.options,
        op.release,
        owner,
        undefined,
        [localLeaseId],
      );
      this.#runRetries(2);
      return { done: true, revision: response.revision };
    } catch (error) {
      this.#scheduleRetry(() => void this.release(localLeaseId).catch(() => undefined));
      // The outcome is `unknown` whatever happened to this attempt, because a later retry may
      // succeed.
      throw failureOf(error, 'unknown', () => this.release(localLeaseId));
    }
  }

  /**
   * Given the error of a failed write, waits until that write can no longer take effect. Resolves
   * to true if it was, or may have been, applied.
   */
  async settle(error: unknown): Promise<boolean> {
    if (outcomeClaimedBy(error) !== 'unknown' || !isRaftError(error)) return false;
    while (!this.#core.isStopped) {
      try {
        const { done } = await error.settle();
        this.#runRetries(2);
        return done;
      } catch (failure) {
        if (isRaftError(failure, 'RAFT_SESSION_EXPIRED')) return true;
        await new Promise<void>((resolve) => this.#scheduleRetry(resolve));
      }
    }
    return false;
  }

  /**
   * Queues a failed request for a retry. The timer retries one request at a time, and each success
   * starts two more. Retrying all of them concurrently could keep a slow cluster so busy that none
   * gets its response in time.
   */
  #scheduleRetry(retry?: () => void): void {
    if (retry) this.#retries.push(retry);
    if (this.#retries.length === 0 || this.#core.isStopped) return;
    const tryOne = (): void => {
      this.#retryTimer = undefined;
      this.#runRetries(1);
      this.#scheduleRetry();
    };
    this.#retryTimer ??= this.#clock.setTimer(retryMs, tryOne, { keepsAlive: false });
  }

  #runRetries(count: number): void {
    if (!this.#core.isStopped) for (const retry of this.#retries.splice(0, count)) retry();
  }

  get #isWaiting(): boolean {
    return this.#positions.size > this.#held;
  }

  #applyUpdate(update: LeaseUpdate): void {
    const position = this.#positions.get(update.localLeaseId);
    if (position === undefined) return;
    position.token = update.token;
    // States are numbered in the order in which they occur, so this skips old and duplicate
    // updates.
    if (update.state <= position.state) return;
    if (update.state === localLeaseState.ended) this.forget(update.localLeaseId);
    else this.#held += 1;
    position.state = update.state;
    position.onUpdate(update);
  }

  /**
   * Schedules the next poll. The timer keeps the thread alive only while the client is waiting for
   * a lock.
   */
  #schedulePoll(): void {
    this.#timer?.[Symbol.dispose]();
    this.#timer = undefined;
    this.#isTimerForWaiting = this.#isWaiting;
    if (this.#positions.size === 0 || this.#core.isStopped) return;
    const keepsAlive = this.#isWaiting;
    const delayMs = keepsAlive ? pollMs.waiting : pollMs.holding;
    const poll = (): void => {
      this.#timer = undefined;
      void this.#poll();
    };
    this.#timer = this.#clock.setTimer(delayMs, poll, { keepsAlive, isPoll: true });
  }

  /** Polls a node for the state of all lock requests, in chunks of `askedTicketsMax`. */
  async #poll(): Promise<void> {
    if (this.#positions.size === 0 || this.#core.isStopped || this.#isPolling) return;
    this.#isPolling = true;
    try {
      const localLeaseIds: number[] = [];
      let differs = true;
      for (const localLeaseId of this.#positions.keys()) {
        if (localLeaseIds.push(localLeaseId) < this.#core.requests.bounds.askedTicketsMax) continue;
        differs = await this.#queryStates(localLeaseIds.splice(0));
        if (!differs) break;
      }
      if (differs && localLeaseIds.length > 0) await this.#queryStates(localLeaseIds);
    } catch {
      // The next poll tries again.
    }
    this.#isPolling = false;
    this.#schedulePoll();
  }

  /**
   * Queries a node for the state of these lock requests. Returns false if the node counts as many
   * requests and held locks as this client does, in which case no other request has changed either.
   */
  async #queryStates(localLeaseIds: readonly number[]): Promise<boolean> {
    const { reads, owner } = this.#core;
    const options = { ...reads.internalOptions, consistency: 'stale' } as const;
    const numbers = [this.#positions.size, this.#held, ...localLeaseIds];
    const response = await reads.add<DecodedResponse>(
      options,
      op.tickets,
      owner,
      undefined,
      numbers,
    );
    if (response.outcome === outcome.ok) this.#compare(localLeaseIds, response);
    return response.outcome === outcome.ok;
  }

  /**
   * Applies the response to a poll. A request that the node does not list has ended, provided that
   * the node has applied the revision that created it (its token).
   */
  #compare(localLeaseIds: readonly number[], { bytes, revision }: DecodedResponse): void {
    const known = new Set<number>();
    for (const update of readLeaseUpdates({ bytes, start: 0, end: bytes.length })) {
      known.add(update.localLeaseId);
      this.#applyUpdate(update);
    }
    for (const localLeaseId of localLeaseIds) {
      const token = this.#positions.get(localLeaseId)?.token ?? 0;
      const hasEnded = token !== 0 && token <= revision && !known.has(localLeaseId);
      if (hasEnded) this.#applyUpdate({ localLeaseId, token, state: localLeaseState.ended });
    }
  }
}
