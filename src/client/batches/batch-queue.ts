/**
 * A queue of the store client's batches (groups of calls sent as one request), sorted by the order
 * in which their calls were made. A batch that is re-queued for a retry therefore returns to its
 * original position. A batch that finishes while it is queued is removed lazily, when it reaches
 * the front.
 */

/** The fields of a batch that the queue uses. */
export interface QueuedBatch {
  readonly isSettled: boolean;
  readonly delivery: { readonly sequence: number };
}

function isSettled(batch: QueuedBatch): boolean {
  return batch.isSettled;
}

/** The array is compacted when this many slots at its front are empty. */
const emptyMax = 1_024;

/**
 * An ordered queue that skips finished batches. By default, a batch is finished once it is settled.
 */
export class BatchQueue<Batch extends QueuedBatch> {
  readonly #isFinished: (batch: Batch) => boolean;
  /** A slot is cleared when its batch is removed, so that the batch can be garbage-collected. */
  #batches: (Batch | undefined)[] = [];
  #first = 0;

  constructor(isFinished: (batch: Batch) => boolean = isSettled) {
    this.#isFinished = isFinished;
  }

  /** Inserts a batch in call order, which usually means at the end. */
  push(batch: Batch): void {
    const batches = this.#batches;
    const { sequence } = batch.delivery;
    let at = batches.length;
    while (at > this.#first && (batches[at - 1] as Batch).delivery.sequence > sequence) at -= 1;
    if (at === batches.length) batches.push(batch);
    else batches.splice(at, 0, batch);
  }

  peek(): Batch | undefined {
    let batch = this.#batches[this.#first];
    while (batch !== undefined && this.#isFinished(batch)) {
      this.shift();
      batch = this.#batches[this.#first];
    }
    return batch;
  }

  /** Empties the queue, and returns its batches. */
  takeAll(): Batch[] {
    const batches: Batch[] = [];
    for (let batch = this.peek(); batch; batch = this.peek()) {
      batches.push(batch);
      this.shift();
    }
    return batches;
  }

  shift(): void {
    if (this.#first === this.#batches.length) return;
    this.#batches[this.#first] = undefined;
    this.#first += 1;
    if (this.#first < emptyMax) return;
    this.#batches.splice(0, this.#first);
    this.#first = 0;
  }
}
