/**
 * The guards of a write as comparisons of etcd, and what a failed transaction says about them.
 *
 * Some comparisons only stand for an assumption: the revision of a counter, the encoding of an
 * expected value, that a key with `keepTtl` exists. If only such a one fails, the write is repeated
 * with what the answer has told.
 */
import type { Codec } from '../../api/codec.js';
import { areEqual } from '../../api/writes/plans.js';
import {
  createdAt,
  type EtcdOperation,
  exists,
  hasLease,
  never,
  revisionIs,
  type Sum,
  setUpTo,
  valueIs,
} from '../connection/request.js';
import { type KeySpace, nameOf } from '../key-space.js';
import { keyOfLock } from '../locks/held-lock.js';
import type { KeyValue } from '../locks/lock-keys.js';
import type { Given } from '../protobuf/messages.js';
import type { RangeState } from './range-guards.js';

/** The keys that a failed attempt has found, by `nameOf`. */
export type Found = ReadonlyMap<string, KeyValue>;

export interface Assumptions {
  readonly sums: readonly Sum[];
  readonly ranges: readonly RangeState[];
  /** `undefined` for the first attempt. */
  readonly found: Found | undefined;
}

/** Each key is compared by its revision once, and read once, since etcd limits both. */
export class Conditions {
  readonly #space: KeySpace;
  readonly #revisions = new Map<string, Given<'Compare'>>();
  readonly #others: Given<'Compare'>[] = [];
  readonly #reads = new Map<string, Given<'RangeRequest'>>();
  /** Whether a key exists if the comparisons hold. */
  readonly #exists = new Map<string, boolean>();

  constructor(
    operations: readonly EtcdOperation[],
    space: KeySpace,
    { sums, ranges, found }: Assumptions,
  ) {
    this.#space = space;
    for (const { span, revision, keys } of ranges) {
      this.#others.push(setUpTo(span, revision));
      for (const { key, modRevision } of keys) this.#requireRevision(key, modRevision);
    }
    for (const { key, revision } of sums) this.#add({ kind: 'check', key, revision }, found);
    for (const one of operations) this.#add(one, found);
  }

  get compare(): Given<'Compare'>[] {
    return [...this.#revisions.values(), ...this.#others];
  }

  /** What the transaction reads if a comparison fails. */
  get failure(): Given<'RequestOp'>[] {
    return Array.from(this.#reads.values(), (range) => ({ range }));
  }

  /** etcd refuses `ignore_lease` for a key that does not exist. */
  exists(key: Uint8Array): boolean {
    return this.#exists.get(nameOf(key)) === true;
  }

  #add(one: EtcdOperation, found: Found | undefined): void {
    if (one.kind === 'pieces') this.#others.push(one.condition);
    if (one.kind === 'lock') {
      const { key, createRevision } = keyOfLock(one.lock);
      this.#others.push(createdAt(key, createRevision));
      this.#read(key, 'entry');
    }
    if (!('key' in one) || one.kind === 'increment' || (one.kind === 'set' && !one.keepTtl)) return;
    const key = this.#space.inside(one.key);
    const name = nameOf(key);
    if (one.kind === 'set' && this.#exists.has(name)) return;
    const isPersist = one.kind === 'expire' && one.ttlMs === undefined;
    this.#read(key, one.kind === 'check' || one.kind === 'value' || isPersist ? 'entry' : 'key');
    if (one.kind === 'check') this.#requireRevision(key, one.revision);
    else if (one.kind === 'value' && !one.expected) this.#requireRevision(key, 0);
    else if (one.kind === 'set' && found && !found.has(name)) this.#requireRevision(key, 0);
    else {
      const value = one.kind === 'value' && (found?.get(name)?.value ?? one.expected);
      this.#others.push(value ? valueIs(key, value) : isPersist ? hasLease(key) : exists(key));
      this.#exists.set(name, true);
    }
  }

  #requireRevision(key: Uint8Array, revision: number): void {
    const name = nameOf(key);
    const isAgreed = (this.#revisions.get(name)?.modRevision ?? revision) === revision;
    this.#revisions.set(name, isAgreed ? revisionIs(key, revision) : never(key));
    this.#exists.set(name, revision > 0);
  }

  /** From etcd 3.7 on, a `key` has no lease either. */
  #read(key: Uint8Array, what: 'entry' | 'key'): void {
    const name = nameOf(key);
    if (what === 'entry') this.#reads.set(name, { key });
    else if (!this.#reads.has(name)) this.#reads.set(name, { key, keysOnly: true });
  }
}

/** Whether an operation lets the write happen if its key is `kv`. */
export function allows(one: EtcdOperation, kv: KeyValue | undefined, codec: Codec): boolean {
  if (one.kind === 'check') return one.revision === (kv?.modRevision ?? 0);
  if (one.kind === 'present') return kv !== undefined;
  if (one.kind === 'expire')
    return kv !== undefined && (one.ttlMs !== undefined || kv.lease !== '0');
  if (one.kind !== 'value') return true;
  return kv && one.expected ? areEqual(kv.value, one.expected, codec) : !kv && !one.expected;
}
