/**
 * The allocator for entry payloads in the in-memory Raft log. It tracks which parts of the log's
 * buffer are in use, and where the next payload goes.
 *
 * The buffer is divided into equal-sized segments. The log takes segments as it grows, and a
 * segment is freed when its last entry is removed, from either end of the log. The lowest free
 * segment is always taken first, so the same few are reused and the pages above them are never
 * touched. A payload never spans two segments.
 *
 *     segment   0         1         2         3         4
 *             ┌─────────┬─────────┬─────────┬─────────┬─ ─ ─ ─
 *             │ 41…57   │ free    │ 8…23    │ 24…40   │ never used
 *             └─────────┴─────────┴─────────┴─────────┴─ ─ ─ ─
 *     in log order: 2, 3, 0; entry 58 goes after 57
 *
 * This state is local to one thread and is never stored. The entry index (`index-table.ts`) holds
 * the same information, and `restore` rebuilds the state from it after a restart.
 */

import { footprint } from './layout.ts';

/** The last entry that remains after a truncation, and the offset at which its payload ends. */
export interface KeptTail {
  readonly index: number;
  readonly end: number;
}

/** A segment that holds entries. Invariant: firstIndex <= lastIndex. */
interface UsedSegment {
  readonly segment: number;
  readonly firstIndex: number;
  lastIndex: number;
}

/** The allocator of log memory. Addresses are byte offsets into the log's buffer. */
export class Segments {
  /** Bytes of all segments that hold entries. */
  usedBytes = 0;
  readonly #segmentBytes: number;
  readonly #isUsed: Uint8Array;
  /** The segments in use, in log order. The last one is being filled. */
  readonly #used: UsedSegment[] = [];
  /** Where the next payload goes, if it fits before `#limit`, the end of the current segment. */
  #end = 0;
  #limit = 0;

  constructor(options: { readonly logBytes: number; readonly segmentBytes: number }) {
    this.#segmentBytes = options.segmentBytes;
    this.#isUsed = new Uint8Array(options.logBytes / options.segmentBytes);
  }

  /** The last entry, or `undefined` if there is none. */
  get tail(): KeptTail | undefined {
    const last = this.#used.at(-1);
    return last && { index: last.lastIndex, end: this.#end };
  }

  /**
   * Whether payloads of these lengths would fit once the entries after `kept` are removed, or once
   * all entries are removed if `kept` is `undefined`.
   */
  fits(payloads: readonly { readonly byteLength: number }[], kept: KeptTail | undefined): boolean {
    let used = kept === undefined ? 0 : this.#countUpTo(kept.index);
    let bytesLeft = kept === undefined ? 0 : this.#limitOf(used) - kept.end;
    for (const { byteLength } of payloads) {
      const size = footprint(byteLength);
      if (size > bytesLeft) {
        used++;
        bytesLeft = this.#segmentBytes;
      }
      bytesLeft -= size;
    }
    return used <= this.#isUsed.length;
  }

  /** Allocates space for the next entry's payload and returns its address. Check `fits` first. */
  place(index: number, byteLength: number): number {
    const size = footprint(byteLength);
    if (this.#end + size > this.#limit) this.#take(index, this.#isUsed.indexOf(0));
    const start = this.#end;
    this.#hold(index, start + size);
    return start;
  }

  /** Registers an existing entry after a restart. Call it for every entry of the log, in order. */
  restore(index: number, start: number, byteLength: number): void {
    const segment = Math.floor(start / this.#segmentBytes);
    if (this.#used.at(-1)?.segment !== segment) this.#take(index, segment);
    this.#hold(index, start + footprint(byteLength));
  }

  /** Frees the entries after `kept`, or all entries if `kept` is `undefined`. */
  truncate(kept: KeptTail | undefined): void {
    const count = kept === undefined ? 0 : this.#countUpTo(kept.index);
    this.#release(this.#used.splice(count));
    const tail = this.#used.at(-1);
    if (tail !== undefined && kept !== undefined) tail.lastIndex = kept.index;
    this.#end = kept?.end ?? 0;
    this.#limit = this.#limitOf(count);
  }

  /** Frees the segments that contain only entries up to `index`. */
  trim(index: number): void {
    const isHeld = ({ lastIndex }: UsedSegment): boolean => lastIndex > index;
    const count = this.#used.findIndex(isHeld);
    if (count === -1) this.truncate(undefined);
    else this.#release(this.#used.splice(0, count));
  }

  #release(segments: readonly UsedSegment[]): void {
    for (const { segment } of segments) this.#isUsed[segment] = 0;
    this.usedBytes -= segments.length * this.#segmentBytes;
  }

  #take(index: number, segment: number): void {
    this.#isUsed[segment] = 1;
    this.usedBytes += this.#segmentBytes;
    this.#used.push({ segment, firstIndex: index, lastIndex: index });
    this.#end = segment * this.#segmentBytes;
    this.#limit = this.#end + this.#segmentBytes;
  }

  #hold(index: number, end: number): void {
    const tail = this.#used.at(-1);
    if (tail !== undefined) tail.lastIndex = index;
    this.#end = end;
  }

  /** How many segments hold entries up to `index`. */
  #countUpTo(index: number): number {
    let count = this.#used.length;
    while (count > 0 && (this.#used[count - 1]?.firstIndex ?? 0) > index) count -= 1;
    return count;
  }

  /** The end address of the last of the first `count` used segments, or 0 if there is none. */
  #limitOf(count: number): number {
    const tail = this.#used[count - 1];
    return tail === undefined ? 0 : (tail.segment + 1) * this.#segmentBytes;
  }
}
