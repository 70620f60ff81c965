/**
 * The replicated table of client sessions, with their expiry and eviction. A session caches the
 * responses to a client's writes, so that a retry is not applied twice (`session.ts`).
 *
 * A session is anonymous or named. A client that registers under a name gets the same session
 * again, even after its process restarts, so it can retry a batch whose response it lost.
 *
 * Everything here is derived from the log alone, including the time, so all replicas know the same
 * clients at the same index. A session expires when it has been idle for too long, and the least
 * recently used one is evicted when there are too many. Named and anonymous sessions are limited
 * separately. An evicted named session loses its responses, but its highest serial number is kept
 * until it would have expired (`evicted-names.ts`), so its retries are rejected rather than applied
 * again. `response-limits.ts` limits the bytes of cached responses.
 *
 * An anonymous session is also removed when its owner, the client's thread, exits. Its id is never
 * reused, so a batch that is still in flight is rejected.
 */

import { type StoreBounds, storeBounds } from '../bounds.ts';
import { type StoreLimits, type StoreSettings, storeLimitsOf } from '../settings.ts';
import type { Budget, Work } from '../work.ts';
import { EvictedNames } from './evicted-names.ts';
import { countedBytesOf, deferringRules, mayLoseResponses } from './response-limits.ts';
import { type BatchSerials, Session, type SessionCopy, type SessionRow } from './session.ts';
import { SessionOwners } from './session-owners.ts';

/** A point-in-time copy of all sessions. The rows are built lazily, during iteration. */
export interface SessionsSnapshot extends Iterable<SessionRow> {
  readonly rowCount: number;
}

/** An LRU set of sessions that share their limits: either all named or all anonymous ones. */
class SessionGroup {
  /** The sessions by client id, from least to most recently used. A Map keeps insertion order. */
  readonly sessions: Map<number, Session> = new Map();
  readonly named: Map<string, Session> = new Map();
  readonly owners: SessionOwners = new SessionOwners();
  /**
   * Above this many bytes of responses, whole sessions are evicted. Only rules before
   * `deferringRules` have this limit.
   */
  bytesMax = Infinity;
  /** The sum of `countedBytesOf` over all sessions. */
  countedBytes = 0;
  /** Above this many counted bytes, the sessions are crowded. */
  readonly crowdedBytes: number;
  #byteLength = 0;
  /** A lower bound on the `usedAtMs` of all sessions. */
  #oldestMs = 0;
  #newest: Session | undefined;
  readonly #bounds: StoreBounds;
  readonly #onEvicted: ((session: Session) => void) | undefined;

  /** `onEvicted` is called for each session that is removed before it has expired. */
  constructor(bounds: StoreBounds, crowdedBytes: number, onEvicted?: (session: Session) => void) {
    this.crowdedBytes = crowdedBytes;
    this.#bounds = bounds;
    this.#onEvicted = onEvicted;
  }

  /** Adds a session as the most recently used one. */
  add(session: Session, nowMs: number): Session {
    session.usedAtMs = nowMs;
    this.#newest = session;
    this.sessions.set(session.clientId, session);
    if (session.name !== '') this.named.set(session.name, session);
    this.#count(session, 1);
    return session;
  }

  /** Marks a session of this group as the most recently used. Usually it already is. */
  use(session: Session, nowMs: number): Session {
    session.usedAtMs = nowMs;
    if (session === this.#newest) return session;
    this.#newest = session;
    this.sessions.delete(session.clientId);
    this.sessions.set(session.clientId, session);
    return session;
  }

  open(session: Session, batch: BatchSerials, serialWindowMax: number): void {
    const bytesBefore = session.byteLength;
    session.open(batch, serialWindowMax);
    this.#recount(session, bytesBefore);
  }

  remove(session: Session): void {
    this.sessions.delete(session.clientId);
    this.named.delete(session.name);
    this.#count(session, -1);
    this.owners.remove(session);
  }

  setOwner(session: Session, owner: string): void {
    this.owners.add(session, owner);
    this.#watch(session);
  }

  #watch(session: Session): void {
    if (countedBytesOf(session.byteLength, this.#bounds) > 0) this.owners.watch(session);
  }

  keep(session: Session, firstSerial: number, response: Uint8Array): void {
    const bytesBefore = session.byteLength;
    session.keep(firstSerial, response);
    this.#recount(session, bytesBefore);
  }

  /** Updates the totals after a batch has changed the size of a session. */
  #recount(session: Session, bytesBefore: number): void {
    const { byteLength } = session;
    const bounds = this.#bounds;
    this.#byteLength += byteLength - bytesBefore;
    if (Math.max(byteLength, bytesBefore) <= bounds.uncountedBytes) return;
    this.countedBytes += countedBytesOf(byteLength, bounds) - countedBytesOf(bytesBefore, bounds);
    this.#watch(session);
  }

  /**
   * Drops the oldest responses of the sessions that `mayLose` selects, until they total at most
   * `keptBytes`.
   */
  dropResponses(mayLose: (session: Session) => boolean): void {
    const counted = (one: Session): number => countedBytesOf(one.byteLength, this.#bounds);
    const losers = [...this.sessions.values()].filter((one) => counted(one) && mayLose(one));
    const bytesOf = (): number => losers.reduce((sum, one) => sum + counted(one), 0);
    // The step doubles each time, so that a few iterations reach any log index.
    for (let step = 0; bytesOf() > this.#bounds.keptBytes; step = 2 * step + 1) {
      const oldest = losers.reduce((min, { oldestIndex }) => Math.min(min, oldestIndex), Infinity);
      if (oldest === Infinity) return;
      for (const session of losers) {
        this.#count(session, -1);
        session.forgetUpTo(oldest + step);
        this.#count(session, 1);
      }
    }
  }

  #count(session: Session, sign: 1 | -1): void {
    this.#byteLength += sign * session.byteLength;
    this.countedBytes += sign * countedBytesOf(session.byteLength, this.#bounds);
  }

  /**
   * Removes the sessions that have not been used since `sinceMs`, and evicts those above a limit.
   * Returns false if it stopped after `countMax` sessions with more still to remove.
   */
  forget(sinceMs: number, sizeMax: number, countMax: number = this.sessions.size): boolean {
    // Check first, because starting to iterate is slow in a Map that has lost many entries at its
    // front.
    if (!this.#mustForget(sinceMs, sizeMax)) return true;
    const sizeMin = this.sessions.size - countMax;
    for (const session of this.sessions.values()) {
      this.#oldestMs = session.usedAtMs;
      if (!this.#mustForget(sinceMs, sizeMax)) return true;
      if (this.sessions.size === sizeMin) return false;
      this.remove(session);
      if (session.usedAtMs >= sinceMs) this.#onEvicted?.(session);
    }
    return true;
  }

  #mustForget(sinceMs: number, sizeMax: number): boolean {
    const isFull = this.sessions.size > sizeMax || this.#byteLength > this.bytesMax;
    return this.#oldestMs < sinceMs || isFull;
  }
}

export class SessionTable {
  #limits: StoreLimits;
  /**
   * Whether the current rules defer batches when responses take too much space. Earlier rules evict
   * sessions instead.
   */
  defers = false;
  readonly evicted: EvictedNames = new EvictedNames();
  /** The last client id that was assigned. Ids are assigned in order from 1, and never reused. */
  lastClientId = 0;
  readonly #bounds: StoreBounds;
  readonly #unnamed: SessionGroup;
  /**
   * Applications rely on a named session for days, so anonymous sessions never cause its eviction.
   */
  readonly #named: SessionGroup;

  constructor(settings?: Partial<StoreSettings>, bounds: StoreBounds = storeBounds) {
    this.#bounds = bounds;
    this.#unnamed = new SessionGroup(bounds, bounds.allBytes);
    this.#named = new SessionGroup(
      bounds,
      bounds.namedBytes,
      ({ name, lastSerial: serial, usedAtMs }) => {
        if (serial > 0) this.evicted.add(name, { serial, usedAtMs });
      },
    );
    this.#limits = storeLimitsOf(settings);
    this.#applyRules(settings?.rules);
  }

  #applyRules(rules = 0): void {
    this.defers = rules >= deferringRules;
    for (const group of [this.#unnamed, this.#named]) {
      group.bytesMax = this.defers ? Infinity : group.crowdedBytes;
    }
  }

  /** The counted bytes of the responses that all anonymous sessions cache. */
  get allBytes(): number {
    return this.#unnamed.countedBytes;
  }

  /**
   * Applies new limits from the log. A lower limit may evict many sessions, so the work may pause.
   */
  *limitTo(limits: StoreSettings, nowMs: number, budget: Budget): Work {
    this.#limits = limits;
    this.#applyRules(limits.rules);
    const { evictedAtOnce } = this.#bounds;
    const sinceMs = nowMs - limits.sessionTtlMs;
    for (const group of [this.#unnamed, this.#named]) {
      while (!group.forget(sinceMs, limits.sessionsMax, evictedAtOnce)) {
        if (budget.spend(evictedAtOnce)) yield;
      }
    }
  }

  get size(): number {
    return this.#unnamed.sessions.size + this.#named.sessions.size;
  }

  /**
   * Opens a session, or returns the existing one with this name. An evicted name starts from
   * scratch, as logs of data format 2 require. See `resume` for the current behavior.
   *
   * The client id is a counter and not the log index of the registration, because many clients may
   * register in one entry.
   */
  register(name: string, nowMs: number): Session {
    const group = this.#groupOf(name);
    group.forget(nowMs - this.#limits.sessionTtlMs, this.#limits.sessionsMax);
    const known = group.named.get(name);
    if (known !== undefined) return group.use(known, nowMs);
    group.forget(nowMs - this.#limits.sessionTtlMs, this.#limits.sessionsMax - 1);
    this.lastClientId += 1;
    return group.add(new Session({ clientId: this.lastClientId, name, usedAtMs: nowMs }), nowMs);
  }

  /**
   * Like `register`, but if the name was evicted, the new session rejects the serial numbers that
   * the old one had seen. Returns `undefined` if the name is new and the table of evicted names is
   * full.
   */
  resume(name: string, nowMs: number): Session | undefined {
    const sinceMs = nowMs - this.#limits.sessionTtlMs;
    this.#named.forget(sinceMs, this.#limits.sessionsMax);
    if (name === '' || this.#named.named.has(name)) return this.register(name, nowMs);
    const before = this.evicted.take(name);
    if (before === undefined && this.evicted.size >= this.#limits.evictedNamesMax) return undefined;
    const session = this.register(name, nowMs);
    if (before === undefined || before.usedAtMs < sinceMs) return session;
    return Object.assign(session, { floor: before.serial + 1, highest: before.serial });
  }

  /** Whether there is any named session, live or evicted. */
  get hasNames(): boolean {
    return this.#named.sessions.size + this.evicted.size > 0;
  }

  /** See `Session.isDeferred`. */
  isDeferred(clientId: number): boolean {
    return this.#unnamed.sessions.get(clientId)?.isDeferred === true;
  }

  /** Returns a session's name, or an empty string if it is anonymous or no longer exists. */
  nameOf(clientId: number): string {
    return this.#named.sessions.get(clientId)?.name ?? '';
  }

  /**
   * Returns a named session's response to serial number 1, `'forgotten'` if that response is gone,
   * or `undefined` if the number was not used or the session has expired. Does not modify the
   * table.
   */
  firstResponseOf(name: string, nowMs: number): Uint8Array | 'forgotten' | undefined {
    const session = this.#named.named.get(name);
    const { usedAtMs = -Infinity } = session ?? this.evicted.find(name) ?? {};
    if (usedAtMs < nowMs - this.#limits.sessionTtlMs) return undefined;
    return session?.floor === 1 ? session.cachedResponse(1) : 'forgotten';
  }

  get owners(): SessionOwners {
    return this.#unnamed.owners;
  }

  /**
   * Sets a session's owner thread. Does nothing if the session has an owner, is named, or is gone.
   */
  setOwner(clientId: number, owner: string): void {
    const session = this.#unnamed.sessions.get(clientId);
    if (session) this.#unnamed.setOwner(session, owner);
  }

  /**
   * Removes the sessions of an owner that has exited, since nobody will request their responses.
   */
  endOwner(owner: string): void {
    for (const session of this.owners.of(owner)) this.#unnamed.remove(session);
  }

  /** Removes every anonymous session for whose owner `hasEnded` returns true. */
  *endAll(hasEnded: (owner: string) => boolean, budget: Budget): Work {
    for (const session of this.#unnamed.sessions.values()) {
      if (hasEnded(session.owner)) this.#unnamed.remove(session);
      if (budget.spend()) yield;
    }
  }

  /** Removes the expired evicted names of one shard. Call this for each log entry. */
  sweep(index: number, nowMs: number): void {
    if (this.evicted.size > 0) this.evicted.sweep(index, nowMs - this.#limits.sessionTtlMs);
  }

  /**
   * Prepares a session for a batch, and marks it as the most recently used. Returns `undefined` if
   * the session no longer exists.
   */
  open(clientId: number, batch: BatchSerials, nowMs: number): Session | undefined {
    for (const group of [this.#unnamed, this.#named]) {
      group.forget(nowMs - this.#limits.sessionTtlMs, this.#limits.sessionsMax);
      const session = group.sessions.get(clientId);
      if (session === undefined) continue;
      group.open(session, batch, this.#limits.serialWindowMax);
      if (this.defers && group.countedBytes > group.crowdedBytes) {
        const silentMs = (one: Session): number => (one === session ? 0 : nowMs - one.usedAtMs);
        group.dropResponses((one) => mayLoseResponses(one, silentMs(one), this.#bounds));
      }
      return group.use(session, nowMs);
    }
    return undefined;
  }

  /** Caches the response to the first batch that arrived with this serial number. */
  keep(session: Session, firstSerial: number, response: Uint8Array): void {
    this.#groupOf(session.name).keep(session, firstSerial, response);
  }

  /**
   * A copy of all sessions: the anonymous ones and then the named ones, each from least to most
   * recently used.
   */
  get snapshot(): SessionsSnapshot {
    const all = [...this.#unnamed.sessions.values(), ...this.#named.sessions.values()];
    const copies = all.map(({ copy }) => copy);
    const { rowResponsesMax } = this.#bounds;
    return {
      rowCount: copies.reduce((sum, copy) => sum + rowCountOf(copy, rowResponsesMax), 0),
      *[Symbol.iterator]() {
        for (const copy of copies) yield* rowsOf(copy, rowResponsesMax);
      },
    };
  }

  /** Restores one row of a snapshot. Its session becomes the most recently used one. */
  restore(row: SessionRow): void {
    const group = this.#groupOf(row.name);
    const { floor, highest, usedAtMs } = row;
    const session =
      group.sessions.get(row.clientId) ??
      group.add(Object.assign(new Session(row), { floor, highest }), usedAtMs);
    group.setOwner(session, row.owner ?? '');
    for (const [firstSerial, response] of row.answers) group.keep(session, firstSerial, response);
  }

  #groupOf(name: string): SessionGroup {
    return name === '' ? this.#unnamed : this.#named;
  }
}

function rowCountOf({ answers }: SessionCopy, rowResponsesMax: number): number {
  return Math.max(1, Math.ceil(answers.length / rowResponsesMax));
}

function* rowsOf(copy: SessionCopy, rowResponsesMax: number): Generator<SessionRow> {
  const { serials, answers, ...head } = copy;
  for (let row = 0; row < rowCountOf(copy, rowResponsesMax); row += 1) {
    const from = row * rowResponsesMax;
    const part = answers.slice(from, from + rowResponsesMax);
    yield { ...head, answers: part.map((response, at) => [serials[from + at] ?? 0, response]) };
  }
}
