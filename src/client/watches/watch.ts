/**
 * A single watch: a subscription to the changes in a key range, which the application consumes as
 * an async iterator. `WatchIterator` is the object that `store.watch()` returns, and `ClientWatch`
 * holds the state behind it. The client's `WatchTable` receives changes from the nodes and adds
 * them to the watch's backlog, where they wait until `next` takes them, one revision at a time.
 *
 *     watch() ──> WatchTable ──> reports from a node ──> backlog ──> next()
 *
 * A watch finishes on `return`, on an abort signal, on an error, or when its iterator is
 * garbage-collected.
 */

import type { Codec } from '../../api/codec.ts';
import type { RevisionChanges } from '../../api/store.ts';
import { onAbort } from '../../base/time/on-abort.ts';
import type { EntryReader } from '../../protocol/entry.ts';
import { isSkipped } from '../../protocol/reserved-keys.ts';
import type { KeyString } from '../../protocol/watch-message.ts';
import type { Backlog } from './backlog.ts';

type Result = IteratorResult<RevisionChanges, undefined>;

/** A pending call of `next`. */
interface Call {
  readonly resolve: (result: Result) => void;
  readonly reject: (reason: unknown) => void;
}

/** The callbacks through which a watch notifies its `WatchTable`. */
export interface WatchOwner {
  /**
   * Called with 1 when the first `next` call starts waiting, and with -1 when none is waiting any
   * more.
   */
  countWaiting(change: 1 | -1, watch: ClientWatch): void;
  /** Called when the watch needs no further changes. */
  remove(watch: ClientWatch): void;
  /** Called when the watch has finished and its backlog is empty. */
  forget(watch: ClientWatch): void;
}

export interface WatchParts {
  readonly id: number;
  readonly since: number;
  readonly start: KeyString;
  readonly end: KeyString | undefined;
  /** The start of the range, if the range skips reserved keys. */
  readonly skipsFrom?: Uint8Array | undefined;
  readonly codec: Codec;
  readonly backlog: Backlog;
  readonly owner: WatchOwner;
}

export class ClientWatch implements Disposable {
  /** Assigned when the watch is added to its table. */
  id: number;
  readonly start: KeyString;
  readonly end: KeyString | undefined;
  readonly backlog: Backlog;
  /** The watch has received all changes up to this revision. Its table may know of a later one. */
  seen: number;
  /** Whether a waiting `next` call keeps the thread alive. Change it only before the first call. */
  keepsAlive = true;
  readonly #skipsFrom: Uint8Array | undefined;
  readonly #codec: Codec;
  readonly #owner: WatchOwner;
  #listeners: readonly Disposable[] = [];
  /** The pending `next` calls, in order. Empty whenever the backlog has a complete revision. */
  readonly #calls: Call[] = [];
  #isOver = false;
  #isDropped = false;
  /** The error that finished the watch, until a `next` call has rejected with it. */
  #pendingError: { readonly reason: unknown } | undefined;

  constructor({ id, since, start, end, skipsFrom, codec, backlog, owner }: WatchParts) {
    this.id = id;
    this.start = start;
    this.end = end;
    this.backlog = backlog;
    this.seen = since;
    this.#skipsFrom = skipsFrom;
    this.#codec = codec;
    this.#owner = owner;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /**
   * Aborts the watch, with the signal's reason, when any of the signals fires. None of them may be
   * aborted yet.
   */
  listen(signals: readonly AbortSignal[]): void {
    this.#listeners = signals.map((signal) => onAbort(signal, () => this.abort(signal.reason)));
  }

  /** Whether a reported change is to a record of a queue, cache or adapter that the range skips. */
  skips({ bytes, keyStart, keyEnd }: EntryReader): boolean {
    const start = this.#skipsFrom;
    return start !== undefined && isSkipped(bytes.subarray(keyStart, keyEnd), start);
  }

  next(): Promise<Result> {
    return new Promise((resolve, reject) => {
      const call = { resolve, reject };
      if (this.backlog.hasRevision || this.#isOver) this.#settleNext(call);
      else if (this.#calls.push(call) === 1) this.#owner.countWaiting(1, this);
    });
  }

  /** Settles as many pending `next` calls as possible. */
  serve(): void {
    while (this.#calls.length > 0 && (this.backlog.hasRevision || this.#isOver)) {
      const call = this.#calls.shift() as Call;
      if (this.#calls.length === 0) this.#owner.countWaiting(-1, this);
      this.#settleNext(call);
    }
    if (this.#isDropped && this.#calls.length === 0) this.close();
  }

  /**
   * Stops receiving changes. The application still gets the changes in the backlog, and then the
   * error.
   */
  fail(reason: unknown): void {
    if (this.#isOver) return;
    this.#pendingError = { reason };
    this.#stop();
    this.serve();
  }

  /** Finishes the watch immediately with an error, discarding the backlog. */
  abort(reason: unknown): void {
    this.#pendingError = { reason };
    this.#clear();
  }

  /** Finishes the watch immediately without an error, discarding the backlog. */
  close(): void {
    this.#pendingError = undefined;
    this.#clear();
  }

  /**
   * Called when the iterator was garbage-collected. The application may still be awaiting earlier
   * `next` calls, so the watch closes only after those are settled.
   */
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
    this.backlog.dropIncomplete();
    if (this.backlog.hasRevision) return;
    for (const listener of this.#listeners) listener[Symbol.dispose]();
    this.#listeners = [];
    this.#owner.forget(this);
  }

  #settleNext({ resolve, reject }: Call): void {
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
    if (this.#pendingError === undefined) resolve({ done: true, value: undefined });
    else reject(this.#pendingError.reason);
    this.#pendingError = undefined;
  }
}

/**
 * The iterator that the application holds. The client keeps no reference to it, so garbage
 * collection reveals when the application has dropped it. It is not an async generator, because a
 * hundred watches may be waiting for the same change, and a generator needs several microtasks for
 * each.
 */
export class WatchIterator implements AsyncIterableIterator<RevisionChanges, undefined> {
  readonly #watch: ClientWatch | undefined;
  /** The error that prevented the watch from opening, until a `next` call has rejected with it. */
  #pendingError: { readonly reason: unknown } | undefined;

  /**
   * `open` throws if the caller's arguments are invalid. The first `next` call rejects with that
   * error.
   */
  constructor(open: (iterator: object) => ClientWatch) {
    try {
      this.#watch = open(this);
    } catch (reason) {
      this.#pendingError = { reason };
    }
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<Result> {
    if (this.#watch !== undefined) return this.#watch.next();
    return this.#pendingError === undefined
      ? this.return()
      : this.#reject(this.#pendingError.reason);
  }

  /**
   * Lets the thread exit while a `next` call is waiting. Call it before the first `next`. This is an
   * internal hook for watches that balsa's features run in the background.
   */
  unref(): void {
    if (this.#watch !== undefined) this.#watch.keepsAlive = false;
  }

  async return(): Promise<Result> {
    this.#pendingError = undefined;
    this.#watch?.close();
    return { done: true, value: undefined };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  #reject(reason: unknown): Promise<Result> {
    this.#pendingError = undefined;
    return Promise.reject(reason);
  }
}
