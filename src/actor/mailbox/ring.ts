/**
 * A lock-free ring buffer in shared memory, with one producer thread (`RingWriter`) and one
 * consumer thread (`RingReader`). It carries the variable-length frames that one actor sends to
 * another.
 *
 *         tail                      head
 *     ....|=frame=|==frame==|=frame=|..............
 *         consumer reads here       producer writes here
 *
 * A frame starts with its length, and is always contiguous. If it does not fit before the end of
 * the buffer, the producer leaves a wrap marker there and continues at the start.
 *
 * Head and tail are free-running 32-bit byte counts, so `head - tail` is the space in use, and a
 * full ring is distinguishable from an empty one. Each side writes only its own counter, and only
 * after it has finished with the bytes concerned. A thread that is killed at any instruction
 * therefore never leaves a partial frame visible.
 */
import { type FrameMemory, frameAlignment, wordAt } from './envelope.ts';

/**
 * The location of a ring within its shared memory. `headWord` and `tailWord` are indexes of 32-bit
 * words. `dataStart` and `capacity` are in bytes, and are multiples of 8.
 */
export interface RingLayout {
  readonly headWord: number;
  readonly tailWord: number;
  readonly dataStart: number;
  /** A power of two, at most 2^30. */
  readonly capacity: number;
}

const wrapMarker = -1;

/**
 * Once the head is past this offset and the ring is empty, the producer wraps around early. The
 * start of the ring is likely to be in both threads' CPU caches still, whereas the memory ahead is
 * not.
 */
export const warmBytes: number = 2 ** 17;

/**
 * The producer's end of a ring. Call `reserve`, write the frame in place, and then call `publish`.
 */
export class RingWriter {
  readonly memory: FrameMemory;
  readonly #layout: RingLayout;
  /** Ahead of the shared head only by a wrap that `reserve` has made and `publish` has not. */
  #head: number;
  /** The shared tail when it was last read. It may be outdated, which underestimates the space. */
  #tail: number;

  constructor(memory: FrameMemory, layout: RingLayout) {
    this.memory = memory;
    this.#layout = layout;
    this.#head = Atomics.load(memory.words, layout.headWord);
    this.#tail = Atomics.load(memory.words, layout.tailWord);
  }

  /** The largest frame size that always fits into an empty ring, wherever the head is. */
  get frameBytesMax(): number {
    return this.#layout.capacity / 2;
  }

  /** Reserves space for a frame of up to `byteLength` bytes. Returns its offset, or -1 if full. */
  reserve(byteLength: number): number {
    const { capacity, dataStart } = this.#layout;
    const need = align(byteLength);
    let position = positionOf(this.#head, capacity);
    const isCold = position >= warmBytes && need <= position;
    const restarts = position + need > capacity || (isCold && this.#isDrained);
    const skipped = restarts ? capacity - position : 0;
    if (!this.#hasSpace(skipped + need)) return -1;
    if (skipped > 0) {
      this.memory.words[wordAt(dataStart + position)] = wrapMarker;
      this.#head = advance(this.#head, skipped);
      position = 0;
    }
    const at = dataStart + position;
    // Include the bytes after the frame, where a wrap marker may have to be written.
    const end = at + need + frameAlignment;
    if (end > this.memory.bytes.length) this.memory.reach(end);
    return at;
  }

  /** Makes the frame at the reserved offset visible to the consumer. */
  publish(at: number, byteLength: number): void {
    this.memory.words[wordAt(at)] = byteLength;
    this.#head = advance(this.#head, align(byteLength));
    Atomics.store(this.memory.words, this.#layout.headWord, this.#head);
  }

  get #isDrained(): boolean {
    this.#tail = Atomics.load(this.memory.words, this.#layout.tailWord);
    return this.#tail === this.#head;
  }

  #hasSpace(need: number): boolean {
    const { capacity, tailWord } = this.#layout;
    if (need <= capacity - bytesBetween(this.#tail, this.#head)) return true;
    this.#tail = Atomics.load(this.memory.words, tailWord);
    return need <= capacity - bytesBetween(this.#tail, this.#head);
  }
}

/** The consumer's end of a ring. Call `take` for each frame, and `release` to free their space. */
export class RingReader {
  readonly memory: FrameMemory;
  readonly #layout: RingLayout;
  /** The shared head when it was last read. All frames from `#tail` up to it are complete. */
  #head: number;
  /** The start of the next frame to take, or of the wrap marker before it. */
  #tail: number;
  /**
   * The tail that the producer can see. `#tail` is ahead of it by the frames taken but not
   * released.
   */
  #published: number;

  constructor(memory: FrameMemory, layout: RingLayout) {
    this.memory = memory;
    this.#layout = layout;
    this.#tail = Atomics.load(memory.words, layout.tailWord);
    this.#published = this.#tail;
    this.#head = this.#tail;
  }

  get capacity(): number {
    return this.#layout.capacity;
  }

  get isEmpty(): boolean {
    if (this.#head !== this.#tail) return false;
    // Most rings are empty, and a plain read is faster than an atomic one. It may miss a new frame,
    // but only until the producer wakes this thread.
    if (this.memory.words[this.#layout.headWord] === this.#tail) return true;
    this.#head = Atomics.load(this.memory.words, this.#layout.headWord);
    if (this.#head === this.#tail) return true;
    // The memory grows on demand, and the producer grows it before publishing a frame there. This
    // is on the path of every frame, so refresh the views only if a frame may lie beyond them.
    const { capacity, dataStart } = this.#layout;
    const end = positionOf(this.#head, capacity);
    const hasWrapped = end <= positionOf(this.#tail, capacity);
    if (hasWrapped || dataStart + end > this.memory.bytes.length) this.memory.reach();
    return false;
  }

  /**
   * Returns the offset of the next frame, or -1 if there is none. It stays valid until `release`.
   */
  take(): number {
    if (this.isEmpty) return -1;
    const { capacity, dataStart } = this.#layout;
    let position = positionOf(this.#tail, capacity);
    if (this.memory.words[wordAt(dataStart + position)] === wrapMarker) {
      this.#tail = advance(this.#tail, capacity - position);
      position = 0;
      if (this.isEmpty) return -1;
    }
    const at = dataStart + position;
    this.#tail = advance(this.#tail, align(this.byteLengthAt(at)));
    return at;
  }

  byteLengthAt(at: number): number {
    return this.memory.words[wordAt(at)] ?? 0;
  }

  /** Returns the space of all taken frames to the producer. Returns false if there were none. */
  release(): boolean {
    if (this.#published === this.#tail) return false;
    this.#published = this.#tail;
    Atomics.store(this.memory.words, this.#layout.tailWord, this.#tail);
    return true;
  }
}

/** Adds to a head or tail. `| 0` makes the sum wrap around like the 32-bit word that stores it. */
function advance(counter: number, byteLength: number): number {
  return (counter + byteLength) | 0;
}

/** Subtracts modulo 2^32, so that the result is right even if only `head` has wrapped around. */
function bytesBetween(tail: number, head: number): number {
  return (head - tail) | 0;
}

/** Returns where a head or tail points: its remainder modulo `capacity`, a power of two. */
function positionOf(counter: number, capacity: number): number {
  return counter & (capacity - 1);
}

/** Rounds up to a multiple of `frameAlignment`, a power of two, by clearing the lower bits. */
function align(byteLength: number): number {
  return (byteLength + frameAlignment - 1) & ~(frameAlignment - 1);
}
