/**
 * A client session: the part of the replicated state that makes writes exactly-once, by caching the
 * responses that a client has been sent (dissertation §6.3).
 *
 * A client registers once, and gives its commands serial numbers starting at 1. A batch is
 * identified by the serial number of its first command. The session caches the responses to the
 * client's recent batches. A batch that has a cached response is not applied again, and the client
 * gets the same response once more.
 *
 *              floor                          highest
 *     ---------|--------------------------------|--------------->  serial
 *     responded  response  response  -  response    not seen yet
 *      long ago                      ^ never arrived: applied when it does
 *
 * Each batch states the lowest serial number that the client is still waiting for. That
 * acknowledges all earlier responses, so `floor` rises and they are dropped.
 */
import { indexOfResponse, isDeferral } from '../../protocol/response.ts';

/** The serial numbers in a batch's header. */
export interface BatchSerials {
  readonly firstSerial: number;
  readonly count: number;
  readonly lowestSerial: number;
}

/**
 * A session as a snapshot stores it. A session with many responses spans several consecutive rows.
 */
export interface SessionRow {
  readonly clientId: number;
  /** Empty for an anonymous session. */
  readonly name: string;
  /** The owner thread. Absent if the session has none. */
  readonly owner?: string;
  readonly usedAtMs: number;
  readonly floor: number;
  readonly highest: number;
  /** The cached responses. Snapshots store this field by its name. */
  readonly answers: readonly (readonly [firstSerial: number, response: Uint8Array])[];
}

/** An immutable point-in-time copy of a session. */
export interface SessionCopy extends Omit<SessionRow, 'answers'> {
  readonly serials: readonly number[];
  readonly answers: readonly Uint8Array[];
}

export class Session {
  readonly clientId: number;
  readonly name: string;
  /**
   * The client's thread, under the same name as in its leases. Empty for a named session, and
   * before data format 7.
   */
  owner = '';
  usedAtMs: number;
  /** Responses to serial numbers below this are no longer available. It never decreases. */
  floor = 1;
  /** The highest serial number seen. */
  highest = 0;
  /** The total bytes of the cached responses. */
  byteLength = 0;
  /** The highest serial number whose response is `deferred`. */
  #lastDeferred = 0;
  /** The cached responses in arrival order, keyed by the first serial number of their batch. */
  readonly #responses = new Map<number, Uint8Array>();
  /**
   * The latest response, kept outside the Map. It is often the only one, and a Map is rebuilt each
   * time it becomes empty.
   */
  #newest: Uint8Array | undefined;
  #newestSerial = 0;

  constructor({ clientId, name, usedAtMs }: Pick<SessionRow, 'clientId' | 'name' | 'usedAtMs'>) {
    this.clientId = clientId;
    this.name = name;
    this.usedAtMs = usedAtMs;
  }

  /**
   * A copy of the session. It has two flat arrays, which are much faster to copy than an array of
   * pairs.
   */
  get copy(): SessionCopy {
    const { clientId, name, owner, usedAtMs, floor, highest } = this;
    const [serials, answers] = [[...this.#responses.keys()], [...this.#responses.values()]];
    if (this.#newest !== undefined) {
      serials.push(this.#newestSerial);
      answers.push(this.#newest);
    }
    return { clientId, name, usedAtMs, floor, highest, serials, answers, ...(owner && { owner }) };
  }

  /** The highest serial number that has identified a batch. */
  get lastSerial(): number {
    let last = Math.max(this.floor - 1, this.#newestSerial);
    for (const serial of this.#responses.keys()) last = Math.max(last, serial);
    return last;
  }

  /**
   * Whether a batch was deferred (left for the client to resend), and the client has not
   * acknowledged that yet.
   */
  get isDeferred(): boolean {
    return this.#lastDeferred >= this.floor;
  }

  /**
   * The log index of the oldest response that `forgetUpTo` can drop, or Infinity if there is none.
   */
  get oldestIndex(): number {
    const oldest = this.#responses.values().next().value ?? this.#newest;
    return oldest === undefined || isDeferral(oldest) ? Infinity : indexOfResponse(oldest);
  }

  /**
   * Drops the responses up to a log index, after which retries of their batches are rejected.
   * Deferral responses are kept.
   */
  forgetUpTo(index: number): void {
    for (const [serial, response] of this.#responses) {
      if (!this.#drop(serial, response, index)) return;
      this.#responses.delete(serial);
    }
    if (this.#newest && this.#drop(this.#newestSerial, this.#newest, index))
      this.#newest = undefined;
  }

  #drop(serial: number, response: Uint8Array, index: number): boolean {
    if (indexOfResponse(response) > index || isDeferral(response)) return false;
    this.floor = Math.max(this.floor, serial + 1);
    this.byteLength -= response.length;
    return true;
  }

  /** Returns the cached response to a batch, or `undefined` if the batch is new. */
  cachedResponse(firstSerial: number): Uint8Array | undefined {
    return firstSerial === this.#newestSerial ? this.#newest : this.#responses.get(firstSerial);
  }

  /** Caches a response. The caller must not modify its bytes afterwards. */
  keep(firstSerial: number, response: Uint8Array): void {
    if (this.#newest !== undefined) this.#responses.set(this.#newestSerial, this.#newest);
    this.#newest = response;
    this.#newestSerial = firstSerial;
    this.byteLength += response.length;
    if (isDeferral(response)) this.#lastDeferred = Math.max(this.#lastDeferred, firstSerial);
  }

  /**
   * Slides the window of serial numbers forward for an incoming batch. A batch that is longer than
   * the window widens it temporarily. Otherwise the batch would push itself out, and a retry would
   * be applied again.
   */
  open({ firstSerial, count, lowestSerial }: BatchSerials, serialWindowMax: number): void {
    this.highest = Math.max(this.highest, firstSerial + count - 1);
    const slid = Math.min(firstSerial, this.highest - serialWindowMax + 1);
    this.floor = Math.max(this.floor, lowestSerial, slid);
    // Serial numbers arrive almost in order. A late one is deleted together with those that arrived
    // before it.
    if (this.#responses.size > 0) this.#forgetBelowFloor();
    if (this.#responses.size > 0 || this.#newestSerial >= this.floor) return;
    this.byteLength = 0;
    this.#newest = undefined;
  }

  #forgetBelowFloor(): void {
    for (const [serial, response] of this.#responses) {
      if (serial >= this.floor) return;
      this.#responses.delete(serial);
      this.byteLength -= response.length;
    }
  }
}
