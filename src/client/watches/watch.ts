/**
 * One watch, as the program sees it: its changes wait in a backlog until `next` takes them.
 *
 *     watch() ──> table of the client ──> reports ──> backlog ──> next()
 *
 * It ends by `return`, by a signal, by an error, or when the program has dropped its iterator.
 */

import type { Codec } from '../../api/codec.js';
import type { RevisionChanges } from '../../api/store.js';
import { onAbort } from '../../base/time/on-abort.js';
import type { KeyString } from '../../protocol/watch-message.js';
import type { Backlog } from './backlog.js';

type Result = IteratorResult<RevisionChanges, undefined>;

/** One call of `next`. */
interface Call {
  readonly resolve: (result: Result) => void;
  readonly reject: (reason: unknown) => void;
}

/** The table that a watch is in. */
export interface WatchOwner {
  /** A call of `next` has begun to wait, or no call waits any longer. */
  countWaiting(change: 1 | -1): void;
  /** The watch wants no further changes. */
  remove(watch: ClientWatch): void;
  /** The watch has ended, and its backlog is empty. */
  forget(watch: ClientWatch): void;
}

export interface WatchParts {
  readonly id: number;
  readonly since: number;
  readonly start: KeyString;
  readonly end: KeyString | undefined;
  readonly codec: Codec;
  readonly backlog: Backlog;
  readonly owner: WatchOwner;
}

export class ClientWatch implements Disposable {
  /** It has its id from the moment at which it joins its table. */
  id: number;
  readonly start: KeyString;
  readonly end: KeyString | undefined;
  readonly backlog: Backlog;
  /** It has got all changes up to this revision. Its table may know a later one. */
  seen: number;
  readonly #codec: Codec;
  readonly #owner: WatchOwner;
  #listeners: readonly Disposable[] = [];
  /** In their order. There are none while the backlog has a revision. */
  readonly #calls: Call[] = [];
  #isOver = false;
  #isDropped = false;
  /** Why the watch has ended, if nobody has been told yet. */
  #untold: { readonly reason: unknown } | undefined;

  constructor({ id, since, start, end, codec, backlog, owner }: WatchParts) {
    this.id = id;
    this.start = start;
    this.end = end;
    this.backlog = backlog;
    this.seen = since;
    this.#codec = codec;
    this.#owner = owner;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** The signals end the watch with their reason. None of them may be aborted yet. */
  listen(signals: readonly AbortSignal[]): void {
    this.#listeners = signals.map((signal) => onAbort(signal, () => this.abort(signal.reason)));
  }

  next(): Promise<Result> {
    return new Promise((resolve, reject) => {
      const call = { resolve, reject };
      if (this.backlog.hasRevision || this.#isOver) this.#answer(call);
      else if (this.#calls.push(call) === 1) this.#owner.countWaiting(1);
    });
  }

  /** Answers the calls that wait, as far as that is possible now. */
  serve(): void {
    while (this.#calls.length > 0 && (this.backlog.hasRevision || this.#isOver)) {
      const call = this.#calls.shift() as Call;
      if (this.#calls.length === 0) this.#owner.countWaiting(-1);
      this.#answer(call);
    }
    if (this.#isDropped && this.#calls.length === 0) this.close();
  }

  /** No further changes come. The program gets those that have come, and then the error. */
  fail(reason: unknown): void {
    if (this.#isOver) return;
    this.#untold = { reason };
    this.#stop();
    this.serve();
  }

  /** Ends at once, with an error. */
  abort(reason: unknown): void {
    this.#untold = { reason };
    this.#clear();
  }

  /** Ends at once, without an error. */
  close(): void {
    this.#untold = undefined;
    this.#clear();
  }

  /** The program has dropped the iterator. It may still wait for calls that it has made. */
  [Symbol.dispose](): void {
    this.#isDropped = true;
    this.serve();
  }

  #clear(): void {
    this.#isDropped = false;
    this.backlog.clear();
    this.#stop();
    this.serve();
  }

  #stop(): void {
    if (!this.#isOver) this.#owner.remove(this);
    this.#isOver = true;
    this.backlog.dropPart();
    if (this.backlog.hasRevision) return;
    for (const listener of this.#listeners) listener[Symbol.dispose]();
    this.#listeners = [];
    this.#owner.forget(this);
  }

  #answer({ resolve, reject }: Call): void {
    if (this.backlog.hasRevision) {
      try {
        resolve({ done: false, value: this.backlog.take(this.#codec) });
        if (this.#isOver) this.#stop();
      } catch (error) {
        reject(error);
        this.close();
      }
      return;
    }
    if (this.#untold === undefined) resolve({ done: true, value: undefined });
    else reject(this.#untold.reason);
    this.#untold = undefined;
  }
}

/**
 * What the program holds. The client has no reference to it, so the garbage collector can tell when
 * it was dropped. It is no async generator, because a hundred watches may wait for the same change,
 * and a generator needs several turns of the microtask queue for each.
 */
export class WatchIterator implements AsyncIterableIterator<RevisionChanges, undefined> {
  readonly #watch: ClientWatch | undefined;
  /** Why there is no watch, until `next` has said so. */
  #untold: { readonly reason: unknown } | undefined;

  /** `open` throws if the caller's arguments are wrong. The first `next` passes this on. */
  constructor(open: (iterator: object) => ClientWatch) {
    try {
      this.#watch = open(this);
    } catch (reason) {
      this.#untold = { reason };
    }
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<Result> {
    if (this.#watch !== undefined) return this.#watch.next();
    return this.#untold === undefined ? this.return() : this.#refuse(this.#untold.reason);
  }

  async return(): Promise<Result> {
    this.#untold = undefined;
    this.#watch?.close();
    return { done: true, value: undefined };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  #refuse(reason: unknown): Promise<Result> {
    this.#untold = undefined;
    return Promise.reject(reason);
  }
}
