/**
 * The part of the replicated state that makes writes exactly-once: it remembers what each client
 * was already told (dissertation §6.3).
 *
 * A client registers once and numbers its commands from 1. The number of the first command names
 * the batch. For each client the table keeps the answers to its last batches. A batch that has an
 * answer is not applied again. The client is told the first answer once more.
 *
 *              floor                    highest
 *     ---------|--------------------------|--------------->  serial
 *      answered  answer  answer  -  answer    not seen yet
 *      long ago                  ^ never arrived: applied when it does
 *
 * A client that has given its session a name gets the same one when it registers again, even after
 * a restart of its process. It can repeat a batch whose answer it has lost.
 *
 * Everything here follows from the log alone, and time is what the leaders write there. So all
 * replicas know the same clients at the same index. A session that was not used for long is
 * forgotten, and so is the least recently used one when there are too many, or too many answers.
 * Sessions with a name have such limits for themselves. One that is evicted loses its answers, but
 * leaves its highest number behind until its time is over (`evicted-names.ts`). So its repeats are
 * refused, and not done again.
 */
import { type StoreLimits, storeLimitsOf } from '../settings.js';
import type { Budget, Work } from '../work.js';
import { EvictedNames } from './evicted-names.js';

/** Bytes of all answers that are kept for repeats. */
const answerBytesMax = 2 ** 26;
/** Answers in one row of a snapshot. */
const rowAnswersMax = 512;
/** Sessions that a lower limit evicts between two looks at the budget. */
const evictedAtOnce = 1_024;

/** The serial numbers of a batch, as its header gives them. */
export interface BatchSerials {
  readonly firstSerial: number;
  readonly count: number;
  readonly lowestSerial: number;
}

/** A session in a snapshot. One with many answers has several rows, which follow each other. */
export interface SessionRow {
  readonly clientId: number;
  /** Empty for a session without a name. */
  readonly name: string;
  readonly usedAtMs: number;
  readonly floor: number;
  readonly highest: number;
  readonly answers: readonly (readonly [firstSerial: number, answer: Uint8Array])[];
}

/** The sessions of one moment. Their rows are made while they are read. */
export interface SessionsSnapshot extends Iterable<SessionRow> {
  readonly rowCount: number;
}

/** A session of one moment. Nothing in it changes later. */
interface SessionCopy extends Omit<SessionRow, 'answers'> {
  readonly serials: readonly number[];
  readonly answers: readonly Uint8Array[];
}

export class Session {
  readonly clientId: number;
  readonly name: string;
  usedAtMs: number;
  /** Numbers below it are forgotten. Never goes back. */
  floor = 1;
  /** The newest number seen. */
  highest = 0;
  /** Bytes of all answers. */
  byteLength = 0;
  /** By the first number of their batch, in the order in which the batches came. */
  readonly #answers = new Map<number, Uint8Array>();
  /** The last one stands apart. Often it is the only one, and a Map that empties is rebuilt. */
  #newest: Uint8Array | undefined;
  #newestSerial = 0;

  constructor({ clientId, name, usedAtMs }: Pick<SessionRow, 'clientId' | 'name' | 'usedAtMs'>) {
    this.clientId = clientId;
    this.name = name;
    this.usedAtMs = usedAtMs;
  }

  /** Two flat lists are copied much faster than a list of pairs. */
  get copy(): SessionCopy {
    const { clientId, name, usedAtMs, floor, highest } = this;
    const [serials, answers] = [[...this.#answers.keys()], [...this.#answers.values()]];
    if (this.#newest !== undefined) {
      serials.push(this.#newestSerial);
      answers.push(this.#newest);
    }
    return { clientId, name, usedAtMs, floor, highest, serials, answers };
  }

  /** The highest number that has named a batch. */
  get lastSerial(): number {
    let last = Math.max(this.floor - 1, this.#newestSerial);
    for (const serial of this.#answers.keys()) last = Math.max(last, serial);
    return last;
  }

  /** The first answer to a batch; `undefined` for a new one. */
  recall(firstSerial: number): Uint8Array | undefined {
    return firstSerial === this.#newestSerial ? this.#newest : this.#answers.get(firstSerial);
  }

  /** Keeps an answer, which must never change. */
  keep(firstSerial: number, answer: Uint8Array): void {
    if (this.#newest !== undefined) this.#answers.set(this.#newestSerial, this.#newest);
    this.#newest = answer;
    this.#newestSerial = firstSerial;
    this.byteLength += answer.length;
  }

  /**
   * Moves the window to a batch. A batch that is longer than the window widens it for a while.
   * Otherwise it would push itself out, and would be applied again when it is repeated.
   */
  open({ firstSerial, count, lowestSerial }: BatchSerials, serialWindowMax: number): void {
    this.highest = Math.max(this.highest, firstSerial + count - 1);
    const slid = Math.min(firstSerial, this.highest - serialWindowMax + 1);
    this.floor = Math.max(this.floor, lowestSerial, slid);
    // The numbers are nearly in order. A late one is deleted together with those before it.
    if (this.#answers.size > 0) this.#forgetBelowFloor();
    if (this.#answers.size > 0 || this.#newestSerial >= this.floor) return;
    this.byteLength = 0;
    this.#newest = undefined;
  }

  #forgetBelowFloor(): void {
    for (const [serial, answer] of this.#answers) {
      if (serial >= this.floor) return;
      this.#answers.delete(serial);
      this.byteLength -= answer.length;
    }
  }
}

/** Sessions that share the limits of a table. */
class Group {
  /** From least to most recently used; a Map keeps the order of insertion. */
  readonly sessions: Map<number, Session> = new Map();
  readonly named: Map<string, Session> = new Map();
  #byteLength = 0;
  /** No session was last used before. */
  #oldestMs = 0;
  #newest: Session | undefined;
  readonly #onEvicted: ((session: Session) => void) | undefined;

  /** `onEvicted` hears of each session that is forgotten before its time is over. */
  constructor(onEvicted?: (session: Session) => void) {
    this.#onEvicted = onEvicted;
  }

  /** It becomes the most recently used one. */
  add(session: Session, nowMs: number): Session {
    session.usedAtMs = nowMs;
    this.#newest = session;
    this.sessions.set(session.clientId, session);
    if (session.name !== '') this.named.set(session.name, session);
    this.#byteLength += session.byteLength;
    return session;
  }

  /** Marks a session of this group as the most recently used. Usually it already is. */
  use(session: Session, nowMs: number): Session {
    session.usedAtMs = nowMs;
    if (session === this.#newest) return session;
    this.remove(session);
    return this.add(session, nowMs);
  }

  open(session: Session, batch: BatchSerials, serialWindowMax: number): void {
    this.#byteLength -= session.byteLength;
    session.open(batch, serialWindowMax);
    this.#byteLength += session.byteLength;
  }

  remove(session: Session): void {
    this.sessions.delete(session.clientId);
    this.named.delete(session.name);
    this.#byteLength -= session.byteLength;
  }

  keep(session: Session, firstSerial: number, answer: Uint8Array): void {
    session.keep(firstSerial, answer);
    this.#byteLength += answer.length;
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
    const isFull = this.sessions.size > sizeMax || this.#byteLength > answerBytesMax;
    return this.#oldestMs < sinceMs || isFull;
  }
}

export class SessionTable {
  #limits: StoreLimits;
  readonly evicted: EvictedNames = new EvictedNames();
  /** Ids are given in order, from 1, and never twice. */
  lastClientId = 0;
  readonly #unnamed = new Group();
  /** A program relies on a name for days. So clients without one never push it out. */
  readonly #named = new Group(({ name, lastSerial: serial, usedAtMs }) => {
    if (serial > 0) this.evicted.add(name, { serial, usedAtMs });
  });

  constructor(limits?: Partial<StoreLimits>) {
    this.#limits = storeLimitsOf(limits);
  }

  /** The log has new limits. A lower one may evict many sessions, so this work may pause. */
  *limitTo(limits: StoreLimits, nowMs: number, budget: Budget): Work {
    this.#limits = limits;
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
    return {
      rowCount: copies.reduce((sum, copy) => sum + rowCountOf(copy), 0),
      *[Symbol.iterator]() {
        for (const copy of copies) yield* rowsOf(copy);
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
    for (const [firstSerial, answer] of row.answers) group.keep(session, firstSerial, answer);
  }

  #groupOf(name: string): Group {
    return name === '' ? this.#unnamed : this.#named;
  }
}

function rowCountOf({ answers }: SessionCopy): number {
  return Math.max(1, Math.ceil(answers.length / rowAnswersMax));
}

function* rowsOf(copy: SessionCopy): Generator<SessionRow> {
  const { serials, answers, ...head } = copy;
  for (let row = 0; row < rowCountOf(copy); row += 1) {
    const from = row * rowAnswersMax;
    const part = answers.slice(from, from + rowAnswersMax);
    yield { ...head, answers: part.map((answer, at) => [serials[from + at] ?? 0, answer]) };
  }
}
