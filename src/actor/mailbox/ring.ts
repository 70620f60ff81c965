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
 *
 * Sums and differences of the counters end in `| 0`, which makes them wrap around like the 32-bit
 * words that store them.
 */
import { type FrameMemory, frameAlignment, wordShift } from './envelope.ts';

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
  /** The largest frame size that always fits into an empty ring, wherever the head is. */
  readonly frameBytesMax: number;
  readonly #layout: RingLayout;
  /** Selects the bits of a head or tail that say where in the buffer it points. */
  readonly #positionMask: number;
  /** Ahead of the shared head only by a wrap that `reserve` has made and `publish` has not. */
  #head: number;
  /** A lower bound on the free space. It excludes what was released since `#measureSpace`. */
  #freeBytes = 0;

  constructor(memory: FrameMemory, layout: RingLayout) {
    this.memory = memory;
    this.frameBytesMax = layout.capacity / 2;
    this.#layout = layout;
    this.#positionMask = layout.capacity - 1;
    this.#head = Atomics.load(memory.words, layout.headWord);
  }

  /** Reserves space for a frame of up to `byteLength` bytes. Returns its offset, or -1 if full. */
  reserve(byteLength: number): number {
    const { capacity, dataStart } = this.#layout;
    const need = align(byteLength);
    let position = this.#head & this.#positionMask;
    const isCold = position >= warmBytes && need <= position;
    const restarts = position + need > capacity || (isCold && this.#measureSpace() === capacity);
    const skipped = restarts ? capacity - position : 0;
    if (skipped + need > this.#freeBytes && skipped + need > this.#measureSpace()) return -1;
    if (skipped > 0) {
      this.memory.words[(dataStart + position) >> wordShift] = wrapMarker;
      this.#head = (this.#head + skipped) | 0;
      this.#freeBytes -= skipped;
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
    const { words } = this.memory;
    const size = align(byteLength);
    words[at >> wordShift] = byteLength;
    this.#head = (this.#head + size) | 0;
    this.#freeBytes -= size;
    Atomics.store(words, this.#layout.headWord, this.#head);
  }

  /** Reads the shared tail, and returns the free space. */
  #measureSpace(): number {
    const { capacity, tailWord } = this.#layout;
    const tail = Atomics.load(this.memory.words, tailWord);
    this.#freeBytes = capacity - ((this.#head - tail) | 0);
    return this.#freeBytes;
  }
}

/** The consumer's end of a ring. Call `take` for each frame, and `release` to free their space. */
export class RingReader {
  readonly memory: FrameMemory;
  readonly layout: RingLayout;
  /**
   * The start of the next frame to take, or of the wrap marker before it. The ring is empty if the
   * shared head has the same value. Only `take` may change it.
   */
  tail: number;
  /** The length of the frame that `take` returned last. */
  takenBytes = 0;
  /** Selects the bits of a head or tail that say where in the buffer it points. */
  readonly #positionMask: number;
  /** The shared head when it was last read. All frames from `tail` up to it are complete. */
  #head: number;
  /**
   * The tail that the producer can see. `tail` is ahead of it by the frames taken but not released.
   */
  #published: number;

  constructor(memory: FrameMemory, layout: RingLayout) {
    this.memory = memory;
    this.layout = layout;
    this.tail = Atomics.load(memory.words, layout.tailWord);
    this.#positionMask = layout.capacity - 1;
    this.#published = this.tail;
    this.#head = this.tail;
  }

  /**
   * Whether there is no frame to take. Most rings are empty, so this uses a plain read, which is
   * faster than an atomic one. It may miss a new frame, but only until the producer wakes this
   * thread.
   */
  get isEmpty(): boolean {
    return this.memory.words[this.layout.headWord] === this.tail;
  }

  /**
   * Returns the offset of the next frame, or -1 if there is none. It stays valid until `release`.
   */
  take(): number {
    const { memory } = this;
    const { capacity, dataStart, headWord } = this.layout;
    for (;;) {
      if (this.tail === this.#head) {
        if (memory.words[headWord] === this.tail) return -1; // See `isEmpty`.
        this.#head = Atomics.load(memory.words, headWord);
        if (this.tail === this.#head) return -1;
        // The memory grows on demand, and the producer grows it before publishing a frame there.
        // This is on the path of every frame, so refresh the views only if one may lie beyond them.
        const end = this.#head & this.#positionMask;
        const hasWrapped = end <= (this.tail & this.#positionMask);
        if (hasWrapped || dataStart + end > memory.bytes.length) memory.reach();
      }
      const position = this.tail & this.#positionMask;
      const at = dataStart + position;
      const byteLength = memory.words[at >> wordShift] ?? 0;
      if (byteLength !== wrapMarker) {
        this.takenBytes = byteLength;
        this.tail = (this.tail + align(byteLength)) | 0;
        return at;
      }
      this.tail = (this.tail + capacity - position) | 0;
    }
  }

  /** Returns the space of all taken frames to the producer. Returns false if there were none. */
  release(): boolean {
    if (this.#published === this.tail) return false;
    this.#published = this.tail;
    Atomics.store(this.memory.words, this.layout.tailWord, this.tail);
    return true;
  }
}

/** Rounds up to a multiple of `frameAlignment`, a power of two, by clearing the lower bits. */
function align(byteLength: number): number {
  return (byteLength + frameAlignment - 1) & ~(frameAlignment - 1);
}
