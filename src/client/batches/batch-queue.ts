/** Batches in the order of their calls. */

/** What a queue has to know of a batch. */
export interface QueuedBatch {
  readonly isSettled: boolean;
  readonly delivery: { readonly sequence: number };
}

function isSettled(batch: QueuedBatch): boolean {
  return batch.isSettled;
}

/** A queue closes the gap at its front when it has this many empty slots. */
const emptyMax = 1_024;

/** A queue that skips batches which are over: by default, those that were settled. */
export class BatchQueue<Batch extends QueuedBatch> {
  readonly #isOver: (batch: Batch) => boolean;
  /** Slots at the front become empty when their batch is taken, so that nothing keeps it alive. */
  #batches: (Batch | undefined)[] = [];
  #first = 0;

  constructor(isOver: (batch: Batch) => boolean = isSettled) {
    this.#isOver = isOver;
  }

  /** Puts a batch behind those whose calls came before. That is mostly the end. */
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
    while (batch !== undefined && this.#isOver(batch)) {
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
