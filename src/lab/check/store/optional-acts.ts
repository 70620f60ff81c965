/**
 * An index of the _optional_ acts of a history: those that may never have happened, such as a write
 * that timed out or the expiry of a key. Each one can double the work of the linearizability
 * search, so the search asks this index for the few that are worth trying in a state.
 */
import type { RevisionOrder } from './revision-order.ts';
import { type KeyNumbers, writtenKeys } from './steps.ts';
import type { Act } from './store-acts.ts';
import type { StoreState } from './store-transitions.ts';

/** Acts are identified by their index, and every list of them is in invocation order. */
export class OptionalActs {
  readonly #order: RevisionOrder;
  readonly #all: number[] = [];
  readonly #byWrittenKey = new Map<number, number[]>();
  /** The smallest range that contains all keys of `#byWrittenKey`. */
  readonly #writtenRange: KeyNumbers;
  readonly #signatures = new Map<number, string>();

  constructor(acts: readonly Act[], order: RevisionOrder) {
    this.#order = order;
    for (const [act, { isOptional, steps }] of acts.entries()) {
      if (!isOptional) continue;
      this.#all.push(act);
      this.#signatures.set(act, JSON.stringify(steps));
      for (const key of writtenKeys(steps)) this.#byWrittenKey.getOrInsert(key, []).push(act);
    }
    const keys = [...this.#byWrittenKey.keys()].sort((a, b) => a - b);
    this.#writtenRange = { first: keys[0] ?? 0, end: (keys.at(-1) ?? -1) + 1 };
  }

  /** Returns a superset of the optional acts that can follow a state. */
  candidatesIn({ nextMark, expiredKeys }: StoreState): readonly number[] {
    const isGapOpen = expiredKeys === 0 && !this.#order.isGapWatched(nextMark, this.#writtenRange);
    if (isGapOpen) return this.#all;
    // No act fits into the gap, so an act has to write the next key that changed at an empty mark.
    const key = this.#order.keysChangedAt(nextMark)[expiredKeys];
    return key === undefined ? [] : (this.#byWrittenKey.get(key) ?? []);
  }

  /** Returns a string that is equal for two optional acts if they have the same steps. */
  signatureOf(act: number): string {
    return this.#signatures.get(act) as string;
  }
}
