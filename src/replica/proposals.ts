/**
 * Proposals: gathers the client batches of one drain into a log entry, or into several if they are
 * large, and remembers who waits until the entries are committed.
 *
 *     │ taken, not stored yet │ gathered │ room │
 *     0                    #start      #used
 */
import { kindOfBatch } from '../protocol/batch-check.js';
import { type ByteRange, bytesIn, copyBytes, viewOf } from '../protocol/bytes.js';
import { batchField } from '../protocol/command.js';
import { nodeBounds } from './bounds.js';
import type { Origin } from './replies.js';

/** A proposed entry. Its origins stand in the order of their batches in the payload. */
interface Proposed {
  readonly term: number;
  readonly origins: readonly Origin[];
}

/** A follower, and a leader with little to do, need no more memory. */
const firstBytes = 2 ** 12;

export class Proposals {
  readonly #entryBytesMax: number;
  readonly #entryBytesWanted: number;
  #payload: Buffer;
  #view: DataView;
  #start = 0;
  #used = 0;
  /** Where the last batch ends that copies values. No memory is freed within an entry. */
  #copyingEnd = 0;
  #origins: Origin[] = [];
  readonly #proposed = new Map<number, Proposed>();
  /** The origins in `#proposed`. */
  #expected = 0;

  constructor(entryBytesMax: number, entryBytesWanted: number = nodeBounds.entryBytesWanted) {
    this.#entryBytesWanted = entryBytesWanted;
    this.#entryBytesMax = entryBytesMax;
    this.#payload = Buffer.alloc(Math.min(firstBytes, entryBytesMax));
    this.#view = viewOf(this.#payload);
  }

  get isEmpty(): boolean {
    return this.#used === this.#start;
  }

  /** Client batches that have not been answered yet. */
  get pending(): number {
    return this.#origins.length + this.#expected;
  }

  /** Whether what was gathered should become an entry now. */
  get isFull(): boolean {
    return this.#used - this.#start >= this.#entryBytesWanted || this.#copyingEnd > this.#start;
  }

  /** Bytes that are not in the log yet. */
  get unstoredBytes(): number {
    return this.#used;
  }

  hasSpace(byteLength: number): boolean {
    return this.#used + byteLength <= this.#entryBytesMax;
  }

  /**
   * Adds the batch of one origin; false, with nothing added, if it is not exactly one batch.
   *
   * The copy is checked, not the original: the sender could still change what is in the ring.
   * `timeMs` is the leader's time, which the batch has from now on.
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

  /** Payloads that were taken stay valid, in the old memory. */
  #grow(): void {
    const larger = Buffer.alloc(this.#entryBytesMax);
    this.#payload.copy(larger, this.#start, this.#start, this.#used);
    this.#payload = larger;
    this.#view = viewOf(larger);
  }

  /**
   * The gathered batches as the payload of one entry; its bytes are good until `release`.
   * `unstoredBytes` also counts the payloads that were taken since the last `release`.
   */
  takePayload(): { payload: Uint8Array; origins: readonly Origin[]; unstoredBytes: number } {
    const payload = bytesIn({ bytes: this.#payload, start: this.#start, end: this.#used });
    const taken = { payload, origins: this.#origins, unstoredBytes: this.#used };
    this.#start = this.#used;
    this.#origins = [];
    return taken;
  }

  /** All that was taken is stored. Nothing may have been gathered since. */
  release(): void {
    this.#start = 0;
    this.#used = 0;
    this.#copyingEnd = 0;
  }

  expect(index: number, term: number, origins: readonly Origin[]): void {
    this.#proposed.set(index, { term, origins });
    this.#expected += origins.length;
  }

  /**
   * Who waits for the entry that was committed at `index`. If it has another term, the entry that
   * was proposed here has been overwritten, and its origins come back as `lost`.
   */
  takeCommitted(
    index: number,
    term: number,
  ): Partial<Record<'waiting' | 'lost', readonly Origin[]>> {
    const proposed = this.#proposed.get(index);
    if (proposed === undefined) return {};
    this.#proposed.delete(index);
    this.#expected -= proposed.origins.length;
    return proposed.term === term ? { waiting: proposed.origins } : { lost: proposed.origins };
  }

  /** Returns the origins that are waiting for entries up to `lastIndex`. */
  waitingThrough(lastIndex: number): Origin[] {
    return [...this.#proposed].flatMap(([index, { origins }]) =>
      index <= lastIndex ? origins : [],
    );
  }

  /** Everybody who waits. This node no longer leads, so it will not learn the outcomes. */
  takeAll(): Origin[] {
    const all = [...this.#origins];
    for (const { origins } of this.#proposed.values()) all.push(...origins);
    this.#origins = [];
    this.#used = this.#start;
    this.#proposed.clear();
    this.#expected = 0;
    return all;
  }
}
