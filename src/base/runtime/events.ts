/**
 * A typed event emitter, used for the events of clusters and supervisors. Events are a union tagged
 * by `kind`, subscriptions are `Disposable`, and `once` waits for an event with an optional filter
 * and abort signal. Subscribers see only `EventSource`, while the owner emits through `EventHub`.
 *
 * `node:events` is unsuitable for three reasons: a listener that throws prevents later listeners
 * from running, the `error` event has special behaviour, and its `once` has no filter.
 */

import {
  abortSignal,
  callback,
  checkOption,
  checkOptions,
  type Option,
  type OptionTable,
  oneOf,
  optional,
} from '../options/options.ts';
import { throwLater } from '../time/clock.ts';
import { onAbort } from '../time/on-abort.ts';
import { unscoped } from './scope.ts';

/**
 * The base type of all events. Other fields must be readonly plain data that survives a structured
 * clone.
 */
export interface TaggedEvent {
  /** The event name, in kebab case and past tense: `leader-elected`. */
  readonly kind: string;
}

/** The members of the union `E` whose kind is `K`. */
export type EventOf<E extends TaggedEvent, K extends E['kind']> = Extract<E, { readonly kind: K }>;

/** An event handler. It runs synchronously inside `emit`, so it delays the emitter. */
export type Listener<E> = (event: E) => void;

/**
 * The options of `once(kind, options)`, as in `cluster.once()`, which waits for the next event of a
 * kind.
 */
export interface OnceOptions<E> {
  /** A signal that cancels the wait. The promise then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /**
   * A filter for the awaited event. Events for which it returns false are ignored. Default: no
   * filter, so `once` resolves to the next event of the requested kind.
   */
  readonly when?: ((event: E) => boolean) | undefined;
}

/** The subscriber's side of an event emitter. Only the owner can emit events. */
export interface EventSource<E extends TaggedEvent> {
  /**
   * Calls `listener` for every event whose `kind` field equals the `kind` argument. Dispose the
   * returned object to remove the listener. Listeners are called in the order in which they were
   * added. Throws `RAFT_INVALID_OPTION` for an unknown kind.
   */
  on<K extends E['kind']>(kind: K, listener: Listener<EventOf<E, K>>): Disposable;

  /**
   * Calls `listener` for every event of any kind, until the returned object is disposed. For each
   * event, the listeners that were added with `on` are called first.
   */
  onAny(listener: Listener<E>): Disposable;

  /**
   * Waits for the next event of the given `kind`, and resolves to that event.
   *
   * Rejects with the signal's reason if `options.signal` is aborted, with `RAFT_STOPPED` if the
   * cluster closes first, and with `RAFT_INVALID_OPTION` for invalid arguments. If the event filter
   * `options.when` throws, the call rejects with that error. No listener is left behind in any
   * case.
   */
  once<K extends E['kind']>(kind: K, options?: OnceOptions<EventOf<E, K>>): Promise<EventOf<E, K>>;
}

/** The map key for `onAny` listeners. As a symbol, it cannot collide with an event kind. */
const anyKind = Symbol('any kind');

export const onceOptions: OptionTable<{
  readonly signal: AbortSignal | undefined;
  readonly when: ((...args: never[]) => unknown) | undefined;
}> = { signal: optional(abortSignal), when: optional(callback) };

/** A registered listener or a pending `once` call. */
interface Subscriber<E> {
  handleEvent(event: E): void;
  /** Called when the hub closes. Only `once` needs this, to reject its promise. */
  end?(reason: unknown): void;
}

/**
 * The event emitter, as seen by its owner.
 *
 * A listener that throws affects neither the other listeners nor the emitter. Its error is rethrown
 * on the next tick as an uncaught exception, as with `EventTarget` in Node.js.
 */
export class EventHub<E extends TaggedEvent> implements EventSource<E> {
  readonly #subscribers: Map<string | symbol, Set<Subscriber<E>>> = new Map();
  readonly #kind: Option<string>;
  #closed: { readonly reason: unknown } | undefined;

  /** `kinds` lists all event kinds, so that subscribing to a misspelt one throws. */
  constructor(kinds: readonly E['kind'][]) {
    this.#kind = oneOf(kinds);
  }

  /** The number of listeners, including pending `once` calls. */
  get listenerCount(): number {
    let count = 0;
    for (const subscribers of this.#subscribers.values()) count += subscribers.size;
    return count;
  }

  on<K extends E['kind']>(kind: K, listener: Listener<EventOf<E, K>>): Disposable {
    checkOption(this.#kind, 'kind', kind);
    checkOption(callback, 'listener', listener);
    return this.#add(kind, { handleEvent: (event) => listener(event as EventOf<E, K>) });
  }

  onAny(listener: Listener<E>): Disposable {
    checkOption(callback, 'listener', listener);
    return this.#add(anyKind, { handleEvent: (event) => listener(event) });
  }

  once<K extends E['kind']>(
    kind: K,
    options: OnceOptions<EventOf<E, K>> = {},
  ): Promise<EventOf<E, K>> {
    return new Promise((resolve, reject) => {
      checkOption(this.#kind, 'kind', kind);
      const { signal, when } = checkOptions(onceOptions, options);
      signal?.throwIfAborted();
      if (this.#closed) throw this.#closed.reason;
      const stop = (): void => {
        registration[Symbol.dispose]();
        listener?.[Symbol.dispose]();
      };
      const end = (reason: unknown): void => {
        stop();
        reject(reason);
      };
      const abort = (): void => end(signal?.reason);
      const handleEvent = (event: E): void => {
        const found = event as EventOf<E, K>;
        try {
          if (when !== undefined && !when(found as never)) return;
        } catch (error) {
          end(error);
          return;
        }
        stop();
        resolve(found);
      };
      const registration = this.#add(kind, { handleEvent, end });
      const listener = signal && onAbort(signal, abort);
    });
  }

  /**
   * Calls the listeners for `event.kind`, and then the `onAny` listeners. Does nothing after
   * `close`.
   */
  emit(event: E): void {
    this.#notify(this.#subscribers.get(event.kind), event);
    this.#notify(this.#subscribers.get(anyKind), event);
  }

  /** Removes all listeners and rejects pending `once` calls with `reason`. Idempotent. */
  close(reason: unknown): void {
    if (this.#closed) return;
    this.#closed = { reason };
    for (const subscribers of this.#subscribers.values()) {
      for (const subscriber of subscribers) subscriber.end?.(reason);
    }
    this.#subscribers.clear();
  }

  #add(key: string | symbol, subscriber: Subscriber<E>): Disposable {
    if (this.#closed) return { [Symbol.dispose]: () => {} };
    const subscribers = this.#subscribers.getOrInsertComputed(key, () => new Set());
    subscribers.add(subscriber);
    return {
      [Symbol.dispose]: () => {
        subscribers.delete(subscriber);
      },
    };
  }

  #notify(subscribers: ReadonlySet<Subscriber<E>> | undefined, event: E): void {
    if (subscribers === undefined || subscribers.size === 0) return;
    // Iterate over a copy, because a listener may add or remove others. Added listeners start with
    // the next event, and removed ones are skipped immediately.
    for (const subscriber of [...subscribers]) {
      try {
        if (subscribers.has(subscriber)) unscoped(() => subscriber.handleEvent(event));
      } catch (error) {
        throwLater(error);
      }
    }
  }
}
