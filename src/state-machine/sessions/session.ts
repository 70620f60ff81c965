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
 */
import { indexOfAnswer, isDeferral } from '../../protocol/answer.js';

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
  /** Absent if it has none. */
  readonly owner?: string;
  readonly usedAtMs: number;
  readonly floor: number;
  readonly highest: number;
  readonly answers: readonly (readonly [firstSerial: number, answer: Uint8Array])[];
}

/** A session of one moment. Nothing in it changes later. */
export interface SessionCopy extends Omit<SessionRow, 'answers'> {
  readonly serials: readonly number[];
  readonly answers: readonly Uint8Array[];
}

export class Session {
  readonly clientId: number;
  readonly name: string;
  /** The thread of its client, as leases name it. Empty with a name, and before data format 7. */
  owner = '';
  usedAtMs: number;
  /** Numbers below it are forgotten. Never goes back. */
  floor = 1;
  /** The newest number seen. */
  highest = 0;
  /** Bytes of all answers. */
  byteLength = 0;
  /** The highest number whose answer is `deferred`. */
  #lastDeferred = 0;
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
    const { clientId, name, owner, usedAtMs, floor, highest } = this;
    const [serials, answers] = [[...this.#answers.keys()], [...this.#answers.values()]];
    if (this.#newest !== undefined) {
      serials.push(this.#newestSerial);
      answers.push(this.#newest);
    }
    return { clientId, name, usedAtMs, floor, highest, serials, answers, ...(owner && { owner }) };
  }

  /** The highest number that has named a batch. */
  get lastSerial(): number {
    let last = Math.max(this.floor - 1, this.#newestSerial);
    for (const serial of this.#answers.keys()) last = Math.max(last, serial);
    return last;
  }

  /** Whether a batch was deferred, and the client has not confirmed that yet. */
  get isDeferred(): boolean {
    return this.#lastDeferred >= this.floor;
  }

  /** The log index of the first answer that `forgetUpTo` can drop. Infinity if there is none. */
  get oldestIndex(): number {
    const oldest = this.#answers.values().next().value ?? this.#newest;
    return oldest === undefined || isDeferral(oldest) ? Infinity : indexOfAnswer(oldest);
  }

  /** Drops the answers up to a log index, so that their repeats are refused. Deferrals stay. */
  forgetUpTo(index: number): void {
    for (const [serial, answer] of this.#answers) {
      if (!this.#drop(serial, answer, index)) return;
      this.#answers.delete(serial);
    }
    if (this.#newest && this.#drop(this.#newestSerial, this.#newest, index))
      this.#newest = undefined;
  }

  #drop(serial: number, answer: Uint8Array, index: number): boolean {
    if (indexOfAnswer(answer) > index || isDeferral(answer)) return false;
    this.floor = Math.max(this.floor, serial + 1);
    this.byteLength -= answer.length;
    return true;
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
    if (isDeferral(answer)) this.#lastDeferred = Math.max(this.#lastDeferred, firstSerial);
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
