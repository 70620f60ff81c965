/**
 * Translates the guards (preconditions) of a write into the comparisons of an etcd transaction. It
 * also builds the failure branch, which reads the compared keys so that `Writer` can tell why the
 * transaction failed.
 *
 * Some comparisons express only an assumption of the client: a counter's revision, or the exact
 * encoding of an expected value. If only an assumption
 * fails, the write is retried with the state that the failure branch returned. `allows` tells
 * whether a real guard holds.
 *
 * The failure branch returns the checked values however large they are. The caller needs them as
 * they were at the moment of the check, and a compaction could remove them before a second request.
 */
import { type Codec, codecs } from '../../api/codec.ts';
import { withoutBufferMarks } from '../../protocol/encoding/tags.ts';
import { isSameValue } from '../../protocol/value.ts';
import {
  createdAt,
  type EtcdOperation,
  exists,
  hasLease,
  never,
  notModifiedAfter,
  revisionIs,
  type Sum,
  valueIs,
} from '../connection/transaction-parts.ts';
import { type KeySpace, nameOf } from '../key-space.ts';
import { keyOfLock } from '../locks/held-lock.ts';
import type { KeyValue } from '../locks/lock-keys.ts';
import type { Outgoing } from '../protobuf/messages.ts';
import type { RangeState } from './range-guards.ts';

/** The keys that a failed attempt read, indexed by `nameOf`. */
export type Found = ReadonlyMap<string, KeyValue>;

export interface Assumptions {
  readonly sums: readonly Sum[];
  readonly ranges: readonly RangeState[];
  /** What the previous attempt found, or `undefined` for the first attempt. */
  readonly found: Found | undefined;
}

/**
 * The comparisons and failure reads of one attempt. Each key gets at most one revision comparison
 * and one read, because etcd limits the number of both.
 */
export class Conditions {
  readonly #space: KeySpace;
  readonly #revisions = new Map<string, Outgoing<'Compare'>>();
  readonly #others: Outgoing<'Compare'>[] = [];
  readonly #reads = new Map<string, Outgoing<'RangeRequest'>>();
  /** For each key, whether it exists if the comparisons hold. */
  readonly #exists = new Map<string, boolean>();

  constructor(
    operations: readonly EtcdOperation[],
    space: KeySpace,
    { sums, ranges, found }: Assumptions,
  ) {
    this.#space = space;
    for (const { span, revision, keys } of ranges) {
      this.#others.push(notModifiedAfter(span, revision));
      for (const { key, modRevision } of keys) this.#requireRevision(key, modRevision);
    }
    for (const { key, revision } of sums) this.#add({ kind: 'check', key, revision }, found);
    for (const one of operations) this.#add(one, found);
  }

  get compare(): Outgoing<'Compare'>[] {
    return [...this.#revisions.values(), ...this.#others];
  }

  /** The failure branch: the reads that the transaction makes if a comparison fails. */
  get failure(): Outgoing<'RequestOp'>[] {
    return Array.from(this.#reads.values(), (range) => ({ range }));
  }

  /**
   * Whether the comparisons guarantee that a key exists. etcd rejects `ignore_lease` for a missing
   * key.
   */
  exists(key: Uint8Array): boolean {
    return this.#exists.get(nameOf(key)) === true;
  }

  /**
   * Whether the result of the failure branch (`found`) shows that a key is missing, or which lease
   * it has.
   */
  reveals(key: Uint8Array, found: Found): boolean {
    const read = this.#reads.get(nameOf(key));
    return read !== undefined && (!read.keysOnly || !found.has(nameOf(key)));
  }

  #add(one: EtcdOperation, found: Found | undefined): void {
    if (one.kind === 'pieces') this.#others.push(...one.conditions);
    if (one.kind === 'lock') {
      const { key, createRevision } = keyOfLock(one.lock);
      this.#others.push(createdAt(key, createRevision));
      this.#read(key, 'entry');
    }
    if (!('key' in one) || one.kind === 'increment' || (one.kind === 'set' && !one.keepTtl)) return;
    const key = this.#space.toEtcdKey(one.key);
    const name = nameOf(key);
    if (one.kind === 'set' && this.#exists.has(name)) return;
    const isPersist = one.kind === 'expire' && one.ttlMs === undefined;
    this.#read(key, one.kind === 'check' || one.kind === 'value' || isPersist ? 'entry' : 'key');
    if (one.kind === 'check') this.#requireRevision(key, one.revision);
    else if (one.kind === 'value' && !one.expected) this.#requireRevision(key, 0);
    else {
      const value = one.kind === 'value' && (found?.get(name)?.value ?? one.expected);
      this.#others.push(value ? valueIs(key, value) : isPersist ? hasLease(key) : exists(key));
      this.#exists.set(name, true);
    }
  }

  /**
   * Requires a key to be at `revision`, or not to exist if that is 0. Two different requirements
   * for one key become a comparison that never holds.
   */
  #requireRevision(key: Uint8Array, revision: number): void {
    const name = nameOf(key);
    const isAgreed = (this.#revisions.get(name)?.modRevision ?? revision) === revision;
    this.#revisions.set(name, isAgreed ? revisionIs(key, revision) : never(key));
    this.#exists.set(name, revision > 0);
  }

  /**
   * Adds a read to the failure branch. A `key` read omits the value and, from etcd 3.7 on, the
   * lease.
   */
  #read(key: Uint8Array, what: 'entry' | 'key'): void {
    const name = nameOf(key);
    if (what === 'entry') this.#reads.set(name, { key });
    else if (!this.#reads.has(name)) this.#reads.set(name, { key, keysOnly: true });
  }
}

/** Whether an operation's guard holds, given that its key is currently `kv`. */
export function allows(one: EtcdOperation, kv: KeyValue | undefined, codec: Codec): boolean {
  if (one.kind === 'check') return one.revision === (kv?.modRevision ?? 0);
  if (one.kind === 'present' || (one.kind === 'set' && one.keepTtl)) return kv !== undefined;
  if (one.kind === 'expire')
    return kv !== undefined && (one.ttlMs !== undefined || kv.lease !== '0');
  if (one.kind !== 'value') return true;
  return kv && one.expected ? areEqual(kv.value, one.expected, codec) : !kv && !one.expected;
}

/**
 * Whether two encoded values are equal. With balsa's codec, one value can have several encodings.
 */
export function areEqual(stored: Uint8Array, expected: Uint8Array, codec: Codec): boolean {
  if (codec === codecs.balsa)
    return isSameValue(withoutBufferMarks(stored), withoutBufferMarks(expected));
  return Buffer.compare(stored, expected) === 0;
}
