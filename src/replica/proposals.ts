/**
 * The leader's buffer for writes that are about to be proposed, and its record of who is waiting
 * for them.
 *
 * The client batches from one loop iteration are concatenated into one log entry, or into several
 * if they are large, so that they share the cost of consensus. Each batch has an `Origin`, the
 * address for its response, which is kept until the entry is committed. The buffer is reused after
 * `release`:
 *
 *     │ taken for entries, not stored yet │ next entry │ free │
 *     0                                #start        #used
 */
import { kindOfBatch } from '../protocol/batch-check.ts';
import { type ByteRange, bytesIn, copyBytes, viewOf } from '../protocol/bytes.ts';
import { batchField } from '../protocol/command.ts';
import { nodeBounds } from './bounds.ts';
import type { Origin } from './responses.ts';

/**
 * An entry that was proposed and is not applied yet. `origins` has one item per batch, in payload
 * order.
 */
interface Proposed {
  readonly term: number;
  readonly origins: readonly Origin[];
}

/** The initial buffer size, which is enough for a follower or a lightly loaded leader. */
const initialBufferBytes = 2 ** 12;

export class Proposals {
  readonly #entryBytesMax: number;
  readonly #entryBytesWanted: number;
  #payload: Buffer;
  #view: DataView;
  #start = 0;
  #used = 0;
  /**
   * The end offset of the last batch that copies existing values. Such a batch must be the last in
   * its entry, because no memory is freed within an entry.
   */
  #copyingEnd = 0;
  #origins: Origin[] = [];
  readonly #proposed = new Map<number, Proposed>();
  /** The total number of origins in `#proposed`. */
  #proposedOriginCount = 0;

  constructor(entryBytesMax: number, entryBytesWanted: number = nodeBounds.entryBytesWanted) {
    this.#entryBytesWanted = entryBytesWanted;
    this.#entryBytesMax = entryBytesMax;
    this.#payload = Buffer.alloc(Math.min(initialBufferBytes, entryBytesMax));
    this.#view = viewOf(this.#payload);
  }

  get isEmpty(): boolean {
    return this.#used === this.#start;
  }

  /** The number of batches that are still waiting for a response. */
  get pending(): number {
    return this.#origins.length + this.#proposedOriginCount;
  }

  /** Whether the buffered batches should be proposed as an entry before another one is added. */
  get isFull(): boolean {
    return this.#used - this.#start >= this.#entryBytesWanted || this.#copyingEnd > this.#start;
  }

  /** The number of buffered bytes that are not in the log yet. */
  get unstoredBytes(): number {
    return this.#used;
  }

  hasSpace(byteLength: number): boolean {
    return this.#used + byteLength <= this.#entryBytesMax;
  }

  /**
   * Copies a batch into the next entry, and stamps it with the leader's time `timeMs`. Returns
   * false, and adds nothing, unless the bytes are exactly one well-formed batch.
   *
   * The copy is validated, not the original, because the sender could still modify the ring buffer.
   */
  add(batch: ByteRange, origin: Origin, timeMs: number): boolean {
    const end = this.#used + batch.end - batch.start;
    if (end > this.#payload.length) this.#grow();
    copyBytes(batch, this.#payload, this.#used);
    const kind = kindOfBatch(this.#view, this.#used, end);
    if (kind === 'malformed') return false;
    if (kind === 'copying') this.#copyingEnd = end;
    this.#view.setFloat64(this.#used + batchField.timeMs, timeMs, true);
    this.#used = end;
    this.#origins.push(origin);
    return true;
  }

  /**
   * Switches to a full-size buffer. Payloads that were already taken remain valid in the old one.
   */
  #grow(): void {
    const larger = Buffer.alloc(this.#entryBytesMax);
    this.#payload.copy(larger, this.#start, this.#start, this.#used);
    this.#payload = larger;
    this.#view = viewOf(larger);
  }

  /**
   * Takes the buffered batches as the payload of one entry. The bytes are valid until `release`.
   * The returned `unstoredBytes` includes all payloads taken since the last `release`.
   */
  takePayload(): { payload: Uint8Array; origins: readonly Origin[]; unstoredBytes: number } {
    const payload = bytesIn({ bytes: this.#payload, start: this.#start, end: this.#used });
    const taken = { payload, origins: this.#origins, unstoredBytes: this.#used };
    this.#start = this.#used;
    this.#origins = [];
    return taken;
  }

  /**
   * Makes the buffer reusable, unless a batch has been added since the last payload was taken. All
   * taken payloads must be stored.
   */
  releaseIfEmpty(): void {
    if (this.#used > this.#start) return;
    this.#start = 0;
    this.#used = 0;
    this.#copyingEnd = 0;
  }

  /** Records who is waiting for the entry that was proposed at `index` in `term`. */
  trackProposed(index: number, term: number, origins: readonly Origin[]): void {
    this.#proposed.set(index, { term, origins });
    this.#proposedOriginCount += origins.length;
  }

  /**
   * Removes and returns the origins for the entry that was committed at `index`. If its term
   * differs, the entry proposed here was overwritten by another leader, and the origins are
   * returned as `lost`.
   */
  takeCommitted(
    index: number,
    term: number,
  ): Partial<Record<'waiting' | 'lost', readonly Origin[]>> {
    const proposed = this.#proposed.get(index);
    if (proposed === undefined) return {};
    this.#proposed.delete(index);
    this.#proposedOriginCount -= proposed.origins.length;
    return proposed.term === term ? { waiting: proposed.origins } : { lost: proposed.origins };
  }

  /** Returns the origins that are waiting for entries up to `lastIndex`. */
  waitingThrough(lastIndex: number): Origin[] {
    return [...this.#proposed].flatMap(([index, { origins }]) =>
      index <= lastIndex ? origins : [],
    );
  }

  /**
   * Removes and returns all waiting origins. Called when this node stops leading and so cannot
   * report their outcomes.
   */
  takeAll(): Origin[] {
    const all = [...this.#origins];
    for (const { origins } of this.#proposed.values()) all.push(...origins);
    this.#origins = [];
    this.#used = this.#start;
    this.#proposed.clear();
    this.#proposedOriginCount = 0;
    return all;
  }
}
