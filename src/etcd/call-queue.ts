/**
 * The etcd store's queue for ordering and throttling its calls. etcd may apply concurrent requests
 * in any order, so a call waits until earlier calls that write the same keys have finished. With
 * `retry` or a memory budget (`api/call-budget.ts`), it also waits while too many calls are running.
 * The call's timeout keeps running while it waits.
 *
 * Each call is a `Turn`, a node in a dependency graph. A turn follows the latest earlier turn for
 * each of its keys, and any earlier turn whose range it overlaps. It starts when all of those have
 * been released and a concurrency slot is free (`connection/waiting-line.ts`).
 *
 * After an outage or an overload, the oldest call that waits for a key is always about to time out.
 * If each call started in that state, it would fail in flight and use up the time of the next, and
 * the key would never recover. When a running call times out, the calls behind it that are short of
 * time therefore give up their turns, except the last. They are never sent, and time out as usual.
 *
 * The deadline of a signal is unknown, so no call can be skipped because of it. Instead, a write in a
 * backlog may finish after its abort, which costs the next write less time than cancelling it.
 */

import { type CheckedCall, remainderOf } from '../api/call-options.ts';
import { type OutstandingBytes, overloaded } from '../api/client-limits.ts';
import type { KeySpan } from '../api/operation.ts';
import type { AtomicResult } from '../api/store.ts';
import { failureOf, settledBy } from '../api/write-outcome.ts';
import { isRaftError, RaftError } from '../base/errors.ts';
import { Link } from '../base/memory/linked-list.ts';
import { CallDeadline, untilAborted } from '../base/time/call-deadline.ts';
import type { Clock } from '../base/time/clock.ts';
import { bufferOf } from '../protocol/bytes.ts';
import { lateMsOf, WaitingLine } from './connection/waiting-line.ts';
import type { EtcdLimits } from './limits.ts';

export interface CallQueueParts {
  readonly clock: Clock;
  readonly outstanding: OutstandingBytes;
  /**
   * The store's `retry` option. With it, or with a memory budget, the number of running calls is
   * limited, so a burst waits in this queue. Default false.
   */
  readonly retry?: boolean | undefined;
  readonly limits: Pick<EtcdLimits, 'runningMax'>;
}

export interface QueuedCall<Call> {
  readonly call: Call;
  /** The keys that the call writes. */
  readonly keys?: readonly Uint8Array[];
  readonly range?: KeySpan | undefined;
  /** The call's encoded size, which counts as outstanding while the call waits. */
  readonly bytes?: number;
  /** Aborted when the call's store is closed. */
  readonly closing: AbortSignal;
}

/**
 * The work of a call. It receives the call's options with the remaining timeout, and the result of
 * the task that it waited for, if any.
 */
export type Task<Call, T> = (call: Call, previous?: unknown) => Promise<T>;

/**
 * One call's position in the queue. Keys are latin1 strings, with one character per byte, so that
 * they compare in the same order as the bytes.
 */
class Turn extends Link {
  readonly keys: readonly string[];
  readonly range: { readonly start: string; readonly end: string } | undefined;
  /** The number of earlier turns that this one is still waiting for. */
  ahead = 0;
  followers: Turn[] | undefined;
  /**
   * Starts the waiting call. Cleared if the call times out or is aborted, but the turn stays in the
   * graph so that its neighbors keep their order.
   */
  begin: (() => void) | undefined;
  /** From this time on, the waiting call is short of time. */
  lateMs: number = Number.POSITIVE_INFINITY;
  /** The result of the turn that released this one last, which is passed to this turn's task. */
  previous: unknown;
  /** The number of concurrency slots that the call occupies while it runs. */
  readonly slots: number;

  constructor(keys: Turn['keys'], range: Turn['range'], slots: number) {
    super();
    this.keys = keys;
    this.range = range;
    this.slots = slots;
  }
}

/**
 * Under a memory budget, a call takes one extra slot per this many bytes, because a running task
 * copies its bytes several times.
 */
const slotBytes = 2 ** 13;
/** Once this many calls are waiting, further calls fail with `RAFT_OVERLOADED`. */
const waitingMax = 2 ** 18;
/** The estimated heap overhead of a waiting call, in bytes. */
const waitingBytes = 4_000;
/** A write in a backlog may run for as long as it has waited before an abort cancels it, up to this. */
const graceMsMax = 1_000;
/** The end of an unbounded range. It sorts after every key, because no byte is this large. */
const noEnd = '\u0100';

export class CallQueue {
  readonly #parts: CallQueueParts;
  /** The most recent turn for each key. */
  readonly #last = new Map<string, Turn>();
  readonly #ranges = new Set<Turn>();
  /** The turns that are waiting only for a free slot. */
  readonly #ready: WaitingLine<Turn>;
  #freeSlots: number;
  #waiting = 0;

  constructor(parts: CallQueueParts) {
    const { runningMax } = parts.limits;
    this.#parts = parts;
    this.#ready = new WaitingLine(parts.clock);
    this.#freeSlots =
      parts.retry || parts.outstanding.hasBudget ? runningMax : Number.POSITIVE_INFINITY;
  }

  /**
   * Whether the queue tracks no keys or ranges, so that a new write has no earlier write to wait
   * for.
   */
  get isEmpty(): boolean {
    return this.#last.size === 0 && this.#ranges.size === 0;
  }

  /**
   * Runs `task` once the call is allowed to start. If there is nothing to wait for, the task starts
   * synchronously.
   */
  async run<Call extends CheckedCall, T>(
    queued: QueuedCall<Call>,
    task: Task<Call, T>,
  ): Promise<T> {
    if (this.#waiting >= waitingMax) throw overloaded(waitingMax);
    const turn = this.#join(queued);
    let { call } = queued;
    const { clock } = this.#parts;
    /** The time at which the call will have run as long as it has waited. */
    let evenMs = Number.NEGATIVE_INFINITY;
    if (turn.ahead === 0 && this.#freeSlots > 0) this.#freeSlots -= turn.slots;
    else {
      const joinedMs = clock.nowMs();
      call = await this.#wait(turn, queued);
      evenMs = 2 * clock.nowMs() - joinedMs;
    }
    const { signal } = call;
    const execute = async (given: Call): Promise<T> => {
      let result: T | undefined;
      let timedOutAtMs: number | undefined;
      try {
        result = await task(given, turn.previous);
        return result;
      } catch (error) {
        if (isRaftError(error, 'RAFT_TIMEOUT')) timedOutAtMs = clock.nowMs();
        throw error;
      } finally {
        if (signal?.aborted && clock.nowMs() < evenMs) this.#ready.preferNewest();
        this.#freeSlots += turn.slots;
        this.#leave(turn, result, timedOutAtMs);
      }
    };
    if (turn.followers === undefined || !signal || signal.aborted) return await execute(call);
    const untilMs = Math.min(evenMs, clock.nowMs() + graceMsMax);
    return await outlastAbort((later) => execute({ ...call, signal: later }), {
      signal,
      clock,
      untilMs,
    });
  }

  /** Creates the turn for a call, and links it behind the earlier turns that it conflicts with. */
  #join({ keys = [], range: span, bytes = 0 }: QueuedCall<unknown>): Turn {
    const range = span && { start: textOf(span.start), end: span.end ? textOf(span.end) : noEnd };
    const slots = 1 + (this.#parts.outstanding.hasBudget ? Math.floor(bytes / slotBytes) : 0);
    const turn = new Turn(keys.map(textOf), range, slots);
    for (const other of this.#ranges) if (overlaps(other, turn)) follow(other, turn);
    if (range) {
      // This turn replaces the keys and ranges that it covers: later turns only need to follow it.
      for (const [key, other] of this.#last) {
        if (key < range.start || key >= range.end) continue;
        follow(other, turn);
        this.#last.delete(key);
      }
      for (const other of this.#ranges) {
        const { start = '', end = '' } = other.range ?? {};
        if (start >= range.start && end <= range.end) this.#ranges.delete(other);
      }
      this.#ranges.add(turn);
    }
    for (const key of turn.keys) {
      const other = this.#last.get(key);
      if (other && other !== turn) follow(other, turn);
      this.#last.set(key, turn);
    }
    return turn;
  }

  /**
   * Waits until the turn may start. When the promise resolves, the turn's slots are already taken.
   */
  #wait<Call extends CheckedCall>(turn: Turn, queued: QueuedCall<Call>): Promise<Call> {
    const { clock, outstanding } = this.#parts;
    const { call, closing, bytes = 0 } = queued;
    // Calls without bytes are never rejected for overload, and must not cause others to be
    // rejected.
    const heapBytes = bytes > 0 ? waitingBytes : 0;
    const left = remainderOf(call, clock);
    turn.lateMs = lateMsOf(clock.nowMs(), call.timeoutMs);
    try {
      if (bytes > 0) outstanding.admit();
    } catch (error) {
      if (turn.ahead === 0) this.#leave(turn, undefined);
      throw error;
    }
    return new Promise((resolve, reject) => {
      if (turn.ahead === 0) this.#ready.push(turn);
      let deadline: CallDeadline | undefined;
      const end = (): void => {
        turn.begin = undefined;
        deadline?.[Symbol.dispose]();
        outstanding.count(-bytes, -heapBytes);
        this.#waiting -= 1;
      };
      outstanding.count(bytes, heapBytes);
      this.#waiting += 1;
      turn.begin = () => {
        end();
        resolve(left());
      };
      deadline = new CallDeadline({
        clock,
        signals: [call.signal, closing],
        timeoutMs: call.timeoutMs,
        late: () => late(call),
        onReach: (reason) => {
          end();
          reject(failureOf(reason, 'rejected'));
          if (!turn.isListed) return;
          this.#ready.giveUp(turn);
          this.#leave(turn, turn.previous);
        },
      });
      if (turn.begin === undefined) deadline[Symbol.dispose]();
    });
  }

  /**
   * Releases a turn, and starts the turns that were waiting for it or for a slot. `timedOutAtMs` is
   * given if the turn's call timed out while it was running.
   */
  #leave(first: Turn, result: unknown, timedOutAtMs = Number.NEGATIVE_INFINITY): void {
    const released = [first];
    for (const turn of released) {
      for (const key of turn.keys) if (this.#last.get(key) === turn) this.#last.delete(key);
      this.#ranges.delete(turn);
      for (const follower of turn.followers ?? []) {
        follower.previous = result;
        follower.ahead -= 1;
        if (follower.ahead > 0) continue;
        const isSkipped = follower.followers !== undefined && follower.lateMs <= timedOutAtMs;
        if (follower.begin === undefined || isSkipped) released.push(follower);
        else this.#ready.push(follower);
      }
      turn.followers = undefined;
    }
    while (this.#freeSlots > 0 && !this.#ready.isEmpty) {
      const turn = this.#ready.take() as Turn;
      this.#freeSlots -= turn.slots;
      turn.begin?.();
    }
  }
}

/**
 * Runs a write that `signal` does not cancel before `untilMs`. The result still rejects as soon as
 * the signal aborts.
 */
async function outlastAbort<T>(
  write: (signal: AbortSignal) => Promise<T>,
  { signal, clock, untilMs }: { signal: AbortSignal; clock: Clock; untilMs: number },
): Promise<T> {
  const controller = new AbortController();
  const writing = write(controller.signal);
  try {
    return await untilAborted(writing, signal);
  } catch (error) {
    if (!signal.aborted || error !== signal.reason) throw error;
  }
  const cancel = (): void => controller.abort(signal.reason);
  if (clock.nowMs() >= untilMs) {
    cancel();
    return await writing;
  }
  const timer = clock.setTimer(untilMs - clock.nowMs(), cancel);
  const stop = (): void => timer[Symbol.dispose]();
  writing.then(stop, stop);
  // Only writes have followers, and the result of every write has these fields.
  throw failureOf(signal.reason, 'unknown', () => settledBy(writing as Promise<AtomicResult>));
}

function textOf(key: Uint8Array): string {
  return bufferOf(key).toString('latin1');
}

function follow(before: Turn, turn: Turn): void {
  before.followers ??= [];
  before.followers.push(turn);
  turn.ahead += 1;
}

/**
 * Whether the first turn's range overlaps the second turn's range, or else contains one of its
 * keys.
 */
function overlaps({ range }: Turn, { keys, range: other }: Pick<Turn, 'keys' | 'range'>): boolean {
  const { start = '', end = '' } = range ?? {};
  if (other) return other.start < end && start < other.end;
  return keys.some((key) => key >= start && key < end);
}

function late({ timeoutMs }: CheckedCall): RaftError {
  const message =
    `The call timed out after ${timeoutMs} ms and was never sent, because it was waiting for ` +
    "earlier calls from this client to finish. Make fewer concurrent calls, or raise 'timeoutMs'.";
  return new RaftError('RAFT_TIMEOUT', message, { details: { outcome: 'rejected', timeoutMs } });
}
