/** `balsa/express-session`: keeps the sessions of express-session in a store. */

import { Store as BaseStore, type SessionData } from 'express-session';
import type { CodecName } from '../api/codec.js';
import type { Store, Transaction } from '../api/store.js';
import { sizeLimitsOf } from '../api/write-limits.js';
import { checkOptions, invalidValue } from '../options/options.js';
import { calendarMs } from '../time/clock.js';
import { checkFramework } from './framework-version.js';
import { KeyQueues } from './key-queues.js';
import {
  expiryAfter,
  jsonCopyOf,
  jsonToValue,
  type OpenedStore,
  prefixOf,
  storableKey,
  valueToJson,
  whenOpen,
} from './namespace.js';
import { type SessionStoreOptions, sessionStoreOptions } from './options.js';

export type { SessionStoreOptions };

/** What a key holds. */
interface SessionRecord {
  readonly id: string;
  /** In ms since 1970. Reads check it, because etcd deletes a key late. */
  readonly expiresAt: number;
  readonly session: SessionData;
}

/** A session as a request has last read or saved it. */
interface Seen extends Omit<SessionRecord, 'session'> {
  readonly json: string;
}

/** The parameters and the result of `createSession`, whose types belong to Express. */
type CreateSession = BaseStore['createSession'];

/**
 * A store for express-session. A session ends when its cookie expires.
 *
 * Each method passes its result or its error to the callback. Without a callback, it returns a
 * promise of the result.
 *
 * @example
 * app.use(session({ store: new SessionStore(store), secret, resave: false }));
 */
export class SessionStore extends BaseStore {
  readonly #opening: Promise<OpenedStore>;
  readonly #prefix: string;
  readonly #ttlMs: number;
  #valueBytesMax: number;
  /** A `save` that nobody waits for must not overtake a `destroy`, nor be missed by a `get`. */
  readonly #writes = new KeyQueues();
  /** By the session, and by its cookie, which a shallow copy of the session shares. */
  readonly #seen = new WeakMap<object, Seen>();

  /** Uses a store, and never closes it. Throws `RAFT_INVALID_OPTION`. */
  constructor(store: Store | PromiseLike<Store>, options: SessionStoreOptions = {}) {
    super();
    checkFramework('express-session');
    const { namespace, ttlMs } = checkOptions(sessionStoreOptions, options);
    this.#prefix = prefixOf('express-session', namespace);
    this.#ttlMs = ttlMs;
    this.#opening = whenOpen(store);
    // A session is copied within its call, which may come before the store is open.
    this.#valueBytesMax = sizeLimitsOf(store).valueBytesMax;
    this.#opening.then(
      ({ valueBytesMax }) => {
        this.#valueBytesMax = valueBytesMax;
      },
      () => undefined,
    );
  }

  /** Reads a session. The result is `null` if there is none, or if it has expired. */
  get(
    id: string,
    callback?: (error: unknown, session?: SessionData | null) => void,
  ): Promise<SessionData | null> {
    return answer(callback, async () => {
      await this.#writes.drained(id);
      const { store, codec } = await this.#opening;
      const record = valueToJson<SessionRecord>(await store.get(this.#keyOf(id)), codec);
      if (!isAlive(record)) return null;
      this.#remember(record.session, seenOf(record));
      return record.session;
    });
  }

  /**
   * Saves a session as JSON. If its cookie has expired, it deletes the session. Of a session that
   * was read, it saves only the properties that were changed since, and nothing if the session has
   * been destroyed or has expired meanwhile. So a slow request cannot undo a logout.
   */
  set(id: string, session: SessionData, callback?: (error?: unknown) => void): Promise<void> {
    return answer(callback, async () => {
      const key = this.#keyOf(id);
      const record = this.#recordOf(id, session);
      await this.#writes.add(id, async () => {
        const seen = this.#lastSeen(id, session);
        const { store, codec } = await this.#opening;
        await store.transaction(async (tx) => {
          if (seen === undefined) return write(tx, key, record, codec);
          const stored = valueToJson<SessionRecord>(await tx.get(key), codec);
          // Nothing tells whether a session has only expired, or was destroyed before that.
          if (isAlive(stored)) write(tx, key, merged(record, { seen, stored }), codec);
        });
        if (seen !== undefined || isOfRequest(session)) this.#remember(session, seenOf(record));
      });
    });
  }

  /** Renews the cookie and the end of a session. It changes no data, and creates no session. */
  override touch(
    id: string,
    session: SessionData,
    callback?: (error?: unknown) => void,
  ): Promise<void> {
    return answer(callback, async () => {
      const key = this.#keyOf(id);
      const record = this.#recordOf(id, session);
      const { expiresAt } = record;
      const { cookie } = record.session;
      await this.#writes.drained(id);
      const seen = this.#lastSeen(id, session);
      const { store, codec } = await this.#opening;
      await store.transaction(async (tx) => {
        const stored = valueToJson<SessionRecord>(await tx.get(key), codec);
        if (!isAlive(stored) || stored.expiresAt === expiresAt) return;
        if (seen !== undefined && isOvertaken(record, { seen, stored })) return;
        write(tx, key, { id, expiresAt, session: { ...stored.session, cookie } }, codec);
      });
    });
  }

  /** Deletes a session. */
  destroy(id: string, callback?: (error?: unknown) => void): Promise<void> {
    return answer(callback, async () => {
      const key = this.#keyOf(id);
      await this.#writes.add(id, async () => await (await this.#opening).store.delete(key));
    });
  }

  /** Lists the sessions of this namespace as they were at one moment, each with its `id`. */
  override all(
    callback?: (error: unknown, sessions?: (SessionData & { id: string })[]) => void,
  ): Promise<(SessionData & { id: string })[]> {
    return answer(callback, async () => {
      const sessions = [];
      for await (const { id, session } of this.#records()) sessions.push({ ...session, id });
      return sessions;
    });
  }

  /** Counts the sessions that `all` would list. */
  override length(callback?: (error: unknown, length?: number) => void): Promise<number> {
    return answer(callback, async () => {
      let count = 0;
      for await (const _ of this.#records()) count += 1;
      return count;
    });
  }

  /** Deletes all sessions of this namespace. */
  override clear(callback?: (error?: unknown) => void): Promise<void> {
    return answer(callback, async () => {
      await this.#writes.allDrained();
      await (await this.#opening).store.delete({ prefix: this.#prefix });
    });
  }

  /** @internal express-session copies what it has read. */
  override createSession(...[request, read]: Parameters<CreateSession>): ReturnType<CreateSession> {
    const session = super.createSession(request, read);
    const seen = this.#seen.get(read);
    if (seen) this.#remember(session, seen);
    return session;
  }

  #remember(session: SessionData, seen: Seen): void {
    this.#seen.set(session, seen).set(Object(session.cookie), seen);
  }

  /** `undefined` for a new session, also one that has got the cookie of the session before it. */
  #lastSeen(id: string, session: SessionData): Seen | undefined {
    const ofOriginal = isOfRequest(session) ? undefined : this.#seen.get(session.cookie);
    const seen = this.#seen.get(session) ?? ofOriginal;
    return seen?.id === id ? seen : undefined;
  }

  #keyOf(id: string): string {
    return this.#prefix + storableKey(id);
  }

  /** A copy, because the request may change its session while the write waits. */
  #recordOf(id: string, given: SessionData): SessionRecord {
    if (typeof given !== 'object' || given === null) {
      throw invalidValue('session', given, 'an object');
    }
    const session = jsonCopyOf(given, this.#valueBytesMax);
    const expires = session.cookie?.expires;
    const end = typeof expires === 'number' ? expires : Date.parse(expires);
    return { id, expiresAt: Number.isNaN(end) ? calendarMs() + this.#ttlMs : end, session };
  }

  async *#records(): AsyncGenerator<SessionRecord> {
    const { store, codec } = await this.#opening;
    for await (const { value } of store.entries({ prefix: this.#prefix })) {
      const record = valueToJson<SessionRecord>(value, codec);
      if (isAlive(record)) yield record;
    }
  }
}

/** Not by `instanceof`: the application may have another copy of express-session. */
function isOfRequest(session: SessionData): boolean {
  return 'regenerate' in session && typeof session.regenerate === 'function';
}

function seenOf({ id, expiresAt, session }: SessionRecord): Seen {
  return { id, expiresAt, json: JSON.stringify(session) };
}

interface Versions {
  readonly seen: Seen;
  readonly stored: SessionRecord;
}

/** A slow request must not take back the time that another one has given meanwhile. */
function isOvertaken(own: SessionRecord, { seen, stored }: Versions): boolean {
  const isEnded = (own.session.cookie?.originalMaxAge ?? 1) <= 0;
  return !isEnded && seen.expiresAt !== stored.expiresAt && own.expiresAt < stored.expiresAt;
}

/** The stored session with the changes of one request. Many a logout only removes a property. */
function merged(own: SessionRecord, { seen, stored }: Versions): SessionRecord {
  const before = new Map(Object.entries(JSON.parse(seen.json)));
  const properties = new Map<string, unknown>(Object.entries(stored.session));
  for (const name of before.keys()) if (!Object.hasOwn(own.session, name)) properties.delete(name);
  for (const [name, value] of Object.entries(own.session)) {
    if (isSame(value, before.get(name))) continue;
    properties.set(name, withoutRemoved(value, before.get(name), properties.get(name)));
  }
  const { expiresAt, session } = isOvertaken(own, { seen, stored }) ? stored : own;
  if (session.cookie !== undefined) properties.set('cookie', session.cookie);
  return { ...own, expiresAt, session: jsonCopyOf(Object.fromEntries(properties)) };
}

/** A change of `user.lastSeen` must not bring back a `user` that was removed, at any depth. */
function withoutRemoved(own: unknown, before: unknown, stored: unknown): unknown {
  if (before && !stored && isSame(own, before)) return stored;
  if (!isObject(own) || !isObject(before)) return own;
  if (!stored) return stored;
  const kept = Object.entries(own).map(([name, value]) => {
    return [name, withoutRemoved(value, before[name], Object(stored)[name])];
  });
  return Object.fromEntries(kept);
}

function isObject(json: unknown): json is Record<string, unknown> {
  return typeof json === 'object' && json !== null && !Array.isArray(json);
}

function isSame(one: unknown, other: unknown): boolean {
  return JSON.stringify(one) === JSON.stringify(other);
}

function write(tx: Transaction, key: string, record: SessionRecord, codec: CodecName): void {
  const leftMs = record.expiresAt - calendarMs();
  if (leftMs > 0) tx.set(key, jsonToValue(record, codec), expiryAfter(leftMs));
  else tx.delete(key);
}

function isAlive(record: SessionRecord | undefined): record is SessionRecord {
  return record !== undefined && record.expiresAt > calendarMs();
}

/** Calls back once, also if the callback throws. An error that it gets counts as handled. */
function answer<T>(
  callback: ((error: unknown, result?: T) => void) | undefined,
  work: () => Promise<T>,
): Promise<T> {
  const result = work();
  if (callback) void result.then((value) => callback(null, value), callback);
  return result;
}
