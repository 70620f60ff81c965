/** The eviction pool of a sweep: the oldest records that it has seen, and a histogram of all ages. */
import type { TagLink } from '../format/record.js';
import { bytesOf, type Item } from './records.js';

export interface Candidate extends Item {
  readonly tags: readonly TagLink[] | undefined;
  /** They are deleted with it. */
  readonly chunks: readonly Item[];
}

/** Ages that differ by less than a hundredth have the same rank, which saves a sort. */
const ranksPerDoubling = 64;

export class Pool {
  /** The highest rank of a candidate that has found no place. */
  droppedRank = 0;
  #placesLeft: number;
  /** No candidate has a rank outside these. */
  #lowest = Infinity;
  #highest = -1;
  /** `bytes` includes the dropped candidates. */
  readonly #ranks: { readonly kept: Candidate[]; bytes: number }[] = [];

  constructor(places: number) {
    this.#placesLeft = places;
  }

  add(candidate: Candidate, age: number): void {
    const rank = 1 + Math.round(ranksPerDoubling * Math.log2(1 + Math.max(0, age)));
    while (this.#ranks.length < rank) this.#ranks.push({ kept: [], bytes: 0 });
    this.#ranks[rank] ??= { kept: [], bytes: 0 };
    this.#ranks[rank].kept.push(candidate);
    this.#ranks[rank].bytes += candidate.bytes + bytesOf(candidate.chunks);
    this.#lowest = Math.min(this.#lowest, rank);
    this.#highest = Math.max(this.#highest, rank);
    if (this.#placesLeft > 0) this.#placesLeft -= 1;
    else {
      while (!this.#ranks[this.#lowest]?.kept.pop()) this.#lowest += 1;
      this.droppedRank = Math.max(this.droppedRank, this.#lowest);
    }
  }

  /** Removes the oldest candidate, if it has at least this rank. */
  take(rankMin: number): Candidate | undefined {
    for (; this.#highest >= rankMin; this.#highest -= 1) {
      const rank = this.#ranks[this.#highest];
      const candidate = rank?.kept.shift();
      if (!rank || !candidate) continue;
      rank.bytes -= candidate.bytes + bytesOf(candidate.chunks);
      this.#placesLeft += 1;
      return candidate;
    }
    return undefined;
  }

  /** The rank down to which records must be evicted to free so many bytes. */
  rankFor(bytes: number): number {
    let rank = this.#ranks.length;
    for (let left = bytes; left > 0 && rank > 0; ) left -= this.#ranks[--rank]?.bytes ?? 0;
    return rank;
  }
}
