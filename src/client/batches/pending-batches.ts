/**
 * The store client's batches between their submission and their settlement, and the share of the
 * client's limits that they use. `batch.ts` shows the states of a batch.
 *
 * `Requests` adds each batch. The batch leaves exactly once, through `complete` or `fail`, on
 * whichever comes first: a response to any of its attempts, its deadline, an abort, or the client
 * closing.
 */

import { BudgetShare, type CallKind } from '../../api/call-budget.ts';
import { OutstandingBytes } from '../../api/client-limits.ts';
import { failureOf, outcomeClaimedBy } from '../../api/write-outcome.ts';
import type { FailedOutcome, Settled } from '../../base/errors.ts';
import type { ClientSetup } from '../setup.ts';
import type { Batch } from './batch.ts';
import type { BatchPool } from './batch-pool.ts';
import type { Sender } from './sender.ts';
import type { WaitSignal } from './wait-signal.ts';

export interface PendingParts {
  readonly sender: Sender;
  readonly pool: BatchPool;
  readonly wait: WaitSignal;
  readonly outstandingBytesMax: number;
  readonly budget: ClientSetup['budget'];
  /** Becomes `error.settle()` of the call at position `at`. Only the application calls it. */
  readonly settleCall: (batch: Batch, at: number) => Promise<Settled>;
}

export class PendingBatches {
  /** The number of unsettled calls, including those in a batch that is still being filled. */
  calls = 0;
  readonly #parts: PendingParts;
  readonly #batches = new Set<Batch>();
  /** The sums of `countedBytes` and `countedHeapBytes` over `#batches`. */
  readonly #outstanding: Readonly<Record<CallKind, OutstandingBytes>>;

  constructor(parts: PendingParts) {
    const { outstandingBytesMax, budget } = parts;
    const counterOf = (kind: CallKind): OutstandingBytes =>
      new OutstandingBytes(outstandingBytesMax, budget && new BudgetShare(budget, kind));
    this.#parts = parts;
    this.#outstanding = { reads: counterOf('reads'), writes: counterOf('writes') };
  }

  /** The batches that were added and are not settled, in the order in which they were added. */
  get batches(): ReadonlySet<Batch> {
    return this.#batches;
  }

  outstandingOf({ isRead }: { readonly isRead: boolean }): OutstandingBytes {
    return isRead ? this.#outstanding.reads : this.#outstanding.writes;
  }

  /** Adds a sealed batch, whose calls are already included in `calls`. */
  add(batch: Batch): void {
    this.#batches.add(batch);
    batch.countedBytes = batch.byteLength;
    batch.countedHeapBytes = batch.heapBytes;
    this.outstandingOf(batch.options).count(batch.countedBytes, batch.countedHeapBytes);
  }

  /** Adds a batch that opens a session. It does not count against the client's limits. */
  addRegistration(batch: Batch): void {
    this.#batches.add(batch);
  }

  /** Removes a batch whose calls have all received their results. */
  complete(batch: Batch): void {
    this.#remove(batch);
    batch.dropCalls();
  }

  /**
   * Removes a batch and rejects its calls, unless it is already settled. Every batch that fails goes
   * through here, so that the reported outcome (`rejected` or `unknown`) always reflects the batch's
   * own attempts, whatever outcome `reason` carries.
   */
  fail(batch: Batch, reason: unknown, outcome: FailedOutcome = batch.failedOutcome): void {
    if (batch.isSettled) return;
    const { sender, wait, settleCall } = this.#parts;
    if (batch.delivery.attempts > 0) wait.giveUp();
    sender.transmitter.abandon(batch);
    this.#remove(batch);
    // Only balsa's own errors have `settle()`, so the response is worth keeping only for those.
    if (outcome === 'unknown' && outcomeClaimedBy(reason) !== undefined) batch.state = 'in-doubt';
    for (const [at, reject] of batch.rejects.entries()) {
      const { isRead } = batch.options;
      reject(isRead ? reason : failureOf(reason, outcome, () => settleCall(batch, at)));
    }
    batch.dropCalls();
  }

  #remove(batch: Batch): void {
    batch.state = 'settled';
    this.#batches.delete(batch);
    this.#parts.sender.forget(batch);
    this.calls -= batch.codes.length;
    this.outstandingOf(batch.options).count(-batch.countedBytes, -batch.countedHeapBytes);
    batch.abortListener?.[Symbol.dispose]();
    this.#parts.pool.release(batch.memory);
    batch.dropBytes();
  }
}
