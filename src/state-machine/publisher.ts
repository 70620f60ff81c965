/**
 * Makes the state machine's changes visible to other threads, and frees old versions of keys.
 *
 * Clients read keys directly from a node's shared memory (`reader.ts`), and see only the revision
 * that the node has published there. `Publisher` publishes after each complete batch of commands,
 * so a reader never sees part of one. It also discards the changes in the history (the list of
 * recent changes) that nobody needs any more, at a rate that keeps pace with the writes.
 */
import { publishCompacted, publishDeadline } from './memory/published.ts';
import type { State } from './state.ts';
import type { Work } from './work.ts';

export class Publisher {
  readonly #state: State;
  /** How many changes the next `tidy` may discard in order to keep pace with the writes. */
  #pendingDiscards = 0;

  constructor(state: State) {
    this.#state = state;
  }

  /**
   * Publishes a finished batch, before its response is sent. If there are too many changes for the
   * remaining work budget, this returns pausable work that publishes them instead.
   */
  publish(): Work | undefined {
    const { records, compacted } = this.#state.contents;
    const { unpublished } = records;
    const { left } = this.#state.budget;
    const { publishedPerStep, forgottenMin, unforgottenMax } = this.#state.bounds;
    if (unpublished > publishedPerStep * Math.max(left, forgottenMin))
      return this.#publishIncrementally();
    this.#publishRevision();
    this.#pendingDiscards += Math.min(unpublished, Math.max(left, 0)) + forgottenMin;
    // Normally the responses are sent first, and `tidy` discards afterwards. A long entry cannot
    // wait for that.
    const hasBudget = left < Number.POSITIVE_INFINITY;
    if (hasBudget && this.#pendingDiscards <= unforgottenMax) return undefined;
    records.forget(compacted, hasBudget ? this.#pendingDiscards : left);
    this.#pendingDiscards = 0;
    return undefined;
  }

  /** See `StateMachine.tidy`. */
  tidy(): boolean {
    const { records, compacted } = this.#state.contents;
    const extra = records.history.hasMore ? Math.max(this.#state.budget.left, 0) : 0;
    if (this.#pendingDiscards + extra > 0) records.forget(compacted, this.#pendingDiscards + extra);
    this.#pendingDiscards = 0;
    return records.defragmenter.step(this.#state.budget.left) || records.history.hasMore;
  }

  *#publishIncrementally(): Work {
    const { records, compacted } = this.#state.contents;
    const { publishedPerStep, forgottenMin } = this.#state.bounds;
    while (records.unpublished > 0) {
      records.prepublish(Math.min(records.unpublished, publishedPerStep));
      if (this.#state.budget.spend()) yield;
    }
    this.#publishRevision();
    records.forget(compacted, forgottenMin);
  }

  /**
   * Publishes the compaction point, the revision and the next expiry time. The expiry time comes
   * last: a reader that sees no expired key must also see the revision that deleted it.
   */
  #publishRevision(): void {
    const { records, compacted } = this.#state.contents;
    publishCompacted(records.memory, compacted);
    records.publish();
    publishDeadline(records.memory, records.leased.nextDeadlineMs);
  }
}
