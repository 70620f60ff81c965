/**
 * What a store remembers, without nodes, logs of bytes or limits: a map, the changes that made it,
 * and one revision for all. This is the meaning of the verbs.
 */
import type { Codec } from '../../src/client/codec.js';
import { keyText } from '../../src/client/key-range.js';
import type { CommitResult, KeySpan, StoreOperation } from '../../src/client/operation.js';
import { compacted, leaseEnded, notANumber, notYet } from '../../src/client/refusal.js';
import type { LeaseId, StoreEntry } from '../../src/client/store.js';
import { systemClock } from '../../src/clock.js';

/** Bytes as a text with a character for each: texts sort as their bytes do. */
type ByteText = string;

/** A key as it was set or deleted. */
export interface Change {
  readonly key: ByteText;
  /** `undefined`: the key was deleted. */
  readonly value: Uint8Array | undefined;
  readonly version: number;
  readonly createRevision: number;
  readonly revision: number;
  readonly leaseId: LeaseId | undefined;
}

type State = ReadonlyMap<ByteText, Change>;

export class PlainHistory {
  readonly codec: Codec;
  /** The revision of the store. An empty one is at 1. */
  revision = 1;
  /** The oldest revision that can be read. */
  oldest = 1;
  /** All changes after `oldest`, in their order. */
  changes: Change[] = [];
  readonly leases: Set<LeaseId> = new Set();
  readonly #listeners = new Set<() => void>();
  /** The state after `oldest`. */
  #base: State = new Map();
  #present: State = new Map();
  #leaseCount = 0;

  constructor(codec: Codec) {
    this.codec = codec;
  }

  /** The keys of a span after a revision, in their order; 0 stands for the present. */
  read(span: KeySpan, revision = 0): Change[] {
    const keys = [...this.#after(revision || this.revision).values()];
    return keys.filter(({ key }) => isWithin(span, key)).sort((a, b) => (a.key < b.key ? -1 : 1));
  }

  entryOf({ key, value, ...numbers }: Change): StoreEntry {
    return {
      key: keyText(Buffer.from(key, 'latin1')),
      value: value && this.codec.decode(value),
      ...numbers,
    };
  }

  /** Does all operations in one revision, or none if a check fails. */
  commit(operations: readonly StoreOperation[]): CommitResult {
    const checks = operations.filter((operation) => operation.kind === 'check');
    const found = checks.map(({ key }) => this.#present.get(byteText(key)));
    const succeeded = checks.every(({ revision }, at) => revision === (found[at]?.revision ?? 0));
    if (succeeded) this.write(operations);
    return {
      succeeded,
      revision: this.revision,
      index: this.revision,
      ...(succeeded ? {} : { entries: found.map((change) => change && this.entryOf(change)) }),
    };
  }

  /** Does all operations in one revision and returns the changes. If it throws, nothing is done. */
  write(operations: readonly StoreOperation[]): readonly Change[] {
    const revision = this.revision + 1;
    const changes = operations.flatMap((operation) => this.#changesOf(operation, revision));
    if (changes.length === 0) return changes;
    this.revision = revision;
    this.changes.push(...changes);
    this.#present = stateAfter(this.#present, changes);
    for (const listener of [...this.#listeners]) listener();
    return changes;
  }

  /** Calls back after each revision. */
  onRevision(callback: () => void): Disposable {
    this.#listeners.add(callback);
    return { [Symbol.dispose]: () => this.#listeners.delete(callback) };
  }

  /** It ends after `ttlMs`; without a time, only `endLease` ends it. */
  openLease(ttlMs?: number): LeaseId {
    this.#leaseCount += 1;
    const leaseId = (0x694d5a1f00 + this.#leaseCount).toString(16);
    this.leases.add(leaseId);
    if (ttlMs !== undefined) systemClock.setTimer(ttlMs, () => this.endLease(leaseId));
    return leaseId;
  }

  /** Deletes the keys of the lease, in one revision. */
  endLease(leaseId: LeaseId): void {
    this.leases.delete(leaseId);
    const keys = this.read(everything).filter((change) => change.leaseId === leaseId);
    this.write(keys.map(({ key }) => ({ kind: 'delete', span: spanOfText(key) })));
  }

  /** Forgets what was before the revision. */
  compact(revision: number): void {
    if (revision <= this.oldest) throw compacted(revision, this.oldest);
    this.#base = this.#after(revision);
    this.changes = this.changes.filter((change) => change.revision > revision);
    this.oldest = revision;
  }

  #after(revision: number): State {
    if (revision > this.revision) throw notYet(revision, this.revision);
    if (revision < this.oldest) throw compacted(revision, this.oldest);
    if (revision === this.revision) return this.#present;
    return stateAfter(
      this.#base,
      this.changes.filter((change) => change.revision <= revision),
    );
  }

  #changesOf(operation: StoreOperation, revision: number): Change[] {
    if (operation.kind === 'check') return [];
    if (operation.kind === 'delete') {
      return this.read(operation.span).map((old) => ({ ...old, value: undefined, revision }));
    }
    const key = byteText(operation.key);
    const old = this.#present.get(key);
    const isSet = operation.kind === 'set';
    const value = isSet ? operation.value : this.#sum(old, operation.by);
    // A number that is counted up keeps its lease. A value that is set has the lease of the call.
    const leaseId = isSet ? this.#leaseOf(operation) : old?.leaseId;
    if (leaseId !== undefined && !this.leases.has(leaseId)) throw leaseEnded(leaseId);
    const { version, createRevision } = old ?? { version: 0, createRevision: revision };
    return [{ key, value, version: version + 1, createRevision, revision, leaseId }];
  }

  #leaseOf({ ttlMs, leaseId }: StoreOperation & { readonly kind: 'set' }): LeaseId | undefined {
    return ttlMs === undefined ? leaseId : this.openLease(ttlMs);
  }

  #sum(old: Change | undefined, by: number): Uint8Array {
    const number = old?.value ? this.codec.decode(old.value) : 0;
    if (typeof number !== 'number' || !Number.isFinite(number + by))
      throw notANumber(keyText(Buffer.from(old?.key ?? '', 'latin1')));
    return this.codec.encode(number + by);
  }
}

const everything: KeySpan = { start: new Uint8Array(1), end: undefined };

export function byteText(bytes: Uint8Array): ByteText {
  return Buffer.from(bytes).toString('latin1');
}

export function isWithin({ start, end }: KeySpan, key: ByteText): boolean {
  return key >= byteText(start) && (end === undefined || key < byteText(end));
}

function spanOfText(key: ByteText): KeySpan {
  return { start: Buffer.from(key, 'latin1'), end: Buffer.from(`${key}\0`, 'latin1') };
}

function stateAfter(state: State, changes: readonly Change[]): State {
  const after = new Map(state);
  for (const change of changes) {
    if (change.value === undefined) after.delete(change.key);
    else after.set(change.key, change);
  }
  return after;
}
