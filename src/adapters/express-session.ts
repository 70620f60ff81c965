/** `balsa/express-session`: keeps the sessions of express-session in a store. */
import { Store as BaseStore, type SessionData } from 'express-session';
import type { CodecName } from '../api/codec.js';
import type { Store, Transaction } from '../api/store.js';
import { calendarMs } from '../clock.js';
import { RaftError } from '../errors.js';
import { checkOptions, invalidValue } from '../options.js';
import { KeyQueues } from './key-queues.js';
import {
  expiryAfter,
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
  /** A `save` that nobody waits for must not overtake a `destroy`, nor be missed by a `get`. */
  readonly #writes = new KeyQueues();
  /** What was read, by the session that `get` has returned, and then by the cookie of a request. */
  readonly #reads = new WeakMap<object, Omit<SessionRecord, 'session'>>();

  /** Uses a store, and never closes it. Throws `RAFT_INVALID_OPTION`. */
  constructor(store: Store | PromiseLike<Store>, options: SessionStoreOptions = {}) {
    super();
    const { namespace, ttlMs } = checkOptions(sessionStoreOptions, options);
    this.#prefix = prefixOf('express-session', namespace);
    this.#ttlMs = ttlMs;
    this.#opening = whenOpen(store);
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
      this.#reads.set(record.session, { id, expiresAt: record.expiresAt });
      return record.session;
    });
  }

  /**
   * Saves a session as JSON. If its cookie has expired, it deletes the session. A request cannot
   * bring back a session that was destroyed after the request had read it.
   */
  set(id: string, session: SessionData, callback?: (error?: unknown) => void): Promise<void> {
    return answer(callback, async () => {
      const key = this.#keyOf(id);
      const record = this.#recordOf(id, session);
      const endWhenRead = this.#endWhenRead(id, session);
      await this.#writes.add(id, async () => {
        const { store, codec } = await this.#opening;
        await store.transaction(async (tx) => {
          // If the session is gone before its end, somebody has destroyed it.
          const isGone = endWhenRead !== undefined && (await tx.get(key)) === undefined;
          if (!isGone || endWhenRead <= calendarMs()) write(tx, key, record, codec);
        });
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
      const { expiresAt, session: touched } = this.#recordOf(id, session);
      const { cookie } = touched;
      const isEnded = (cookie?.originalMaxAge ?? 1) <= 0;
      const endWhenRead = isEnded ? undefined : this.#endWhenRead(id, session);
      await this.#writes.drained(id);
      const { store, codec } = await this.#opening;
      await store.transaction(async (tx) => {
        const stored = valueToJson<SessionRecord>(await tx.get(key), codec);
        if (!isAlive(stored) || stored.expiresAt === expiresAt) return;
        // A slow request must not take back the time that another one has given meanwhile.
        const isOvertaken = endWhenRead !== undefined && endWhenRead !== stored.expiresAt;
        if (isOvertaken && expiresAt < stored.expiresAt) return;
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
      await (await this.#opening).store.delete({ prefix: this.#prefix });
    });
  }

  /** @internal express-session copies what it has read. The cookie stays one object. */
  override createSession(...[request, read]: Parameters<CreateSession>): ReturnType<CreateSession> {
    const session = super.createSession(request, read);
    const known = this.#reads.get(read);
    if (known) this.#reads.set(session.cookie, known);
    return session;
  }

  /** `undefined` for a new session, also one that has got the cookie of the session before it. */
  #endWhenRead(id: string, { cookie }: SessionData): number | undefined {
    const read = this.#reads.get(cookie);
    return read?.id === id ? read.expiresAt : undefined;
  }

  #keyOf(id: string): string {
    return this.#prefix + storableKey(id);
  }

  /** A copy, because the request may change its session while the write waits. */
  #recordOf(id: string, given: SessionData): SessionRecord {
    if (typeof given !== 'object' || given === null) {
      throw invalidValue('session', given, 'an object');
    }
    const session = copyOf(given);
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

function copyOf(session: SessionData) {
  try {
    return JSON.parse(JSON.stringify(session));
  } catch (cause) {
    const message = `the session cannot be written as JSON: ${Object(cause).message}`;
    const details = { outcome: 'rejected' } as const;
    throw new RaftError('RAFT_VALUE_NOT_CLONEABLE', message, { cause, details });
  }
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
