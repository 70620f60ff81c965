/**
 * The sessions of all clients (`session.ts`), and when they are forgotten.
 *
 * A client that has given its session a name gets the same one when it registers again, even after
 * a restart of its process. It can repeat a batch whose answer it has lost.
 *
 * Everything here follows from the log alone, and time is what the leaders write there. So all
 * replicas know the same clients at the same index. A session that was not used for long is
 * forgotten, and so is the least recently used one when there are too many. Sessions with a name
 * have such limits for themselves. An evicted session loses its answers, but leaves its highest
 * number behind until its time is over (`evicted-names.ts`). So its repeats are refused, and not
 * done again. `answer-limits.ts` bounds the bytes of the answers.
 *
 * A session without a name also ends with its owner. Its id is never given again, so a batch that
 * is still on its way is refused.
 */

import { type StoreBounds, storeBounds } from '../bounds.js';
import { type StoreLimits, type StoreSettings, storeLimitsOf } from '../settings.js';
import type { Budget, Work } from '../work.js';
import { countedBytesOf, deferringRules, mayLoseAnswers } from './answer-limits.js';
import { EvictedNames } from './evicted-names.js';
import { type BatchSerials, Session, type SessionCopy, type SessionRow } from './session.js';
import { SessionOwners } from './session-owners.js';

/** The sessions of one moment. Their rows are made while they are read. */
export interface SessionsSnapshot extends Iterable<SessionRow> {
  readonly rowCount: number;
}

/** Sessions that share the limits of a table. */
class Group {
  /** From least to most recently used; a Map keeps the order of insertion. */
  readonly sessions: Map<number, Session> = new Map();
  readonly named: Map<string, Session> = new Map();
  readonly owners: SessionOwners = new SessionOwners();
  /** Above it, whole sessions are evicted. Only rules before `deferringRules` have such a limit. */
  bytesMax = Infinity;
  #byteLength = 0;
  /** The sum of `countedBytesOf`. */
  #countedBytes = 0;
  /** No session was last used before. */
  #oldestMs = 0;
  #newest: Session | undefined;
  readonly #bounds: StoreBounds;
  readonly #onEvicted: ((session: Session) => void) | undefined;

  /** `onEvicted` hears of each session that is forgotten before its time is over. */
  constructor(bounds: StoreBounds, onEvicted?: (session: Session) => void) {
    this.#bounds = bounds;
    this.#onEvicted = onEvicted;
  }

  /** It becomes the most recently used one. */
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
    this.#count(session, -1);
    session.open(batch, serialWindowMax);
    this.#count(session, 1);
    this.#watch(session);
  }

  remove(session: Session): void {
    this.sessions.delete(session.clientId);
    this.named.delete(session.name);
    this.#count(session, -1);
    this.owners.remove(session);
  }

  own(session: Session, owner: string): void {
    this.owners.add(session, owner);
    this.#watch(session);
  }

  #watch(session: Session): void {
    if (countedBytesOf(session, this.#bounds) > 0) this.owners.watch(session);
  }

  keep(session: Session, firstSerial: number, answer: Uint8Array): void {
    this.#count(session, -1);
    session.keep(firstSerial, answer);
    this.#count(session, 1);
    this.#watch(session);
  }

  get countedBytes(): number {
    return this.#countedBytes;
  }

  /** Drops the oldest answers of the sessions that may lose some, until these have `keptBytes`. */
  dropAnswers(mayLose: (session: Session) => boolean): void {
    const counted = (one: Session): number => countedBytesOf(one, this.#bounds);
    const losers = [...this.sessions.values()].filter((one) => counted(one) && mayLose(one));
    const bytesOf = (): number => losers.reduce((sum, one) => sum + counted(one), 0);
    // The steps grow, so that few of them reach any index.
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
    this.#countedBytes += sign * countedBytesOf(session, this.#bounds);
  }

  /**
   * Forgets the sessions that were not used since `sinceMs`, and those above a limit. False if more
   * than `countMax` have to go.
   */
  forget(sinceMs: number, sizeMax: number, countMax: number = this.sessions.size): boolean {
    // A Map that has lost many entries at its front takes long to find the first one.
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
  #defers = false;
  readonly evicted: EvictedNames = new EvictedNames();
  /** Ids are given in order, from 1, and never twice. */
  lastClientId = 0;
  readonly #bounds: StoreBounds;
  readonly #unnamed: Group;
  /** A program relies on a name for days. So clients without one never push it out. */
  readonly #named: Group;

  constructor(settings?: Partial<StoreSettings>, bounds: StoreBounds = storeBounds) {
    this.#bounds = bounds;
    this.#unnamed = new Group(bounds);
    this.#named = new Group(bounds, ({ name, lastSerial: serial, usedAtMs }) => {
      if (serial > 0) this.evicted.add(name, { serial, usedAtMs });
    });
    this.#limits = storeLimitsOf(settings);
    this.#follow(settings?.rules);
  }

  #follow(rules = 0): void {
    this.#defers = rules >= deferringRules;
    for (const group of [this.#unnamed, this.#named]) {
      group.bytesMax = this.#defers ? Infinity : this.#crowdedBytesOf(group);
    }
  }

  /** Whether the present rules defer batches. The earlier ones evict sessions instead. */
  get defers(): boolean {
    return this.#defers;
  }

  /** Of the answers that the sessions without a name keep. */
  get allBytes(): number {
    return this.#unnamed.countedBytes;
  }

  /** The log has new limits. A lower one may evict many sessions, so this work may pause. */
  *limitTo(limits: StoreSettings, nowMs: number, budget: Budget): Work {
    this.#limits = limits;
    this.#follow(limits.rules);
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
   * Opens a session, or finds the one with this name. An evicted name begins anew, as the logs of
   * data format 2 require; see `resume`.
   *
   * The id is not the log index of the registration, because many clients may register in one
   * entry.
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
   * As `register`, but the session of an evicted name refuses the numbers that it has seen.
   * `undefined`: the name is new, and no more names can be remembered.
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

  /** Whether it remembers any session with a name. */
  get hasNames(): boolean {
    return this.#named.sessions.size + this.evicted.size > 0;
  }

  /** See `Session.isDeferred`. */
  isDeferred(clientId: number): boolean {
    return this.#unnamed.sessions.get(clientId)?.isDeferred === true;
  }

  /** Empty if the session has none, or is gone. */
  nameOf(clientId: number): string {
    return this.#named.sessions.get(clientId)?.name ?? '';
  }

  /** The answer to the serial number 1 of a named session, if that was used. It changes nothing. */
  firstAnswerOf(name: string, nowMs: number): Uint8Array | 'forgotten' | undefined {
    const session = this.#named.named.get(name);
    const { usedAtMs = -Infinity } = session ?? this.evicted.find(name) ?? {};
    if (usedAtMs < nowMs - this.#limits.sessionTtlMs) return undefined;
    return session?.floor === 1 ? session.recall(1) : 'forgotten';
  }

  get owners(): SessionOwners {
    return this.#unnamed.owners;
  }

  /** Gives a session its owner, unless it has one, has a name, or is gone. */
  own(clientId: number, owner: string): void {
    const session = this.#unnamed.sessions.get(clientId);
    if (session) this.#unnamed.own(session, owner);
  }

  /** The owner has ended, so nobody will ask for its answers. */
  endOwner(owner: string): void {
    for (const session of this.owners.of(owner)) this.#unnamed.remove(session);
  }

  /** The same for many. `hasEnded` is asked about each session without a name. */
  *endAll(hasEnded: (owner: string) => boolean, budget: Budget): Work {
    for (const session of this.#unnamed.sessions.values()) {
      if (hasEnded(session.owner)) this.#unnamed.remove(session);
      if (budget.spend()) yield;
    }
  }

  /** Forgets some evicted names whose time is over. Call it for each entry of the log. */
  sweep(index: number, nowMs: number): void {
    if (this.evicted.size > 0) this.evicted.sweep(index, nowMs - this.#limits.sessionTtlMs);
  }

  /**
   * Makes a session ready for a batch, and the most recently used one. `undefined` if it is gone.
   */
  open(clientId: number, batch: BatchSerials, nowMs: number): Session | undefined {
    for (const group of [this.#unnamed, this.#named]) {
      group.forget(nowMs - this.#limits.sessionTtlMs, this.#limits.sessionsMax);
      const session = group.sessions.get(clientId);
      if (session === undefined) continue;
      group.open(session, batch, this.#limits.serialWindowMax);
      if (this.#defers && group.countedBytes > this.#crowdedBytesOf(group)) {
        const silentMs = (one: Session): number => (one === session ? 0 : nowMs - one.usedAtMs);
        group.dropAnswers((one) => mayLoseAnswers(one, silentMs(one), this.#bounds));
      }
      return group.use(session, nowMs);
    }
    return undefined;
  }

  /** Keeps the answer to the first batch that has this serial number. */
  keep(session: Session, firstSerial: number, answer: Uint8Array): void {
    this.#groupOf(session.name).keep(session, firstSerial, answer);
  }

  /** All sessions of this moment, from least to most recently used; those with a name come last. */
  get snapshot(): SessionsSnapshot {
    const all = [...this.#unnamed.sessions.values(), ...this.#named.sessions.values()];
    const copies = all.map(({ copy }) => copy);
    const { rowAnswersMax } = this.#bounds;
    return {
      rowCount: copies.reduce((sum, copy) => sum + rowCountOf(copy, rowAnswersMax), 0),
      *[Symbol.iterator]() {
        for (const copy of copies) yield* rowsOf(copy, rowAnswersMax);
      },
    };
  }

  /** Adds a row of a snapshot. Its session becomes the most recently used one. */
  restore(row: SessionRow): void {
    const group = this.#groupOf(row.name);
    const { floor, highest, usedAtMs } = row;
    const session =
      group.sessions.get(row.clientId) ??
      group.add(Object.assign(new Session(row), { floor, highest }), usedAtMs);
    group.own(session, row.owner ?? '');
    for (const [firstSerial, answer] of row.answers) group.keep(session, firstSerial, answer);
  }

  #crowdedBytesOf(group: Group): number {
    return group === this.#named ? this.#bounds.namedBytes : this.#bounds.allBytes;
  }

  #groupOf(name: string): Group {
    return name === '' ? this.#unnamed : this.#named;
  }
}

function rowCountOf({ answers }: SessionCopy, rowAnswersMax: number): number {
  return Math.max(1, Math.ceil(answers.length / rowAnswersMax));
}

function* rowsOf(copy: SessionCopy, rowAnswersMax: number): Generator<SessionRow> {
  const { serials, answers, ...head } = copy;
  for (let row = 0; row < rowCountOf(copy, rowAnswersMax); row += 1) {
    const from = row * rowAnswersMax;
    const part = answers.slice(from, from + rowAnswersMax);
    yield { ...head, answers: part.map((answer, at) => [serials[from + at] ?? 0, answer]) };
  }
}
