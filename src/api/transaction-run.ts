/**
 * One run of the code of a transaction: what it has read, and what it wants to write.
 *
 * All reads see one revision, but nobody chooses it in advance. Whatever was read was so from one
 * revision to another, and the run keeps what these times have in common:
 *
 *     ann        |--------------------|
 *     bob   |-------------|
 *     run        |--------|            carl is read at the end of this time
 */

import { isRaftError, type RaftError } from '../errors.js';
import { anyList, checkOption, invalidOption, refuseExtra } from '../options/options.js';
import type { CheckedCall, MethodOptions } from './call-options.js';
import { checkValue } from './codec.js';
import { type KeyLocker, type Observation, observationOf } from './key-locks.js';
import { keyBytes, keyText, spanOfKey } from './key-range.js';
import type { StoreOperation } from './operation.js';
import { type Hold, type Holder, oneEntry, type ReadPage } from './pages.js';
import type { ReadBudget } from './read-budget.js';
import type { ExpiryOptions, Key, Transaction, Value } from './store.js';
import { decodeAt } from './stored-value.js';
import { bytesOfWrite, tooLarge, type WriteLimits } from './write-limits.js';
import { setOf } from './writes/write.js';

/** What a run needs of its store. */
export interface RunEngine extends Pick<Holder, 'hold'>, WriteLimits {
  readonly readBudget?: ReadBudget;
  readonly keyBytesMax: number;
  readonly options: MethodOptions;
  readonly readPage: ReadPage;
  /** Reads a key without waiting, if the engine can; revision 0 stands for the present. */
  readonly observe: (key: Key, revision: number, call: CheckedCall) => Observation | undefined;
}

/** What the run before has left behind. */
export interface Known {
  /** What the store has answered to the last commit, by key. */
  readonly observations: ReadonlyMap<string, Observation>;
  /** What was seen earlier is outdated. */
  readonly from: number;
  /** Believes the store only, and not what other transactions have seen. */
  readonly isAlone: boolean;
}

const limitCodes: readonly string[] = ['RAFT_VALUE_TOO_LARGE', 'RAFT_OVERLOADED'];

export class TransactionRun implements Transaction {
  readonly reads: Map<string, Observation> = new Map();
  readonly writes: Map<string, StoreOperation> = new Map();
  /** The store itself has answered since the transaction began, and not only a key lock. */
  isProven = true;
  /** The history that the run needs is forgotten. */
  isOutdated = false;
  /** A limit has refused a write. The others must not commit, even if the code catches this. */
  refusal: RaftError | undefined;
  /** Of `writes`. They count as outstanding until `release`. */
  #bytes = 0;
  #isOver = false;
  /** Keeps the history for the later reads of the run. */
  #hold: Hold | undefined;
  readonly #engine: RunEngine;
  readonly #call: CheckedCall;
  readonly #locker: KeyLocker;
  readonly #known: Known;
  #from: number;
  #to = Number.POSITIVE_INFINITY;

  constructor(engine: RunEngine, call: CheckedCall, locker: KeyLocker, known: Known) {
    this.#engine = engine;
    this.#call = call;
    this.#locker = locker;
    this.#known = known;
    this.#from = known.from;
  }

  async get<T = Value>(key: Key): Promise<T | undefined> {
    const bytes = this.#keyOf(key);
    const name = nameOf(key, bytes);
    const written = this.writes.get(name);
    const { readBudget } = this.#engine;
    if (!written) this.#hold ??= this.#engine.hold(0);
    if (readBudget?.isSpent()) await readBudget.wait();
    if (written) return this.#decode(name, written.kind === 'set' ? written.value : undefined);
    if (!this.reads.has(name)) {
      const observation = this.#lookAtOnce(name) ?? (await this.#look(name, bytes));
      // Another `get` of the same key may have been faster.
      if (!this.reads.has(name)) this.reads.set(name, observation);
      // All that have waited for one key go on together.
      if (readBudget?.isSpent()) await readBudget.wait();
    }
    return this.#decode(name, this.reads.get(name)?.value);
  }

  async getMany<T = Value>(keys: Iterable<Key>): Promise<(T | undefined)[]> {
    const list = checkOption(anyList<Key>('keys'), 'keys', keys);
    return await Promise.all(list.map((key) => this.get<T>(key)));
  }

  set(key: Key, value: Value, options?: ExpiryOptions): void {
    const bytes = this.#keyOf(key);
    checkValue(value);
    const expiry = checkOption(this.#engine.options.expiry, '', options);
    const { codec, valueBytesMax, outstanding } = this.#engine;
    this.#write(nameOf(key, bytes), () => {
      outstanding.admit(this.#bytes);
      return setOf(bytes, codec.encode(value, valueBytesMax), expiry);
    });
  }

  delete(key: Key, extra?: never): void {
    refuseExtra(extra, 'only a key; for a condition, read the key first');
    const bytes = this.#keyOf(key);
    this.#write(nameOf(key, bytes), () => ({ kind: 'delete', span: spanOfKey(bytes) }));
  }

  /** The code has ended, and may make no further call. */
  end(): void {
    this.#isOver = true;
    this.#hold?.[Symbol.dispose]();
  }

  /** Its writes are dropped, or handed to the engine, which counts them itself. */
  release(): void {
    this.#engine.outstanding.count(-this.#bytes);
    this.#bytes = 0;
  }

  #write(name: string, operationOf: () => StoreOperation): void {
    const { writeBytesMax, operationsMax, outstanding } = this.#engine;
    if (this.writes.size >= operationsMax && !this.writes.has(name)) {
      this.refusal ??= tooManyKeys('writes', `more than ${operationsMax}`, operationsMax);
    }
    if (this.refusal) throw this.refusal;
    try {
      const operation = operationOf();
      const change = bytesOfWrite(operation) - bytesOfWrite(this.writes.get(name));
      if (this.#bytes + change > writeBytesMax) throw tooLarge(writeBytesMax);
      this.#bytes += change;
      outstanding.count(change);
      this.writes.set(name, operation);
    } catch (error) {
      if (isRaftError(error) && limitCodes.includes(error.code)) this.refusal = error;
      throw error;
    }
  }

  /** The revision of the next read; 0 stands for the present. */
  get #revision(): number {
    return Number.isFinite(this.#to) ? this.#to : 0;
  }

  #keyOf(key: Key): Uint8Array {
    if (this.#isOver) {
      throw invalidOption('tx', 'is used after its transaction', 'only calls that the code awaits');
    }
    return keyBytes(key, this.#engine);
  }

  #decode<T>(name: string, value: Uint8Array | undefined): T | undefined {
    this.#engine.readBudget?.countBytes(value?.length ?? 0);
    // Each caller gets a copy of its own, and may change it.
    return value && (decodeAt(this.#engine.codec, value, name) as T);
  }

  /** The usual case: no other transaction has the key, and the engine need not ask for it. */
  #lookAtOnce(name: string): Observation | undefined {
    if (this.#known.observations.has(name) || !this.#locker.takeIfFree(name)) return undefined;
    const observation = this.#engine.observe(name, this.#revision, this.#call);
    return observation && this.#agrees(observation) ? observation : undefined;
  }

  async #look(name: string, key: Uint8Array): Promise<Observation> {
    const told = await this.#locker.take(name);
    const known = this.#known.observations.get(name);
    if (known && known.seenAt >= (told?.seenAt ?? 0) && this.#agrees(known)) return known;
    if (told && !this.#known.isAlone && this.#agrees(told)) {
      this.isProven = false;
      return told;
    }
    for (;;) {
      const revision = this.#revision;
      const seen = this.#engine.observe(name, revision, this.#call);
      const observation = seen ?? (await this.#ask(key, revision));
      // Of two reads at once, the later one may have seen more. It has to look again.
      if (this.#agrees(observation)) return observation;
    }
  }

  /** Whether it was so at a time of this run; then the run keeps to the time in common. */
  #agrees({ since, seenAt }: Observation): boolean {
    if (since > this.#to || seenAt < this.#from) return false;
    this.#from = Math.max(this.#from, since);
    this.#to = Math.min(this.#to, seenAt);
    return true;
  }

  async #ask(key: Uint8Array, revision: number): Promise<Observation> {
    const call = { ...this.#call, consistency: 'linearizable' } as const;
    try {
      const page = await this.#engine.readPage(oneEntry(spanOfKey(key), revision), call);
      const [entry] = page.entries;
      const value = entry && this.#engine.codec.encode(entry.value);
      return observationOf(value, entry?.revision ?? 0, revision || page.revision);
    } catch (error) {
      if (isRaftError(error, 'RAFT_COMPACTED')) this.isOutdated = true;
      throw error;
    }
  }
}

export function tooManyKeys(what: 'reads' | 'writes', count: string, most: number): RaftError {
  const expected = `at most ${most} in one transaction of this store`;
  return invalidOption(what, `are ${count} keys`, expected);
}

/** A key may be given as text and as bytes. */
function nameOf(key: Key, bytes: Uint8Array): string {
  return typeof key === 'string' ? key : keyText(bytes);
}
