/**
 * `balsa/fastify-session`: keeps the sessions of `@fastify/session` in a balsa store.
 *
 * This file adapts Fastify's callback interface to `Sessions`, which does the work and is shared
 * with the Express adapter. `Sessions` saves only what a request changed, so this adapter marks
 * each session that it returns in order to recognize Fastify's copy of it later.
 */

import type { BasicStore } from '../../for-features.ts';
import type { SessionStoreOptions } from './options.ts';
import { Sessions, withCallback } from './sessions.ts';

export type { SessionStoreOptions };

/**
 * The name of the marker property. Fastify copies the properties of the session that it read into a
 * new object, and by default saves that after every request. The marker is copied too, and
 * identifies the state that the request started from.
 */
const originKey = '__balsaOrigin';

/** The value of the marker property. It is omitted from JSON, so it is never stored. */
class Origin {
  toJSON(): undefined {
    return undefined;
  }
}

/**
 * A session store for `@fastify/session` that keeps sessions in a balsa store.
 *
 * The adapter uses the same keys and options as balsa's `SessionStore` for Express, but does not
 * need express-session. `S` is the type of a session.
 *
 * The adapter adds the property `__balsaOrigin` to each session that it reads, in order to detect
 * what a request changed. `JSON.stringify` omits that property, so it is never stored.
 *
 * Each method passes its result or error to the callback. Without a callback, it returns a promise
 * of the result.
 *
 * @example
 * const sessions = new FastifySessionStore(store, { timeoutMs: 5_000 });
 * await app.register(fastifySession, { secret, store: sessions });
 */
// biome-ignore lint/suspicious/noExplicitAny: each application declares its own type for Fastify.
export class FastifySessionStore<S extends object = any> {
  readonly #sessions: Sessions<S>;

  /**
   * Creates a `@fastify/session` store backed by `store`. The adapter never closes `store`. Throws
   * `RAFT_INVALID_OPTION` if an argument is invalid.
   */
  constructor(store: BasicStore | PromiseLike<BasicStore>, options: SessionStoreOptions = {}) {
    this.#sessions = new Sessions(store, options);
  }

  /**
   * Reads a session. The result is `null` if the session does not exist or has expired.
   *
   * If the session's cookie has no expiry time, a read restarts the session's `ttlMs`, unless less
   * than 1% of that time has passed.
   */
  get(id: string, callback?: (error: unknown, session?: S | null) => void): Promise<S | null> {
    const read = this.#sessions.get(id, { renews: true }).then((session) => {
      if (session === null) return null;
      const origin = new Origin();
      this.#sessions.recordCopy(origin, session);
      return Object.assign(session, { [originKey]: origin });
    });
    return withCallback(callback, read);
  }

  /**
   * Saves a session as JSON, or deletes it if its cookie has expired.
   *
   * If the session was read from this store earlier, only the properties that have changed since
   * that read are saved. If such a session no longer exists in the store, nothing is saved.
   */
  set(id: string, session: S, callback?: (error?: unknown) => void): Promise<void> {
    return withCallback(callback, this.#sessions.set(id, this.#linkToOrigin(session)));
  }

  /**
   * Saves a session only if the stored session has the given `generation`. The generation is a
   * token that `@fastify/session` uses to detect that a session was regenerated. Fails with the
   * code `ENOENT` if the session has expired, or was destroyed or regenerated.
   */
  compareAndSet(
    id: string,
    generation: string,
    session: S,
    callback?: (error?: unknown) => void,
  ): Promise<void> {
    return withCallback(
      callback,
      this.#sessions.compareAndSet(id, generation, this.#linkToOrigin(session)),
    );
  }

  /** Deletes a session. The id to pass is `request.session.sessionStoreId`. */
  destroy(id: string, callback?: (error?: unknown) => void): Promise<void> {
    return withCallback(callback, this.#sessions.destroy(id));
  }

  /**
   * Lists all sessions that are stored under this session store's `namespace` option, each with its
   * `id`. The list is a consistent snapshot.
   */
  all(
    callback?: (error: unknown, sessions?: (S & { id: string })[]) => void,
  ): Promise<(S & { id: string })[]> {
    return withCallback(callback, this.#sessions.all());
  }

  /**
   * Counts the sessions that are stored under this session store's `namespace` option. The call
   * reads all of those sessions, so avoid making it in every request.
   */
  length(callback?: (error: unknown, length?: number) => void): Promise<number> {
    return withCallback(callback, this.#sessions.length());
  }

  /** Deletes all sessions that are stored under this session store's `namespace` option. */
  clear(callback?: (error?: unknown) => void): Promise<void> {
    return withCallback(callback, this.#sessions.clear());
  }

  /** Uses the marker to link Fastify's copy of a session to the version that was read. */
  #linkToOrigin(session: S): S {
    const origin: unknown = Object(session)[originKey];
    if (origin instanceof Origin) this.#sessions.recordCopy(session, origin);
    return session;
  }
}
