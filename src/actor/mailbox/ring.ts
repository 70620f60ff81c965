/**
 * A bounded byte ring between one producer thread and one consumer thread.
 *
 *        tail                     head
 *     ....|=frame=|==frame==|=frame|..............      (frames never wrap: a frame that does not
 *          consumer reads           producer writes       fit before the end leaves a wrap marker)
 *
 * Head and tail are free-running 32-bit byte counts, so `head - tail` is what is used and a full
 * ring differs from an empty one. Each side writes its own word only, after the bytes it covers:
 * a thread that is killed at any instruction leaves whole frames behind and nothing else.
 */
import { type FrameMemory, frameAlignment } from './envelope.js';

/** Where a ring stands in its memory. Offsets and capacity in bytes, 8-aligned. */
export interface RingLayout {
  readonly headWord: number;
  readonly tailWord: number;
  readonly dataStart: number;
  /** Power of two, at most 2^30. */
  readonly capacity: number;
}

const wrapMarker = -1;

/**
 * A ring that is empty beyond here goes on at its beginning: what was written there a moment ago is
 * still in the caches of both threads, what lies ahead is not.
 */
export const warmBytes: number = 2 ** 17;

export class RingWriter {
  readonly memory: FrameMemory;
  readonly #layout: RingLayout;
  #head: number;
  #tail: number;

  constructor(memory: FrameMemory, layout: RingLayout) {
    this.memory = memory;
    this.#layout = layout;
    this.#head = Atomics.load(memory.words, layout.headWord);
    this.#tail = Atomics.load(memory.words, layout.tailWord);
  }

  /** The largest frame that fits into an empty ring wherever its head stands. */
  get frameBytesMax(): number {
    return this.#layout.capacity >> 1;
  }

  /** Finds room for a frame of at most `byteLength`; the offset in memory, or -1 when full. */
  reserve(byteLength: number): number {
    const { capacity, dataStart } = this.#layout;
    const need = align(byteLength);
    let position = this.#head & (capacity - 1);
    const isCold = position >= warmBytes && need <= position;
    const restarts = position + need > capacity || (isCold && this.#isDrained);
    const skipped = restarts ? capacity - position : 0;
    if (!this.#hasSpace(skipped + need)) return -1;
    if (skipped > 0) {
      this.memory.words[(dataStart + position) >> 2] = wrapMarker;
      this.#head = (this.#head + skipped) | 0;
      position = 0;
    }
    const at = dataStart + position;
    // With the bytes where a wrap marker may have to stand behind the frame.
    const end = at + need + frameAlignment;
    if (end > this.memory.bytes.length) this.memory.reach(end);
    return at;
  }

  /** Makes the frame at the reserved offset visible to the consumer. */
  publish(at: number, byteLength: number): void {
    this.memory.words[at >> 2] = byteLength;
    this.#head = (this.#head + align(byteLength)) | 0;
    Atomics.store(this.memory.words, this.#layout.headWord, this.#head);
  }

  get #isDrained(): boolean {
    this.#tail = Atomics.load(this.memory.words, this.#layout.tailWord);
    return this.#tail === this.#head;
  }

  #hasSpace(need: number): boolean {
    const { capacity, tailWord } = this.#layout;
    if (need <= capacity - ((this.#head - this.#tail) | 0)) return true;
    this.#tail = Atomics.load(this.memory.words, tailWord);
    return need <= capacity - ((this.#head - this.#tail) | 0);
  }
}

export class RingReader {
  readonly memory: FrameMemory;
  readonly #layout: RingLayout;
  #head: number;
  #tail: number;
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
    // Most rings are empty, and a plain read is faster. It may miss a frame until the bell rings.
    if (this.memory.words[this.#layout.headWord] === this.#tail) return true;
    this.#head = Atomics.load(this.memory.words, this.#layout.headWord);
    if (this.#head === this.#tail) return true;
    // The producer enlarges the memory before it publishes what lies there. Only frames that may
    // lie beyond the view are worth a look: this is in the path of every frame.
    const { capacity, dataStart } = this.#layout;
    const end = this.#head & (capacity - 1);
    const hasWrapped = end <= (this.#tail & (capacity - 1));
    if (hasWrapped || dataStart + end > this.memory.bytes.length) this.memory.reach();
    return false;
  }

  /** Takes the next frame: its offset in memory, or -1. It stays in place until `release`. */
  take(): number {
    if (this.isEmpty) return -1;
    const { capacity, dataStart } = this.#layout;
    let position = this.#tail & (capacity - 1);
    if (this.memory.words[(dataStart + position) >> 2] === wrapMarker) {
      this.#tail = (this.#tail + capacity - position) | 0;
      position = 0;
      if (this.isEmpty) return -1;
    }
    const at = dataStart + position;
    this.#tail = (this.#tail + align(this.byteLengthAt(at))) | 0;
    return at;
  }

  byteLengthAt(at: number): number {
    return this.memory.words[at >> 2] ?? 0;
  }

  /** Gives the room of all taken frames back to the producer; false when there was nothing. */
  release(): boolean {
    if (this.#published === this.#tail) return false;
    this.#published = this.#tail;
    Atomics.store(this.memory.words, this.#layout.tailWord, this.#tail);
    return true;
  }
}

function align(byteLength: number): number {
  return (byteLength + frameAlignment - 1) & ~(frameAlignment - 1);
}
