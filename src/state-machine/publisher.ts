/**
 * Lets readers in other threads see each batch once it is whole, and frees the history that nobody
 * needs any more.
 */
import { publishCompacted, publishDeadline } from './memory/published.js';
import type { State } from './state.js';
import type { Work } from './work.js';

export class Publisher {
  readonly #state: State;
  /** Changes that the next `tidy` may forget, to keep pace with the writes. */
  #unforgotten = 0;

  constructor(state: State) {
    this.#state = state;
  }

  /** A batch is done, and is about to be answered. Lets readers see it, or returns that work. */
  publish(): Work | undefined {
    const { records, compacted } = this.#state.contents;
    const { unpublished } = records;
    const { left } = this.#state.budget;
    const { publishedPerStep, forgottenMin, unforgottenMax } = this.#state.bounds;
    if (unpublished > publishedPerStep * Math.max(left, forgottenMin)) return this.#publishSlowly();
    this.#show();
    this.#unforgotten += Math.min(unpublished, Math.max(left, 0)) + forgottenMin;
    // Mostly the answers leave first, and `tidy` follows. A long entry cannot wait for that.
    const hasBudget = left < Number.POSITIVE_INFINITY;
    if (hasBudget && this.#unforgotten <= unforgottenMax) return undefined;
    records.forget(compacted, hasBudget ? this.#unforgotten : left);
    this.#unforgotten = 0;
    return undefined;
  }

  /** See `StateMachine.tidy`. */
  tidy(): boolean {
    const { records, compacted } = this.#state.contents;
    const extra = records.history.hasMore ? Math.max(this.#state.budget.left, 0) : 0;
    if (this.#unforgotten + extra > 0) records.forget(compacted, this.#unforgotten + extra);
    this.#unforgotten = 0;
    return records.defragmenter.step(this.#state.budget.left) || records.history.hasMore;
  }

  *#publishSlowly(): Work {
    const { records, compacted } = this.#state.contents;
    const { publishedPerStep, forgottenMin } = this.#state.bounds;
    while (records.unpublished > 0) {
      records.prepublish(Math.min(records.unpublished, publishedPerStep));
      if (this.#state.budget.spend()) yield;
    }
    this.#show();
    records.forget(compacted, forgottenMin);
  }

  /** The deadline comes last: a reader that finds no key due must see the revision without it. */
  #show(): void {
    const { records, compacted } = this.#state.contents;
    publishCompacted(records.memory, compacted);
    records.publish();
    publishDeadline(records.memory, records.leased.nextDeadlineMs);
  }
}
