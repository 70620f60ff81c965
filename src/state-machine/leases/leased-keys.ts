/**
 * The keys that end with a lease or at a deadline, sorted by their lease and then by their bytes.
 *
 * A deadline counts as a lease whose id says when it ends (`protocol/entry.ts`). So the keys that
 * are due come first among those with a deadline. A key takes 8 to 32 bytes here.
 */
import { deadlineOf, firstDeadlineId, isDueLease } from '../../protocol/entry.js';
import type { Ordering } from '../keys/key-block.js';
import { compareKeys, KeyOrder } from '../keys/key-order.js';
import { leaseOf } from '../keys/version.js';
import type { Address, MemoryView } from '../memory/memory.js';

export class LeasedKeys {
  size = 0;
  readonly #memory: MemoryView;
  readonly #order: KeyOrder;
  /** `undefined` if it has to be looked up. */
  #nextDeadlineMs: number | undefined = Number.POSITIVE_INFINITY;

  constructor(memory: MemoryView, blockKeysMax: number) {
    this.#memory = memory;
    const ordering: Ordering = {
      compare: (a, b) => this.#leaseOf(a) - this.#leaseOf(b) || compareKeys(memory.words, a, b),
      // The bytes of a key say nothing of its place here.
      sharedBytes: () => 0,
      headOf: () => 0,
    };
    this.#order = new KeyOrder(ordering, blockKeysMax);
  }

  /** When the next key is due; Infinity if none has a deadline. */
  get nextDeadlineMs(): number {
    this.#nextDeadlineMs ??= deadlineOf(this.leaseFrom(firstDeadlineId));
    return this.#nextDeadlineMs;
  }

  /** Call it after the newest version of the key has got its lease. */
  add(key: Address, leaseId: number): void {
    this.#order.add(key);
    this.size += 1;
    if (leaseId < firstDeadlineId || this.#nextDeadlineMs === undefined) return;
    this.#nextDeadlineMs = Math.min(this.#nextDeadlineMs, deadlineOf(leaseId));
  }

  /** Call it while the newest version of the key still has its lease. */
  remove(key: Address, leaseId: number): void {
    this.#order.remove(key);
    this.size -= 1;
    if (deadlineOf(leaseId) === this.#nextDeadlineMs) this.#nextDeadlineMs = undefined;
  }

  clear(): void {
    this.#order.clear();
    this.#nextDeadlineMs = undefined;
  }

  /** The first key of a lease, or 0. */
  firstOf(leaseId: number): Address {
    const key = this.firstFrom(leaseId);
    return key !== 0 && this.#leaseOf(key) === leaseId ? key : 0;
  }

  /** The first key of this lease or of a higher one, or 0. */
  firstFrom(leaseId: number): Address {
    return this.#order.next(this.#order.seekBy((key) => this.#leaseOf(key) < leaseId));
  }

  /** The keys whose deadline has passed at this time. */
  *dueAt(nowMs: number): Generator<Address> {
    const position = this.#order.seekBy((key) => this.#leaseOf(key) < firstDeadlineId);
    let key = this.#order.next(position);
    for (; key !== 0 && isDueLease(this.#leaseOf(key), nowMs); key = this.#order.next(position)) {
      yield key;
    }
  }

  /** The lowest lease from this one on that has a key; Infinity if there is none. */
  leaseFrom(leaseId: number): number {
    const key = this.firstFrom(leaseId);
    return key === 0 ? Number.POSITIVE_INFINITY : this.#leaseOf(key);
  }

  #leaseOf(key: Address): number {
    return leaseOf(this.#memory, this.#memory.words[2 * key] ?? 0);
  }
}
