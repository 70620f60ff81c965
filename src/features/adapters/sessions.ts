/**
 * Stores HTTP sessions in a balsa store. The Express and Fastify session adapters both use it.
 *
 * Each session is one key, with a TTL that follows its cookie. Concurrent requests often read and
 * save the same session, and a plain overwrite would lose updates or undo a logout. This class
 * therefore remembers the version that each request read (`MergeBase`), and saves with a three-way
 * merge in a transaction: only the properties that the request changed are applied to the stored
 * session. A session that was destroyed or has expired in the meantime is not recreated.
 */

import { checkOptions, invalidValue } from '../../base/options/options.ts';
import { wallClockMs } from '../../base/time/clock.ts';
import {
  type BasicStore,
  type BasicTransaction,
  type Call,
  type CodecName,
  sizeLimitsOf,
} from '../../for-features.ts';
import { AdapterCalls } from './adapter-calls.ts';
import { KeyQueues } from './key-queues.ts';
import {
  bindToCall,
  expiryAfter,
  jsonCopyOf,
  jsonToValue,
  type OpenedStore,
  prefixOf,
  storableKey,
  valueToJson,
  whenOpen,
} from './namespace.ts';
import { type SessionStoreOptions, sessionStoreOptions } from './options.ts';

/** The session properties that the frameworks manage. */
export interface Session {
  readonly cookie?: { readonly originalMaxAge?: number | null };
  /** In @fastify/session, `regenerate` keeps the id in the store and changes the generation. */
  readonly __fastifySessionMetadata?: { readonly generation?: string };
}

/** The value stored at a session's key. */
interface SessionRecord {
  readonly id: string;
  /**
   * The expiry time in ms since 1970. Reads check it, because on etcd a key that balsa 0.7.0 or
   * earlier wrote outlives its TTL.
   */
  readonly expiresAt: number;
  readonly session: Session;
}

/** A session as one request last read or saved it. This is the base of the three-way merge. */
interface MergeBase extends Omit<SessionRecord, 'session'> {
  readonly json: string;
}

/** A read renews a session once this share of its TTL has passed, so that most reads don't write. */
const renewalShare = 0.01;

/**
 * The sessions of one namespace. The methods are documented on `SessionStore`. `S` is the
 * framework's session type.
 */
export class Sessions<S extends Session> {
  readonly #opening: Promise<OpenedStore>;
  readonly #prefix: string;
  readonly #ttlMs: number;
  #valueBytesMax: number;
  /**
   * Orders the writes to each session. A `save` that is not awaited must not be reordered with a
   * `destroy`, or be missed by a later `get`.
   */
  readonly #writes = new KeyQueues();
  readonly #limit: AdapterCalls;
  /**
   * The merge base for each session object. Also keyed by the session's cookie object, which a
   * shallow copy of the session shares.
   */
  readonly #seen = new WeakMap<object, MergeBase>();

  constructor(store: BasicStore | PromiseLike<BasicStore>, options: SessionStoreOptions) {
    const { namespace, ttlMs, timeoutMs } = checkOptions(sessionStoreOptions, options);
    this.#prefix = prefixOf('express-session', namespace);
    this.#ttlMs = ttlMs;
    this.#limit = new AdapterCalls(timeoutMs);
    this.#opening = whenOpen(store, 'express-session');
    // A session is copied synchronously in the call, possibly before the store is open, so a size
    // limit is needed from the start.
    this.#valueBytesMax = sizeLimitsOf(store).valueBytesMax;
    this.#opening.then(
      ({ valueBytesMax }) => {
        this.#valueBytesMax = valueBytesMax;
      },
      () => undefined,
    );
  }

  /**
   * Reads a session. `renews` makes the read also restart the session's TTL. `@fastify/session`
   * needs this because it has no `touch`: without its `rolling` option, a read is the only sign
   * that a session is still in use.
   */
  get(id: string, { renews }: { readonly renews?: boolean } = {}): Promise<S | null> {
    return this.#limit.run(async (call) => {
      await this.#writes.drained(id);
      const { store, codec } = bindToCall(call, await this.#opening);
      let record = valueToJson<SessionRecord>(await store.get(this.#keyOf(id)), codec);
      const isOfFastify = renews || record?.session.__fastifySessionMetadata !== undefined;
      if (isOfFastify && this.#needsRenewal(record)) {
        // Ignore a failed renewal, so that a full store can still be read. The next request tries
        // again.
        record = await this.#renew(id, call).catch(() => record);
      }
      if (!isAlive(record)) return null;
      this.#setMergeBase(record.session, mergeBaseOf(record));
      return record.session as S;
    });
  }

  async set(id: string, session: S): Promise<void> {
    await this.#save(id, session, undefined);
  }

  async compareAndSet(id: string, generation: string, session: S): Promise<void> {
    if (typeof generation !== 'string') throw invalidValue('generation', generation, 'a string');
    if (!(await this.#save(id, session, generation))) throw sessionGoneError();
  }

  async touch(id: string, session: S): Promise<void> {
    const key = this.#keyOf(id);
    const record = this.#recordOf(id, session);
    const { expiresAt } = record;
    const { cookie } = record.session as Required<Session>;
    await this.#limit.run(async (call) => {
      await this.#writes.drained(id);
      const seen = this.#findMergeBase(id, session);
      const { store, codec } = bindToCall(call, await this.#opening);
      await store.transaction(async (tx) => {
        const stored = valueToJson<SessionRecord>(await tx.get(key), codec);
        if (!isAlive(stored) || stored.expiresAt === expiresAt) return;
        if (seen !== undefined && isExtendedElsewhere(record, { seen, stored })) return;
        write(tx, key, { id, expiresAt, session: { ...stored.session, cookie } }, codec);
      });
    });
  }

  async destroy(id: string): Promise<void> {
    const key = this.#keyOf(id);
    await this.#inOrder(id, ({ store }) => store.delete(key));
  }

  all(): Promise<(S & { id: string })[]> {
    return this.#limit.run(async (call) => {
      const sessions = [];
      for await (const { id, session } of this.#records(call)) {
        sessions.push({ ...(session as S), id });
      }
      return sessions;
    });
  }

  length(): Promise<number> {
    return this.#limit.run(async (call) => {
      let count = 0;
      for await (const _ of this.#records(call)) count += 1;
      return count;
    });
  }

  clear(): Promise<void> {
    return this.#limit.run(async (call) => {
      await this.#writes.allDrained();
      await this.#write(call, ({ store }) => store.delete({ prefix: this.#prefix }));
    });
  }

  /**
   * Records that a framework copied `read`, a result of `get`, so that `copy` gets the same merge
   * base. Does nothing if `copy` already has one.
   */
  recordCopy(copy: object, read: object): void {
    const seen = this.#seen.get(read);
    if (seen && !this.#seen.has(copy)) this.#setMergeBase(copy, seen);
  }

  /**
   * Whether a session has no expiry time in its cookie, and has used up `renewalShare` of its TTL.
   */
  #needsRenewal(record: SessionRecord | undefined): record is SessionRecord {
    if (!isAlive(record) || cookieExpiryOf(record.session) !== undefined) return false;
    return record.expiresAt - wallClockMs() < (1 - renewalShare) * this.#ttlMs;
  }

  /** Restarts the TTL of a session, and resolves to its current record. Never creates a session. */
  #renew(id: string, call: Call): Promise<SessionRecord | undefined> {
    const key = this.#keyOf(id);
    return this.#write(call, ({ store, codec }) =>
      store.transaction(async (tx) => {
        const stored = valueToJson<SessionRecord>(await tx.get(key), codec);
        if (!this.#needsRenewal(stored)) return stored;
        const renewed = { ...stored, expiresAt: wallClockMs() + this.#ttlMs };
        write(tx, key, renewed, codec);
        return renewed;
      }),
    );
  }

  /**
   * Saves a session, merging it with the stored one if it was read before. Resolves to false if the
   * session no longer exists or its generation differs from the given one.
   */
  async #save(id: string, session: S, generation: string | undefined): Promise<boolean> {
    const key = this.#keyOf(id);
    const record = this.#recordOf(id, session);
    return await this.#inOrder(id, async ({ store, codec }) => {
      const seen = this.#findMergeBase(id, session);
      const isSaved = await store.transaction(async (tx) => {
        let next = record;
        if (seen !== undefined || generation !== undefined) {
          const stored = valueToJson<SessionRecord>(await tx.get(key), codec);
          // Don't recreate the session. We cannot tell whether it merely expired or was destroyed.
          if (!isAlive(stored)) return false;
          if (generation !== undefined && generation !== generationOf(stored)) return false;
          if (seen !== undefined) next = merged(record, { seen, stored });
        }
        write(tx, key, next, codec);
        return true;
      });
      if (seen !== undefined || isFrameworkSession(session))
        this.#setMergeBase(session, mergeBaseOf(record));
      return isSaved;
    });
  }

  /**
   * Runs a write after the earlier writes to the same session. A call that times out while waiting
   * stays in the queue, and its store rejects the write when it is reached.
   */
  #inOrder<T>(id: string, write: (opened: OpenedStore) => Promise<T>): Promise<T> {
    return this.#limit.run((call) => this.#writes.add(id, () => this.#write(call, write)));
  }

  /** Runs a write. If it fails, it cannot be applied after a later one, such as a logout. */
  async #write<T>(call: Call, write: (opened: OpenedStore) => Promise<T>): Promise<T> {
    const opened = bindToCall(call, await this.#opening);
    return await opened.late.run(() => write(opened), call.signal);
  }

  #setMergeBase(session: Session, seen: MergeBase): void {
    this.#seen.set(session, seen).set(Object(session.cookie), seen);
  }

  /**
   * Returns the merge base of a session. Returns `undefined` for a new session, even if it took
   * over the cookie of a previous one.
   */
  #findMergeBase(id: string, session: Session): MergeBase | undefined {
    const ofOriginal = isFrameworkSession(session)
      ? undefined
      : this.#seen.get(Object(session.cookie));
    const seen = this.#seen.get(session) ?? ofOriginal;
    return seen?.id === id ? seen : undefined;
  }

  #keyOf(id: string): string {
    return this.#prefix + storableKey(id);
  }

  /**
   * Builds the record to store. Copies the session, because the request may change it while the
   * write waits.
   */
  #recordOf(id: string, given: Session): SessionRecord {
    if (typeof given !== 'object' || given === null) {
      throw invalidValue('session', given, 'an object');
    }
    const session = jsonCopyOf(given, this.#valueBytesMax);
    return { id, expiresAt: cookieExpiryOf(session) ?? wallClockMs() + this.#ttlMs, session };
  }

  async *#records(call: Call): AsyncGenerator<SessionRecord> {
    const { store, codec } = bindToCall(call, await this.#opening);
    for await (const { value } of store.entries({ prefix: this.#prefix })) {
      const record = valueToJson<SessionRecord>(value, codec);
      if (isAlive(record)) yield record;
    }
  }
}

/**
 * Whether this is the framework's own session object for a request, rather than plain data. Avoids
 * `instanceof`, because the application may have a different copy of express-session.
 */
function isFrameworkSession(session: Session): boolean {
  return 'regenerate' in session && typeof session.regenerate === 'function';
}

function cookieExpiryOf({ cookie }: Session): number | undefined {
  const { expires } = Object(cookie);
  // The JSON form of a `Temporal.ZonedDateTime` ends in `[zone]`, which `Date.parse` cannot read.
  const end =
    typeof expires === 'number' ? expires : Date.parse(String(expires).replace(/\[.*/, ''));
  return Number.isNaN(end) ? undefined : end;
}

function generationOf({ id, session }: SessionRecord): unknown {
  return session.__fastifySessionMetadata?.generation ?? id;
}

/**
 * Creates the error for a failed `compareAndSet`. `@fastify/session` recognizes its code and clears
 * the cookie.
 */
function sessionGoneError(): Error {
  const message =
    'The session was not saved because it expired, or because another ' +
    'request destroyed or regenerated it.';
  return Object.assign(new Error(message), { code: 'ENOENT' });
}

function mergeBaseOf({ id, expiresAt, session }: SessionRecord): MergeBase {
  return { id, expiresAt, json: JSON.stringify(session) };
}

interface Versions {
  readonly seen: MergeBase;
  readonly stored: SessionRecord;
}

/**
 * Whether another request has meanwhile extended the session beyond our expiry time. A slow request
 * must not shorten the session again, unless it is deliberately ending it.
 */
function isExtendedElsewhere(own: SessionRecord, { seen, stored }: Versions): boolean {
  const isEnded = (own.session.cookie?.originalMaxAge ?? 1) <= 0;
  return !isEnded && seen.expiresAt !== stored.expiresAt && own.expiresAt < stored.expiresAt;
}

/**
 * Applies one request's changes to the stored session. Deleted properties count as changes, because
 * a logout often just removes a property.
 */
function merged(own: SessionRecord, { seen, stored }: Versions): SessionRecord {
  const before = new Map(Object.entries(JSON.parse(seen.json)));
  const properties = new Map<string, unknown>(Object.entries(stored.session));
  for (const name of before.keys()) if (!Object.hasOwn(own.session, name)) properties.delete(name);
  for (const [name, value] of Object.entries(own.session)) {
    if (isSame(value, before.get(name))) continue;
    properties.set(name, withoutRemoved(value, before.get(name), properties.get(name)));
  }
  const { expiresAt, session } = isExtendedElsewhere(own, { seen, stored }) ? stored : own;
  if (session.cookie !== undefined) properties.set('cookie', session.cookie);
  return { ...own, expiresAt, session: jsonCopyOf(Object.fromEntries(properties)) };
}

/**
 * Returns `own` without the parts, at any depth, that another request has removed. For example,
 * updating `user.name` must not bring back a `user` that a logout deleted.
 */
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

function write(tx: BasicTransaction, key: string, record: SessionRecord, codec: CodecName): void {
  const leftMs = record.expiresAt - wallClockMs();
  if (leftMs > 0) tx.set(key, jsonToValue(record, codec), expiryAfter(leftMs));
  else tx.delete(key);
}

function isAlive(record: SessionRecord | undefined): record is SessionRecord {
  return record !== undefined && record.expiresAt > wallClockMs();
}

/**
 * Passes the outcome of a promise to an optional Node.js-style callback, and returns the promise.
 * The callback is called only once, even if it throws. An error passed to it counts as handled.
 */
export function withCallback<T>(
  callback: ((error: unknown, result?: T) => void) | undefined,
  result: Promise<T>,
): Promise<T> {
  if (callback) void result.then((value) => callback(null, value), callback);
  return result;
}
