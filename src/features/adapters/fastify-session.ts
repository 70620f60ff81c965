/** `balsa/fastify-session`: keeps the sessions of `@fastify/session` in a store. */

import type { Store } from '../../api/store.js';
import type { SessionStoreOptions } from './options.js';
import { answer, Sessions } from './sessions.js';

export type { SessionStoreOptions };

/**
 * Fastify copies the properties of what it has read into a new object, and by default saves that
 * after every request. This property goes along, and tells what the request began with.
 */
const originKey = '__balsaOrigin';

/** The value of that property. JSON leaves it out. */
class Origin {
  toJSON(): undefined {
    return undefined;
  }
}

/**
 * A store for `@fastify/session`. It has the keys and the options of `SessionStore`, and needs no
 * express-session. `S` is the type of a session.
 *
 * Each method passes its result or its error to the callback. Without a callback, it returns a
 * promise of the result.
 *
 * @example
 * const options = { secret, store: new FastifySessionStore(store, { timeoutMs: 5_000 }) };
 */
// biome-ignore lint/suspicious/noExplicitAny: each application declares its own type for Fastify.
export class FastifySessionStore<S extends object = any> {
  readonly #sessions: Sessions<S>;

  /** Uses a store, and never closes it. Throws `RAFT_INVALID_OPTION`. */
  constructor(store: Store | PromiseLike<Store>, options: SessionStoreOptions = {}) {
    this.#sessions = new Sessions(store, options);
  }

  /** Reads a session. The result is `null` if there is none, or if it has expired. */
  get(id: string, callback?: (error: unknown, session?: S | null) => void): Promise<S | null> {
    const read = this.#sessions.get(id).then((session) => {
      if (session === null) return null;
      const origin = new Origin();
      this.#sessions.noteCopy(origin, session);
      return Object.assign(session, { [originKey]: origin });
    });
    return answer(callback, read);
  }

  /**
   * Saves a session as JSON, or deletes it if its cookie has expired. Of a session that was read,
   * it saves only the properties that were changed since, and nothing if the session is gone.
   */
  set(id: string, session: S, callback?: (error?: unknown) => void): Promise<void> {
    return answer(callback, this.#sessions.set(id, this.#traced(session)));
  }

  /**
   * As `set`, if the stored session has this generation. Fails with the code `ENOENT` if it has
   * expired, or was destroyed or regenerated.
   */
  compareAndSet(
    id: string,
    generation: string,
    session: S,
    callback?: (error?: unknown) => void,
  ): Promise<void> {
    return answer(callback, this.#sessions.compareAndSet(id, generation, this.#traced(session)));
  }

  /** Deletes a session. Its id is `request.session.sessionStoreId`. */
  destroy(id: string, callback?: (error?: unknown) => void): Promise<void> {
    return answer(callback, this.#sessions.destroy(id));
  }

  /** Lists the sessions of this namespace as they were at one moment, each with its `id`. */
  all(
    callback?: (error: unknown, sessions?: (S & { id: string })[]) => void,
  ): Promise<(S & { id: string })[]> {
    return answer(callback, this.#sessions.all());
  }

  /** Counts the sessions that `all` would list. */
  length(callback?: (error: unknown, length?: number) => void): Promise<number> {
    return answer(callback, this.#sessions.length());
  }

  /** Deletes all sessions of this namespace. */
  clear(callback?: (error?: unknown) => void): Promise<void> {
    return answer(callback, this.#sessions.clear());
  }

  #traced(session: S): S {
    const origin: unknown = Object(session)[originKey];
    if (origin instanceof Origin) this.#sessions.noteCopy(session, origin);
    return session;
  }
}
