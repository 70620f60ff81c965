/**
 * Models the latency of one node's disk in the simulated leader election experiment (`trial.ts`).
 * Nothing is actually stored. The disk only computes when each batch of the Raft core's output
 * becomes durable, and holds back the messages that must not be sent before then.
 */
import type { OutboundMessage, Ready } from '../../../raft/index.ts';

/** A batch of the core's output that is waiting to become durable. */
interface PendingBatch {
  readonly dueMs: number;
  readonly batch: number;
  readonly lastLogIndex: number;
  readonly lastLogTerm: number;
  readonly messagesAfterDurable: readonly OutboundMessage[];
}

/** Performs one write at a time, and completes batches in the order they were submitted. */
export class Disk {
  readonly #drawWriteMs: () => number;
  readonly #pending: PendingBatch[] = [];

  constructor(drawWriteMs: () => number) {
    this.#drawWriteMs = drawWriteMs;
  }

  /** When the next batch becomes durable, or Infinity if the disk is idle. */
  get nextDueMs(): number {
    return this.#pending[0]?.dueMs ?? Number.POSITIVE_INFINITY;
  }

  /** Queues a batch. A batch with nothing to store only waits for the batches before it. */
  submit(
    { batch, hardState, entries, messagesAfterDurable }: Ready,
    { lastLogIndex, lastLogTerm }: Pick<PendingBatch, 'lastLogIndex' | 'lastLogTerm'>,
    nowMs: number,
  ): void {
    const startMs = Math.max(nowMs, this.#pending.at(-1)?.dueMs ?? nowMs);
    const needsWrite = hardState !== undefined || entries.length > 0;
    const dueMs = startMs + (needsWrite ? this.#drawWriteMs() : 0);
    this.#pending.push({ dueMs, batch, lastLogIndex, lastLogTerm, messagesAfterDurable });
  }

  /** Removes and returns the batches that are durable at `nowMs`. */
  takeDurable(nowMs: number): PendingBatch[] {
    return this.#pending.splice(0, this.#pending.findLastIndex(({ dueMs }) => dueMs <= nowMs) + 1);
  }
}
