/**
 * Typed events: a union tagged by `kind`, listeners that are `Disposable`, waits with a signal.
 *
 * Not `node:events`, for three reasons: there a listener that throws keeps the ones after it from
 * hearing, `error` is a kind with a meaning of its own, and a wait has no filter.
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
} from '../options/options.js';
import { throwLater } from '../time/clock.js';
import { onAbort } from '../time/on-abort.js';

/** What every event has. The rest of it is readonly plain data that survives a structured clone. */
export interface TaggedEvent {
  /** Kebab case and past tense: `leader-elected`. */
  readonly kind: string;
}

/** The members of the union `E` whose kind is `K`. */
export type EventOf<E extends TaggedEvent, K extends E['kind']> = Extract<E, { readonly kind: K }>;

/** Hears an event. It runs inside `emit`, so it delays the emitter. */
export type Listener<E> = (event: E) => void;

/** How to wait for an event. */
export interface OnceOptions<E> {
  /** Ends the wait: the promise rejects with the signal's reason. */
  readonly signal?: AbortSignal;
  /** Ignores events for which it returns false. Default: the first event of the kind counts. */
  readonly when?: (event: E) => boolean;
}

/** The half that users see: they listen, only the owner emits. */
export interface EventSource<E extends TaggedEvent> {
  /**
   * Calls `listener` at every event of `kind` until the result is disposed. Listeners are called in
   * the order in which they were added. Throws `RAFT_INVALID_OPTION` for a kind that does not
   * exist.
   */
  on<K extends E['kind']>(kind: K, listener: Listener<EventOf<E, K>>): Disposable;

  /** Calls `listener` at every event, after those that asked for its kind. */
  onAny(listener: Listener<E>): Disposable;

  /**
   * Resolves to the next event of `kind`.
   *
   * Rejects with the reason of `signal` when aborted, with `RAFT_STOPPED` when a cluster closes
   * first, with what `when` throws, and with `RAFT_INVALID_OPTION`. Leaves no listener behind,
   * however it ends.
   */
  once<K extends E['kind']>(kind: K, options?: OnceOptions<EventOf<E, K>>): Promise<EventOf<E, K>>;
}

/** The key of the listeners that hear every kind; no event can have it. */
const anyKind = Symbol('any kind');

export const onceOptions: OptionTable<{
  readonly signal: AbortSignal | undefined;
  readonly when: ((...args: never[]) => unknown) | undefined;
}> = { signal: optional(abortSignal), when: optional(callback) };

/** One registration. */
interface Subscriber<E> {
  handleEvent(event: E): void;
  /** Called when the source ends. Only a wait needs it. */
  end?(reason: unknown): void;
}

/**
 * The owner's half.
 *
 * A listener that throws stops neither the others nor the emitter: its error is thrown again in the
 * next tick, where it is an uncaught exception, as for an `EventTarget` of Node.js.
 */
export class EventHub<E extends TaggedEvent> implements EventSource<E> {
  readonly #subscribers: Map<string | symbol, Set<Subscriber<E>>> = new Map();
  readonly #kind: Option<string>;
  #closed: { readonly reason: unknown } | undefined;

  /** `kinds` lists every kind, so that a misspelt one is refused. */
  constructor(kinds: readonly E['kind'][]) {
    this.#kind = oneOf(kinds);
  }

  /** The number of listeners and waits. */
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

  /** Tells the listeners of `event.kind`, then those of every kind. After `close`: nobody. */
  emit(event: E): void {
    this.#tell(this.#subscribers.get(event.kind), event);
    this.#tell(this.#subscribers.get(anyKind), event);
  }

  /** Ends the source: forgets the listeners, rejects the waits with `reason`. May be repeated. */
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
    const subscribers = this.#subscribers.get(key) ?? new Set();
    this.#subscribers.set(key, subscribers.add(subscriber));
    return {
      [Symbol.dispose]: () => {
        subscribers.delete(subscriber);
      },
    };
  }

  #tell(subscribers: ReadonlySet<Subscriber<E>> | undefined, event: E): void {
    if (subscribers === undefined || subscribers.size === 0) return;
    // A copy: a listener may add or dispose of others, and they start or stop with the next event.
    for (const subscriber of [...subscribers]) {
      try {
        if (subscribers.has(subscriber)) subscriber.handleEvent(event);
      } catch (error) {
        throwLater(error);
      }
    }
  }
}
