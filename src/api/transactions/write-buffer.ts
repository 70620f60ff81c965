/**
 * The writes of one run (attempt) of a transaction's callback, which wait here until the commit.
 * The buffer keeps one write per key, and enforces the store's limits as the writes arrive.
 */

import { isRaftError, type RaftError } from '../../base/errors.ts';
import { visiblePartsOf } from '../../protocol/reserved-keys.ts';
import { anyKey, isEmptySpan, keyBytes, spanOfKey } from '../key-range.ts';
import type { KeySpan, StoreOperation } from '../operation.ts';
import { bytesOfWrite, tooLarge } from '../write-limits.ts';
import { isIn } from './range.ts';
import { type RunEngine, tooMany } from './run-engine.ts';
import { keyOfWrite, mergeWrites, type Write, type Writes } from './writes.ts';

export type NamedWrite = readonly [name: string, write: Write];

const limitCodes: readonly string[] = ['RAFT_VALUE_TOO_LARGE', 'RAFT_OVERLOADED'];

export class WriteBuffer implements Writes {
  readonly byKey: Map<string, Write> = new Map();
  deletedSpans: readonly KeySpan[] = [];
  /** Set when a write exceeds a limit. Nothing may then commit, even if the callback catches it. */
  limitError: RaftError | undefined;
  /** Whether a `set` has `keepTtl`, so that its key must be read before the commit. */
  hasUnresolvedTtls = false;
  /** The keys that such a `set` requires in the store, even if a later write has replaced it. */
  requiredKeys: Set<string> | undefined;
  /** The size of the values, which counts as outstanding until `release`. */
  bytes = 0;
  /** The keys that were set with `setOptional`. */
  #optional: Map<string, Write> | undefined;
  readonly #engine: RunEngine;

  constructor(engine: RunEngine) {
    this.#engine = engine;
  }

  get isEmpty(): boolean {
    return this.byKey.size === 0 && this.deletedSpans.length === 0;
  }

  /** Returns what the run has done to a key, if anything. */
  get(name: string): Write | undefined {
    const write = this.byKey.get(name);
    if (write || this.deletedSpans.length === 0) return write;
    const key = keyBytes(name, anyKey);
    const isDeleted = this.deletedSpans.some((span) => isIn(span, key));
    return isDeleted ? { kind: 'delete', span: spanOfKey(key) } : undefined;
  }

  /** Adds the write that `encode` returns. */
  add(name: string, encode: () => Write): void {
    if (this.limitError) throw this.limitError;
    try {
      this.#put(name, this.#merged(name, encode()));
    } catch (error) {
      throw this.#noted(error);
    }
  }

  /** Adds all of the writes that `encode` returns, or none. */
  addAll(encode: () => readonly NamedWrite[]): void {
    if (this.limitError) throw this.limitError;
    try {
      const merged = encode().map(([name, write]): NamedWrite => [name, this.#merged(name, write)]);
      for (const [name, write] of merged) this.#put(name, write);
    } catch (error) {
      throw this.#noted(error);
    }
  }

  addOptional(name: string, write: Write): void {
    this.#optional ??= new Map();
    this.#optional.set(name, write);
  }

  deleteSpan(span: KeySpan): void {
    if (isEmptySpan(span)) return;
    for (const [name, write] of this.byKey) {
      if (!isIn(span, keyOfWrite(write))) continue;
      this.bytes -= bytesOfWrite(write);
      this.#engine.outstanding.count(-bytesOfWrite(write));
      this.byKey.delete(name);
    }
    this.deletedSpans = [...this.deletedSpans, span];
    this.#checkCount(this.deletedSpans.length);
  }

  /** Appends the writes to the operations of a commit. */
  appendTo(operations: StoreOperation[]): void {
    const start = operations.length;
    for (const span of this.deletedSpans) this.#appendDeletion(span, operations);
    for (const write of this.byKey.values()) operations.push(write);
    this.#checkCount(operations.length - start);
    if (this.#optional === undefined || this.isEmpty) return;
    for (const [name, write] of this.#optional) if (!this.get(name)) operations.push(write);
  }

  /** Drops the optional writes from a commit that is too large. Returns whether there were any. */
  dropOptional(): boolean {
    const hadWrites = this.#optional !== undefined;
    this.#optional = undefined;
    return hadWrites;
  }

  clear(): void {
    this.byKey.clear();
    this.deletedSpans = [];
  }

  /** Stops counting the writes as outstanding. If they are sent, the engine counts them again. */
  release(): void {
    this.#engine.outstanding.count(-this.bytes);
    this.bytes = 0;
  }

  #merged(name: string, write: Write): Write {
    return mergeWrites(this.get(name), write, this.#engine.codec);
  }

  #put(name: string, write: Write): void {
    const { writeBytesMax, outstanding } = this.#engine;
    const change = bytesOfWrite(write) - bytesOfWrite(this.byKey.get(name));
    if (this.bytes + change > writeBytesMax) throw tooLarge(writeBytesMax);
    this.bytes += change;
    outstanding.count(change);
    this.byKey.set(name, write);
    this.#checkCount(this.byKey.size);
    if (write.kind !== 'set' || !write.keepTtl) return;
    this.hasUnresolvedTtls = true;
    if (write.ttlMs === undefined) this.requiredKeys = (this.requiredKeys ?? new Set()).add(name);
  }

  /** Remembers the error if it reports a limit, and returns it. */
  #noted(error: unknown): unknown {
    if (isRaftError(error) && limitCodes.includes(error.code)) this.limitError = error;
    return error;
  }

  /** A commit must not write a key twice, so this deletes the gaps between the later writes. */
  #appendDeletion(span: KeySpan, operations: StoreOperation[]): void {
    const later = Array.from(this.byKey.values(), keyOfWrite).filter((key) => isIn(span, key));
    let { start } = span;
    for (const key of [...later.sort(Buffer.compare), undefined]) {
      const gap = { start, end: key ?? span.end };
      const parts = isEmptySpan(gap) ? [] : visiblePartsOf(gap);
      for (const part of parts) operations.push({ kind: 'delete', span: part });
      if (key) start = spanOfKey(key).end as Uint8Array;
    }
  }

  #checkCount(count: number): void {
    const operationsMax = this.#engine.keysMax ?? this.#engine.operationsMax;
    if (count <= operationsMax) return;
    const what = this.deletedSpans.length > 0 ? 'keys and parts of ranges' : 'keys';
    this.limitError = tooMany('writes', `more than ${operationsMax} ${what}`, { operationsMax });
    throw this.limitError;
  }
}
