/**
 * The leases of a thread, and its positions in the lines of locks. Each has a ticket: a number by
 * which the thread can end it, even if the answer to its opening was lost.
 *
 *     open ──> waiting ──> held ──> ended        the leader tells of each step, unasked
 *
 * Without a fault, nobody else ends a ticket while its thread lives. So every end is repeated
 * until it is answered.
 */

import { failureOf, outcomeSaidBy } from '../../api/write-outcome.js';
import { isRaftError, type Settled } from '../../base/errors.js';
import type { Clock, Timer } from '../../base/time/clock.js';
import type { ByteRange } from '../../protocol/bytes.js';
import { op } from '../../protocol/command.js';
import {
  type LeaseUpdate,
  type LocalLeaseState,
  localLeaseState,
  readLeaseUpdates,
} from '../../protocol/lease-update.js';
import { outcome } from '../../protocol/outcome.js';
import type { CommandAnswer } from '../batches/answers.js';
import type { ClientCore } from '../core.js';

/** After this time a request that must not be lost is made again. */
const againMs = 1_000;
/** News may be lost. So a thread asks after this time while it waits, and while it only holds. */
const askMs = { waiting: 1_000, holding: 5_000 } as const;

/** A position in the line of a lock. */
interface Position {
  /** 0 until a node has confirmed it. */
  token: number;
  state: LocalLeaseState;
  readonly onUpdate: (update: LeaseUpdate) => void;
}

export class LocalLeases {
  readonly #core: ClientCore;
  readonly #clock: Clock;
  readonly #positions = new Map<number, Position>();
  #last = 0;
  #held = 0;
  #timer: Timer | undefined;
  /** Whether the timer was set for a thread that waits, and so keeps it alive. */
  #isTimerForWaiting = false;
  #isAsking = false;
  /** Requests that have failed, and must not be lost. */
  readonly #repeats: (() => void)[] = [];
  #repeatTimer: Timer | undefined;

  constructor(core: ClientCore, clock: Clock) {
    this.#core = core;
    this.#clock = clock;
    core.requests.onLeaseUpdates = (body) => this.hear(body);
    core.requests.onLeaderChange = () => void this.#ask();
  }

  take(): number {
    this.#last += 1;
    return this.#last;
  }

  /** Passes on each step of a ticket for a lock, until its end or `forget`. */
  follow(localLeaseId: number, onUpdate: Position['onUpdate']): void {
    this.#positions.set(localLeaseId, { token: 0, state: localLeaseState.waiting, onUpdate });
  }

  forget(localLeaseId: number): void {
    if (this.#positions.get(localLeaseId)?.state === localLeaseState.held) this.#held -= 1;
    this.#positions.delete(localLeaseId);
    // Any other timer may run out by itself. So a row of short locks does not set one for each.
    if (this.#positions.size === 0 && this.#isTimerForWaiting) this.#plan();
  }

  /** Reads what a node says. It may come twice, late, or out of order. */
  hear(body: ByteRange): void {
    for (const update of readLeaseUpdates(body)) this.#note(update);
    if (this.#timer === undefined || this.#isTimerForWaiting !== this.#isWaiting) this.#plan();
  }

  /** The client has stopped. */
  stop(): void {
    this.#core.lapses.stop();
    for (const localLeaseId of [...this.#positions.keys()])
      this.#note({ localLeaseId, token: 0, state: localLeaseState.ended });
    this.#plan();
  }

  /** Ends a ticket. If this attempt fails, others follow by themselves. */
  async release(localLeaseId: number): Promise<Settled> {
    const { writes, owner } = this.#core;
    try {
      const answer = await writes.add<CommandAnswer>(writes.options, op.release, owner, undefined, [
        localLeaseId,
      ]);
      this.#repeat(2);
      return { done: true, revision: answer.revision };
    } catch (error) {
      this.#later(() => void this.release(localLeaseId).catch(() => undefined));
      // Whatever became of this attempt, a later one may end the ticket.
      throw failureOf(error, 'unknown', () => this.release(localLeaseId));
    }
  }

  /** Resolves when a write that has failed can no longer be done. True if it may have been done. */
  async settle(error: unknown): Promise<boolean> {
    if (outcomeSaidBy(error) !== 'unknown' || !isRaftError(error)) return false;
    while (!this.#core.isStopped) {
      try {
        const { done } = await error.settle();
        this.#repeat(2);
        return done;
      } catch (failure) {
        if (isRaftError(failure, 'RAFT_SESSION_EXPIRED')) return true;
        await new Promise<void>((resolve) => this.#later(resolve));
      }
    }
    return false;
  }

  /**
   * Failed requests are repeated one at a time, and each answer lets two more go. All at once, they
   * could keep a slow cluster so busy that none of them ever gets its answer in time.
   */
  #later(repeat?: () => void): void {
    if (repeat) this.#repeats.push(repeat);
    if (this.#repeats.length === 0 || this.#core.isStopped) return;
    const tryOne = (): void => {
      this.#repeatTimer = undefined;
      this.#repeat(1);
      this.#later();
    };
    this.#repeatTimer ??= this.#clock.setTimer(againMs, tryOne, { keepsAlive: false });
  }

  #repeat(count: number): void {
    if (!this.#core.isStopped) for (const repeat of this.#repeats.splice(0, count)) repeat();
  }

  get #isWaiting(): boolean {
    return this.#positions.size > this.#held;
  }

  #note(update: LeaseUpdate): void {
    const position = this.#positions.get(update.localLeaseId);
    if (position === undefined) return;
    position.token = update.token;
    if (update.state <= position.state) return;
    if (update.state === localLeaseState.ended) this.forget(update.localLeaseId);
    else this.#held += 1;
    position.state = update.state;
    position.onUpdate(update);
  }

  /** Sets the timer for the next question. Only a thread that waits stays alive for it. */
  #plan(): void {
    this.#timer?.[Symbol.dispose]();
    this.#timer = undefined;
    this.#isTimerForWaiting = this.#isWaiting;
    if (this.#positions.size === 0 || this.#core.isStopped) return;
    const keepsAlive = this.#isWaiting;
    const delayMs = keepsAlive ? askMs.waiting : askMs.holding;
    const ask = (): void => {
      this.#timer = undefined;
      void this.#ask();
    };
    this.#timer = this.#clock.setTimer(delayMs, ask, { keepsAlive, isPoll: true });
  }

  async #ask(): Promise<void> {
    if (this.#positions.size === 0 || this.#core.isStopped || this.#isAsking) return;
    this.#isAsking = true;
    try {
      const localLeases: number[] = [];
      let differs = true;
      for (const localLeaseId of this.#positions.keys()) {
        if (localLeases.push(localLeaseId) < this.#core.requests.bounds.askedTicketsMax) continue;
        differs = await this.#askAbout(localLeases.splice(0));
        if (!differs) break;
      }
      if (differs && localLeases.length > 0) await this.#askAbout(localLeases);
    } catch {
      // The next question follows.
    }
    this.#isAsking = false;
    this.#plan();
  }

  /** False if the node counts as many tickets as this thread does. Then no other has changed. */
  async #askAbout(localLeases: readonly number[]): Promise<boolean> {
    const { reads, owner } = this.#core;
    const options = { ...reads.ownOptions, consistency: 'stale' } as const;
    const numbers = [this.#positions.size, this.#held, ...localLeases];
    const answer = await reads.add<CommandAnswer>(options, op.tickets, owner, undefined, numbers);
    if (answer.outcome === outcome.ok) this.#compare(localLeases, answer);
    return answer.outcome === outcome.ok;
  }

  /** A ticket that a node lacks has ended, if that node has applied the revision of its token. */
  #compare(localLeases: readonly number[], { bytes, revision }: CommandAnswer): void {
    const known = new Set<number>();
    for (const update of readLeaseUpdates({ bytes, start: 0, end: bytes.length })) {
      known.add(update.localLeaseId);
      this.#note(update);
    }
    for (const localLeaseId of localLeases) {
      const token = this.#positions.get(localLeaseId)?.token ?? 0;
      const hasEnded = token !== 0 && token <= revision && !known.has(localLeaseId);
      if (hasEnded) this.#note({ localLeaseId, token, state: localLeaseState.ended });
    }
  }
}
