/**
 * `balsa/express-session`: keeps the sessions of express-session in a balsa store.
 *
 * This file adapts express-session's callback interface to `Sessions`, which does the work and is
 * shared with the Fastify adapter.
 */

import { Store as BaseStore, type SessionData } from 'express-session';
import type { BasicStore } from '../../for-features.ts';
import { checkFramework } from './framework-version.ts';
import type { SessionStoreOptions } from './options.ts';
import { Sessions, withCallback } from './sessions.ts';

export type { SessionStoreOptions };

/** The signature of `createSession`, whose parameter and result types belong to Express. */
type CreateSession = BaseStore['createSession'];

/**
 * A session store for express-session that keeps sessions in a balsa store. A session expires with
 * its cookie.
 *
 * Each method passes its result or error to the callback. Without a callback, it returns a promise
 * of the result.
 *
 * @example
 * const sessions = new SessionStore(store, { timeoutMs: 5_000 });
 * app.use(session({ store: sessions, secret, resave: false }));
 */
export class SessionStore extends BaseStore {
  readonly #sessions: Sessions<SessionData>;

  /**
   * Creates an express-session store backed by `store`. The adapter never closes `store`. Throws
   * `RAFT_INVALID_OPTION` if an argument is invalid.
   */
  constructor(store: BasicStore | PromiseLike<BasicStore>, options: SessionStoreOptions = {}) {
    super();
    checkFramework('express-session');
    this.#sessions = new Sessions(store, options);
  }

  /** Reads a session. The result is `null` if the session does not exist or has expired. */
  get(
    id: string,
    callback?: (error: unknown, session?: SessionData | null) => void,
  ): Promise<SessionData | null> {
    return withCallback(callback, this.#sessions.get(id));
  }

  /**
   * Saves a session as JSON, or deletes it if its cookie has expired.
   *
   * For a session that was read earlier, only the properties changed since then are saved. Nothing
   * is saved if the session was destroyed or expired in the meantime, so a slow request cannot undo
   * a logout.
   */
  set(id: string, session: SessionData, callback?: (error?: unknown) => void): Promise<void> {
    return withCallback(callback, this.#sessions.set(id, session));
  }

  /**
   * Replaces a session only if it has not been regenerated: the stored session must still have the
   * given `generation` token. Otherwise, the call fails with the code `ENOENT`.
   *
   * This method is for `@fastify/session`, which supplies the token. With Fastify, prefer
   * `balsa/fastify-session`, which also merges the changes of concurrent requests and does not need
   * express-session.
   */
  compareAndSet(
    id: string,
    generation: string,
    session: SessionData,
    callback?: (error?: unknown) => void,
  ): Promise<void> {
    return withCallback(callback, this.#sessions.compareAndSet(id, generation, session));
  }

  /** Renews the cookie and the TTL of a session. Never changes its data or creates a session. */
  override touch(
    id: string,
    session: SessionData,
    callback?: (error?: unknown) => void,
  ): Promise<void> {
    return withCallback(callback, this.#sessions.touch(id, session));
  }

  /** Deletes a session. */
  destroy(id: string, callback?: (error?: unknown) => void): Promise<void> {
    return withCallback(callback, this.#sessions.destroy(id));
  }

  /**
   * Lists all sessions in this session store, each with its `id`. The list is a consistent
   * snapshot. Sessions with a different `namespace` are not listed.
   */
  override all(
    callback?: (error: unknown, sessions?: (SessionData & { id: string })[]) => void,
  ): Promise<(SessionData & { id: string })[]> {
    return withCallback(callback, this.#sessions.all());
  }

  /**
   * Counts the sessions in this session store. Sessions with a different `namespace` are not
   * counted. The call reads every session that it counts, so avoid making it in every request.
   */
  override length(callback?: (error: unknown, length?: number) => void): Promise<number> {
    return withCallback(callback, this.#sessions.length());
  }

  /** Deletes all sessions in this session store. Sessions with a different `namespace` are kept. */
  override clear(callback?: (error?: unknown) => void): Promise<void> {
    return withCallback(callback, this.#sessions.clear());
  }

  /**
   * @internal express-session copies the session that `get` returned. This override links the copy
   * to the original, so that `set` can tell what the request changed.
   */
  override createSession(...[request, read]: Parameters<CreateSession>): ReturnType<CreateSession> {
    const session = super.createSession(request, read);
    this.#sessions.recordCopy(session, read);
    return session;
  }
}
