/**
 * What the revisions and watch responses of a history reveal about the order of its writes. These
 * facts hold in every linearization, so they do not depend on the state of the search.
 *
 * The facts are indexed by _mark_, a position in revision order (`store-problem.ts`). The _gap_
 * before a mark is the stretch between it and the previous mark. The index `marks.length` names
 * the gap after the last mark.
 */
import { certainlyWrites, covers, type KeyNumbers } from './steps.ts';
import type { Act } from './store-acts.ts';
import type { RevisionRange } from './store-model.ts';
import { isEmptyMark, type Mark, type StoreProblem } from './store-problem.ts';

const emptyStoreRevision = 1;

export class RevisionOrder {
  /** Watches saw every change of every key up to the mark with this index, which may be -1. */
  readonly lastFullyWatchedMark: number;
  readonly #acts: readonly Act[];
  readonly #marks: readonly Mark[];
  readonly #changedKeys: readonly (readonly number[])[];

  constructor({ acts, marks, keys }: StoreProblem) {
    this.#acts = acts;
    this.#marks = marks;
    this.#changedKeys = marks.map((mark) => (isEmptyMark(mark) ? changedKeysOf(mark) : []));
    const allKeys = { first: 0, end: keys };
    const firstUnwatched = marks.findIndex((_, index) => !this.isGapWatched(index, allKeys));
    this.lastFullyWatchedMark = (firstUnwatched < 0 ? marks.length : firstUnwatched) - 1;
  }

  /**
   * Returns the keys that watches saw change at an empty mark, in ascending order. Returns no keys
   * for any other index.
   */
  keysChangedAt(markIndex: number): readonly number[] {
    return this.#changedKeys[markIndex] ?? [];
  }

  /** Returns the revisions that a write in the gap before a mark can have. There may be none. */
  revisionsInGap(markIndex: number): RevisionRange {
    const from = this.#revisionBefore(markIndex) + 1;
    const mark = this.#marks[markIndex];
    if (mark === undefined) return { from, to: Number.POSITIVE_INFINITY };
    // If the mark's act may only have read its revision, a write in the gap can have created it.
    const isCreatedAtMark = isEmptyMark(mark) || certainlyWrites(this.#acts[mark.act] as Act);
    return { from, to: isCreatedAtMark ? mark.revision - 1 : mark.revision };
  }

  /**
   * Whether one watch covered these keys throughout the gap before a mark, which proves that none
   * of them changed in the gap.
   */
  isGapWatched(markIndex: number, keys: KeyNumbers): boolean {
    const gapStart = this.#revisionBefore(markIndex);
    const observations = this.#marks[markIndex]?.observations ?? [];
    return observations.some(({ since, span }) => since <= gapStart && covers(span, keys));
  }

  #revisionBefore(markIndex: number): number {
    return this.#marks[markIndex - 1]?.revision ?? emptyStoreRevision;
  }
}

function changedKeysOf({ revision, observations }: Mark): number[] {
  const entries = observations.flatMap((observation) =>
    observation.revision === revision ? observation.entries : [],
  );
  return [...new Set(entries.map(({ key }) => key))].sort((a, b) => a - b);
}
