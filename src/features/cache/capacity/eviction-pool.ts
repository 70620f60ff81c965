/**
 * Holds the candidates for eviction while the cache's eviction pass scans all _records_ (the store
 * keys of the cache) to find the least recently used ones.
 *
 * The pool keeps a fixed number of the oldest records seen so far, and drops the youngest when it
 * is full. Records are bucketed by _rank_, a logarithmic measure of age: a higher rank is older and
 * is evicted first. Each bucket also counts the bytes of its dropped records. The buckets therefore
 * form a histogram of all ages, which gives the age threshold for a second scan if the pool was too
 * small.
 */
import type { TagLink } from '../format/record.ts';
import type { Aging } from './hash-tables.ts';
import { bytesOf, type RecordRef } from './records.ts';

export interface Candidate extends RecordRef, Aging {
  /** The expiry time of an entry, or 0. */
  readonly expiresAt: number;
  readonly tags: readonly TagLink[] | undefined;
  /** The chunks of a large value, which are deleted together with its entry. */
  readonly chunks: readonly RecordRef[];
}

/** Ages within about 1% of each other share a rank, which avoids sorting. */
const ranksPerDoubling = 64;

export class EvictionPool {
  /** The highest rank of any candidate that was dropped because the pool was full, or 0. */
  droppedRank = 0;
  #freeSlots: number;
  /** Every kept candidate has a rank from `#lowest` to `#highest`. */
  #lowest = Infinity;
  #highest = -1;
  /** The buckets, by rank. `bytes` includes the dropped candidates. */
  readonly #ranks: { readonly kept: Candidate[]; bytes: number }[] = [];

  constructor(sizeMax: number) {
    this.#freeSlots = sizeMax;
  }

  /** Returns the kept candidates, in no particular order. */
  candidates(): Candidate[] {
    return this.#ranks.flatMap(({ kept }) => kept);
  }

  add(candidate: Candidate, rank: number = rankOf(candidate.age / candidate.divisor)): void {
    while (this.#ranks.length < rank) this.#ranks.push({ kept: [], bytes: 0 });
    this.#ranks[rank] ??= { kept: [], bytes: 0 };
    this.#ranks[rank].kept.push(candidate);
    this.#ranks[rank].bytes += candidate.bytes + bytesOf(candidate.chunks);
    this.#lowest = Math.min(this.#lowest, rank);
    this.#highest = Math.max(this.#highest, rank);
    if (this.#freeSlots > 0) this.#freeSlots -= 1;
    else {
      while (!this.#ranks[this.#lowest]?.kept.pop()) this.#lowest += 1;
      this.droppedRank = Math.max(this.droppedRank, this.#lowest);
    }
  }

  /**
   * Removes and returns the oldest candidate, unless its rank is below `rankMin`. `revisions` is the
   * time since the ages were counted, in which the candidates that were read have aged more slowly
   * than the others. A candidate that is by now younger than a record written then is discarded.
   */
  take(rankMin: number, revisions = 0): Candidate | undefined {
    while (this.#highest >= rankMin) {
      const rank = this.#ranks[this.#highest];
      const candidate = rank?.kept.shift();
      if (!rank || !candidate) {
        this.#highest -= 1;
        continue;
      }
      rank.bytes -= candidate.bytes + bytesOf(candidate.chunks);
      this.#freeSlots += 1;
      const age = (candidate.age + revisions) / candidate.divisor - revisions;
      if (age < 0) continue;
      if (rankOf(age) >= this.#highest) return candidate;
      this.add(candidate, rankOf(age));
    }
    return undefined;
  }

  /** Returns the rank down to which records must be evicted to free `bytes`. */
  rankFor(bytes: number): number {
    let rank = this.#ranks.length;
    for (let left = bytes; left > 0 && rank > 0;) left -= this.#ranks[--rank]?.bytes ?? 0;
    return rank;
  }
}

function rankOf(age: number): number {
  return 1 + Math.round(ranksPerDoubling * Math.log2(1 + Math.max(0, age)));
}
