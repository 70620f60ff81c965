/** `balsa/express-session`: keeps the sessions of express-session in a store. */

import { Store as BaseStore, type SessionData } from 'express-session';
import type { Store } from '../../api/store.js';
import { checkFramework } from './framework-version.js';
import type { SessionStoreOptions } from './options.js';
import { answer, Sessions } from './sessions.js';

export type { SessionStoreOptions };

/** The parameters and the result of `createSession`, whose types belong to Express. */
type CreateSession = BaseStore['createSession'];

/**
 * A store for express-session. A session expires with its cookie.
 *
 * Each method passes its result or its error to the callback. Without a callback, it returns a
 * promise of the result.
 *
 * @example
 * const sessions = new SessionStore(store, { timeoutMs: 5_000 });
 * app.use(session({ store: sessions, secret, resave: false }));
 */
export class SessionStore extends BaseStore {
  readonly #sessions: Sessions<SessionData>;

  /** Uses a store, and never closes it. Throws `RAFT_INVALID_OPTION`. */
  constructor(store: Store | PromiseLike<Store>, options: SessionStoreOptions = {}) {
    super();
    checkFramework('express-session');
    this.#sessions = new Sessions(store, options);
  }

  /** Reads a session. The result is `null` if there is none, or if it has expired. */
  get(
    id: string,
    callback?: (error: unknown, session?: SessionData | null) => void,
  ): Promise<SessionData | null> {
    return answer(callback, this.#sessions.get(id));
  }

  /**
   * Saves a session as JSON. If its cookie has expired, it deletes the session. Of a session that
   * was read, it saves only the properties that were changed since, and nothing if the session has
   * been destroyed or has expired meanwhile. So a slow request cannot undo a logout.
   */
  set(id: string, session: SessionData, callback?: (error?: unknown) => void): Promise<void> {
    return answer(callback, this.#sessions.set(id, session));
  }

  /**
   * Replaces a session if it has this generation, and otherwise fails with the code `ENOENT`.
   * `@fastify/session` calls it. `balsa/fastify-session` also merges the changes of concurrent
   * requests, and needs no express-session.
   */
  compareAndSet(
    id: string,
    generation: string,
    session: SessionData,
    callback?: (error?: unknown) => void,
  ): Promise<void> {
    return answer(callback, this.#sessions.compareAndSet(id, generation, session));
  }

  /** Renews the cookie and the TTL of a session. It changes no data, and creates no session. */
  override touch(
    id: string,
    session: SessionData,
    callback?: (error?: unknown) => void,
  ): Promise<void> {
    return answer(callback, this.#sessions.touch(id, session));
  }

  /** Deletes a session. */
  destroy(id: string, callback?: (error?: unknown) => void): Promise<void> {
    return answer(callback, this.#sessions.destroy(id));
  }

  /** Lists the sessions of this namespace as they were at one moment, each with its `id`. */
  override all(
    callback?: (error: unknown, sessions?: (SessionData & { id: string })[]) => void,
  ): Promise<(SessionData & { id: string })[]> {
    return answer(callback, this.#sessions.all());
  }

  /** Counts the sessions that `all` would list. */
  override length(callback?: (error: unknown, length?: number) => void): Promise<number> {
    return answer(callback, this.#sessions.length());
  }

  /** Deletes all sessions of this namespace. */
  override clear(callback?: (error?: unknown) => void): Promise<void> {
    return answer(callback, this.#sessions.clear());
  }

  /** @internal express-session copies what it has read. */
  override createSession(...[request, read]: Parameters<CreateSession>): ReturnType<CreateSession> {
    const session = super.createSession(request, read);
    this.#sessions.noteCopy(session, read);
    return session;
  }
}
