/**
 * Calls that wait for their turn: behind the earlier ones that write the same keys, and while too
 * many are under way. Their time limits count meanwhile.
 */
import { RaftError } from '../base/errors.js';
import { CallDeadline } from '../base/time/call-deadline.js';
import type { Clock } from '../base/time/clock.js';
import { bufferOf } from '../protocol/bytes.js';
import { type CheckedCall, remainderOf } from './call-options.js';
import { type OutstandingBytes, overloaded } from './client-limits.js';
import { type EngineBounds, engineBounds } from './engine-bounds.js';
import type { KeySpan } from './operation.js';
import { failureOf } from './write-outcome.js';

export interface CallQueueParts {
  readonly clock: Clock;
  readonly outstanding: OutstandingBytes;
  /** The option `retry`. With it, or under a budget, a burst waits here. Default false. */
  readonly retry?: boolean;
  /** Default: `engineBounds`. */
  readonly bounds?: EngineBounds;
}

export interface QueuedCall<Call> {
  readonly call: Call;
  /** The keys that it writes. */
  readonly keys?: readonly Uint8Array[];
  readonly range?: KeySpan | undefined;
  /** They count as outstanding while it waits. */
  readonly bytes?: number;
  /** The next one need not wait for its end, because the engine keeps their order. */
  readonly isPipelined?: boolean;
  /** Aborted when its store is closed. */
  readonly closing: AbortSignal;
}

/** Gets the call with the time that is left, and the result of the task that it has waited for. */
export type Task<Call, T> = (call: Call, previous?: unknown) => Promise<T>;

/** Keys are texts of one character for each byte, so that they compare as the bytes do. */
interface Turn {
  readonly keys: readonly string[];
  readonly range: { readonly start: string; readonly end: string } | undefined;
  /** How many turns before it are not over. */
  ahead: number;
  followers: Turn[] | undefined;
  /** Absent once its caller has given up. It still stands between its neighbours. */
  begin: (() => void) | undefined;
  previous: unknown;
  /** How many places it takes while it runs. */
  readonly places: number;
}

/** A task that runs copies its bytes several times. Under a budget, so many take one more place. */
const placeBytes = 2 ** 13;
const waitingMax = 2 ** 18;
/** What a call that waits takes on the heap. */
const waitingBytes = 4_000;
/** Comes after all keys, because no byte is so high. */
const noEnd = '\u0100';

export class CallQueue {
  readonly #parts: CallQueueParts;
  /** The last turn of each key. */
  readonly #last = new Map<string, Turn>();
  readonly #ranges = new Set<Turn>();
  /** Turns that wait only for a free place. A new iterator would pass all that have left. */
  readonly #ready = new Set<Turn>();
  readonly #nextReady = this.#ready.values();
  #free: number;
  #waiting = 0;

  constructor(parts: CallQueueParts) {
    const { runningMax } = parts.bounds ?? engineBounds;
    this.#parts = parts;
    this.#free = parts.retry || parts.outstanding.hasBudget ? runningMax : Number.POSITIVE_INFINITY;
  }

  /** Whether no write has to wait for its keys. */
  get isEmpty(): boolean {
    return this.#last.size === 0 && this.#ranges.size === 0;
  }

  /** A task that need not wait begins within this call. */
  async run<Call extends CheckedCall, T>(
    queued: QueuedCall<Call>,
    task: Task<Call, T>,
  ): Promise<T> {
    if (this.#waiting >= waitingMax) throw overloaded(waitingMax);
    const turn = this.#join(queued);
    let { call } = queued;
    if (turn.ahead === 0 && this.#free > 0) this.#free -= turn.places;
    else call = await this.#wait(turn, queued);
    let result: T | undefined;
    try {
      const running = task(call, turn.previous);
      if (queued.isPipelined) this.#leave(turn, undefined);
      result = await running;
      return result;
    } finally {
      this.#free += turn.places;
      this.#leave(turn, result);
    }
  }

  #join({ keys = [], range: span, bytes = 0 }: QueuedCall<unknown>): Turn {
    const range = span && { start: textOf(span.start), end: span.end ? textOf(span.end) : noEnd };
    const turn: Turn = {
      keys: keys.map(textOf),
      range,
      ahead: 0,
      followers: undefined,
      begin: undefined,
      previous: undefined,
      places: 1 + (this.#parts.outstanding.hasBudget ? Math.floor(bytes / placeBytes) : 0),
    };
    for (const other of this.#ranges) if (meets(other, turn)) follow(other, turn);
    if (range) {
      // Later turns need to follow only this one, for all that it covers.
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

  /** Resolves with a place taken. */
  #wait<Call extends CheckedCall>(turn: Turn, queued: QueuedCall<Call>): Promise<Call> {
    const { clock, outstanding } = this.#parts;
    const { call, closing, bytes = 0 } = queued;
    // Calls without bytes are never refused, and must not make others fail.
    const heapBytes = bytes > 0 ? waitingBytes : 0;
    const left = remainderOf(call, clock);
    if (turn.ahead === 0) this.#ready.add(turn);
    return new Promise((resolve, reject) => {
      if (bytes > 0) outstanding.admit();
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
        },
      });
      if (turn.begin === undefined) deadline[Symbol.dispose]();
    });
  }

  /** Lets those go on that have waited for it, or for a place. It may be repeated. */
  #leave(first: Turn, result: unknown): void {
    this.#release(first, result);
    while (this.#free > 0 && this.#ready.size > 0) {
      const turn = this.#nextReady.next().value as Turn;
      this.#ready.delete(turn);
      if (turn.begin === undefined) {
        this.#release(turn, turn.previous);
      } else {
        this.#free -= turn.places;
        turn.begin();
      }
    }
  }

  #release(turn: Turn, result: unknown): void {
    for (const key of turn.keys) if (this.#last.get(key) === turn) this.#last.delete(key);
    this.#ranges.delete(turn);
    for (const follower of turn.followers ?? []) {
      follower.previous = result;
      follower.ahead -= 1;
      if (follower.ahead === 0) this.#ready.add(follower);
    }
    turn.followers = undefined;
  }
}

function textOf(key: Uint8Array): string {
  return bufferOf(key).toString('latin1');
}

function follow(before: Turn, turn: Turn): void {
  before.followers ??= [];
  before.followers.push(turn);
  turn.ahead += 1;
}

/** Whether the range of a turn has a key of another one. */
function meets({ range }: Turn, { keys, range: other }: Pick<Turn, 'keys' | 'range'>): boolean {
  const { start = '', end = '' } = range ?? {};
  if (other) return other.start < end && start < other.end;
  return keys.some((key) => key >= start && key < end);
}

function late({ timeoutMs }: CheckedCall): RaftError {
  const message = `not sent within ${timeoutMs} ms: earlier calls of this client are still under way`;
  return new RaftError('RAFT_TIMEOUT', message, { details: { outcome: 'rejected', timeoutMs } });
}
