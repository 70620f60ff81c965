/**
 * Typed views over the shared buffers of a node's in-memory storage, and the only three methods
 * that write to them: `write`, `copy` and `publish`.
 *
 * A thread can be killed between any two writes. Because every write passes through here, a test
 * can stop at each one in turn, and so cover every possible crash point
 * (`test/storage/kill.test.ts`).
 */
import { bytesOf, growMemory } from '../../base/memory/lazy-memory.ts';
import { setBytes } from '../../base/memory/shared-copy.ts';
import type { SnapshotSink, StorageResult } from '../storage.ts';
import type { MemoryStorageBuffers, SnapshotSlot, SnapshotSlots } from './layout.ts';

/** A shared buffer that grows on demand as it is written. */
export class GrowingBytes {
  readonly #memory: SharedArrayBuffer;
  readonly byteLengthMax: number;
  /** A view that covers everything written so far. It is replaced whenever the buffer grows. */
  written: Buffer;

  constructor(memory: SharedArrayBuffer) {
    this.#memory = memory;
    this.byteLengthMax = memory.maxByteLength;
    this.written = bytesOf(memory);
  }

  set(bytes: Uint8Array, at: number): void {
    const end = at + bytes.length;
    if (end > this.written.length) {
      growMemory(this.#memory, end);
      this.written = bytesOf(this.#memory);
    }
    setBytes(this.written, bytes, at);
  }
}

/** The typed views, each created once, and the methods that write to them. */
export class SharedMemory {
  readonly buffers: MemoryStorageBuffers;
  /**
   * Two views of the control buffer. `cells` holds two copies each of the hard state and the log
   * bounds, and the sequence words in `words` select the current copies (`record.ts`).
   */
  readonly words: Int32Array;
  readonly cells: Float64Array;
  readonly rows: Float64Array;
  readonly log: GrowingBytes;
  readonly snapshots: SnapshotSlots<GrowingBytes>;

  constructor(buffers: MemoryStorageBuffers) {
    this.buffers = buffers;
    this.words = new Int32Array(buffers.control);
    this.cells = new Float64Array(buffers.control);
    // Use a fixed-length view, as `bytesOf` does, because rows are read for every entry.
    this.rows = new Float64Array(buffers.rows, 0, buffers.rows.byteLength / 8);
    this.log = new GrowingBytes(buffers.log);
    const [first, second, third] = buffers.snapshots;
    this.snapshots = [new GrowingBytes(first), new GrowingBytes(second), new GrowingBytes(third)];
  }

  /** Stores consecutive numbers; a kill may leave any of them unwritten. */
  write(view: Float64Array, at: number, values: readonly number[]): void {
    for (let offset = 0; offset < values.length; offset += 1) {
      view[at + offset] = values[offset] as number;
    }
  }

  /** Stores bytes; a kill may leave any part of them unwritten. */
  copy(target: GrowingBytes, at: number, bytes: Uint8Array): void {
    target.set(bytes, at);
  }

  /** Stores a sequence word. A thread that reads it also sees everything that was stored before. */
  publish(word: number, value: number): void {
    Atomics.store(this.words, word, value);
  }

  /** The sequence word as it was last published. */
  published(word: number): number {
    return Atomics.load(this.words, word);
  }
}

/** Writes a snapshot to its final place, so that finishing it needs no copy. */
export class SlotSink implements SnapshotSink {
  readonly #memory: SharedMemory;
  readonly #slot: GrowingBytes;
  readonly #adopt: (byteLength: number) => void;
  #byteLength = 0;
  #isAbandoned = false;

  /**
   * `slot` selects one of the three snapshot buffers. Nothing may read it until `adopt` is called.
   */
  constructor(memory: SharedMemory, slot: SnapshotSlot, adopt: (byteLength: number) => void) {
    this.#memory = memory;
    this.#slot = memory.snapshots[slot];
    this.#adopt = adopt;
  }

  get isAbandoned(): boolean {
    return this.#isAbandoned;
  }

  write(bytes: Uint8Array): StorageResult {
    if (this.#byteLength + bytes.byteLength > this.#slot.byteLengthMax) this.abandon();
    if (this.#isAbandoned) return 'full';
    this.#memory.copy(this.#slot, this.#byteLength, bytes);
    this.#byteLength += bytes.byteLength;
    return 'ok';
  }

  finish(): StorageResult {
    if (this.#isAbandoned) return 'full';
    this.abandon();
    this.#adopt(this.#byteLength);
    return 'ok';
  }

  abandon(): void {
    this.#isAbandoned = true;
  }
}
