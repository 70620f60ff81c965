/**
 * An index of the store's keys that have a lease or a TTL, sorted by lease id and then by key. It
 * finds the keys to delete when a lease ends or a TTL expires.
 *
 * A TTL is represented as a lease id, from `firstDeadlineId` up, that encodes the expiry time or
 * _deadline_ (`protocol/entry.ts`). Among the keys with a TTL, those that expire first therefore
 * sort first. A key takes 8 to 32 bytes in this index.
 */
import { deadlineOf, firstDeadlineId, isDueLease } from '../../protocol/entry.ts';
import { compareKeys } from '../keys/byte-ordering.ts';
import type { Ordering } from '../keys/key-block.ts';
import { KeyOrder } from '../keys/key-order.ts';
import { leaseOf } from '../keys/version.ts';
import type { Address, MemoryView } from '../memory/memory.ts';

export class LeasedKeys {
  size = 0;
  readonly #memory: MemoryView;
  readonly #order: KeyOrder;
  /** Caches `nextDeadlineMs`. `undefined` if it has to be looked up again. */
  #nextDeadlineMs: number | undefined = Number.POSITIVE_INFINITY;

  constructor(memory: MemoryView, blockKeysMax: number) {
    this.#memory = memory;
    const ordering: Ordering = {
      compare: (a, b) => this.#leaseOf(a) - this.#leaseOf(b) || compareKeys(memory.words, a, b),
      // The order is by lease first, so the blocks cannot search by the leading bytes of a key.
      sharedBytes: () => 0,
      headOf: () => 0,
    };
    this.#order = new KeyOrder(ordering, blockKeysMax);
  }

  /**
   * The time on the store's replicated clock at which the next key expires, or Infinity if no key
   * has a TTL.
   */
  get nextDeadlineMs(): number {
    this.#nextDeadlineMs ??= deadlineOf(this.leaseFrom(firstDeadlineId));
    return this.#nextDeadlineMs;
  }

  /** Adds a key. Call this after the version with the lease has become the key's newest. */
  add(key: Address, leaseId: number): void {
    this.#order.add(key);
    this.size += 1;
    if (leaseId < firstDeadlineId || this.#nextDeadlineMs === undefined) return;
    this.#nextDeadlineMs = Math.min(this.#nextDeadlineMs, deadlineOf(leaseId));
  }

  /** Removes a key. Call this while the key's newest version still has the lease. */
  remove(key: Address, leaseId: number): void {
    this.#order.remove(key);
    this.size -= 1;
    if (deadlineOf(leaseId) === this.#nextDeadlineMs) this.#nextDeadlineMs = undefined;
  }

  clear(): void {
    this.#order.clear();
    this.#nextDeadlineMs = undefined;
  }

  /** Returns the first key of a lease, or 0 if it has none. */
  firstOf(leaseId: number): Address {
    const key = this.firstFrom(leaseId);
    return key !== 0 && this.#leaseOf(key) === leaseId ? key : 0;
  }

  /** Returns the first key whose lease id is at least `leaseId`, or 0. */
  firstFrom(leaseId: number): Address {
    return this.#order.next(this.#order.seekBy((key) => this.#leaseOf(key) < leaseId));
  }

  /** Yields the keys whose TTL has expired by `nowMs`. */
  *dueAt(nowMs: number): Generator<Address> {
    const position = this.#order.seekBy((key) => this.#leaseOf(key) < firstDeadlineId);
    let key = this.#order.next(position);
    for (; key !== 0 && isDueLease(this.#leaseOf(key), nowMs); key = this.#order.next(position)) {
      yield key;
    }
  }

  /** Returns the lowest lease id from `leaseId` up that has a key, or Infinity if there is none. */
  leaseFrom(leaseId: number): number {
    const key = this.firstFrom(leaseId);
    return key === 0 ? Number.POSITIVE_INFINITY : this.#leaseOf(key);
  }

  #leaseOf(key: Address): number {
    return leaseOf(this.#memory, this.#memory.words[2 * key] ?? 0);
  }
}
