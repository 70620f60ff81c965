/**
 * The in-memory implementation of a Raft node's `Storage`. The data lives in shared memory that
 * outlives the node's worker thread, so a crashed node restarts with its term, vote, log and
 * snapshot intact.
 *
 * The thread may be killed at any instruction. Three rules make that harmless, where the *bounds*
 * are the log's index range together with the location of the newest snapshot:
 *
 * 1. Values that must change together (the term with the vote, and all of the bounds) are kept in a
 *    `DoubleBufferedRecord`, where one atomic store makes the new values valid.
 * 2. Index rows, payloads and snapshots are written only to memory outside the current bounds.
 * 3. New bounds are therefore stored last when the log grows, and first when it shrinks. `append`
 *    writes payloads and rows before the new bounds, and trimmed or conflicting entries leave the
 *    bounds before their memory is reused.
 *
 * Opening reads the bounds and the rows within them, and ignores everything else in the memory.
 */

import { bugError, RaftError } from '../../base/errors.ts';
import type { Entry, EntryHeader, HardState } from '../../raft/index.ts';
import type {
  SnapshotBytes,
  SnapshotHead,
  SnapshotName,
  SnapshotSink,
  Storage,
  StorageResult,
  StorageUsage,
  StoredLog,
  StoredPayload,
  StoredSnapshots,
} from '../storage.ts';
import { IndexTable } from './index-table.ts';
import { footprint, type MemoryStorageBuffers, type SnapshotSlot } from './layout.ts';
import {
  assertFollows,
  assertSane,
  type Bounds,
  boundsCodec,
  DoubleBufferedRecord,
  hardStateCodec,
} from './record.ts';
import { type KeptTail, Segments } from './segments.ts';
import { SharedMemory, SlotSink } from './shared-memory.ts';

/**
 * Opens the storage that `createMemory` allocated, which may be new or left behind by a dead
 * thread.
 *
 * Only one thread may use it at a time, so the previous thread must have exited. Throws
 * `RAFT_STORAGE_CORRUPT` if the buffers hold a state that no storage could have written.
 */
export function openMemoryStorage(buffers: MemoryStorageBuffers): Storage {
  return new MemoryStorage(new SharedMemory(buffers));
}

/** The storage on top of the given shared-memory views. Use `openMemoryStorage` to create one. */
export class MemoryStorage implements Storage, StoredLog, StoredSnapshots {
  readonly log: StoredLog = this;
  readonly snapshots: StoredSnapshots = this;
  readonly #memory: SharedMemory;
  readonly #hardState: DoubleBufferedRecord<HardState>;
  readonly #bounds: DoubleBufferedRecord<Bounds>;
  readonly #index: IndexTable;
  readonly #segments: Segments;
  readonly #cursor: { bytes: Buffer; start: number; end: number };
  #sink: SnapshotSink | undefined;
  /**
   * The snapshot pinned by `keep`. The pin is local to this thread and does not survive a restart.
   */
  #kept: (SnapshotName & { readonly bytes: Buffer; readonly slot: SnapshotSlot }) | undefined;
  #isClosed = false;

  constructor(memory: SharedMemory) {
    const { log, segmentBytes } = memory.buffers;
    this.#memory = memory;
    this.#hardState = new DoubleBufferedRecord(memory, hardStateCodec);
    this.#bounds = new DoubleBufferedRecord(memory, boundsCodec);
    assertSane(this.#bounds.current, memory.buffers.entriesMax);
    this.#index = new IndexTable(memory);
    this.#segments = new Segments({ logBytes: log.maxByteLength, segmentBytes });
    this.#cursor = { bytes: memory.log.written, start: 0, end: 0 };
    this.#recoverSegments();
  }

  get hardState(): HardState {
    return this.#hardState.current;
  }

  get snapshotIndex(): number {
    return this.#bounds.current.snapshotIndex;
  }

  get snapshotTerm(): number {
    return this.#bounds.current.snapshotTerm;
  }

  get firstIndex(): number {
    return this.#bounds.current.firstIndex;
  }

  get lastIndex(): number {
    return this.#bounds.current.lastIndex;
  }

  get usage(): StorageUsage {
    const { entriesMax, entryBytesMax } = this.#memory.buffers;
    const { firstIndex, lastIndex, snapshotBytes } = this.#bounds.current;
    return {
      logBytes: this.#segments.usedBytes,
      logBytesMax: this.#memory.log.byteLengthMax,
      entries: lastIndex - firstIndex + 1,
      entriesMax,
      entryBytesMax,
      snapshotBytes,
      snapshotBytesMax: this.#memory.snapshots[0].byteLengthMax,
    };
  }

  headers(): EntryHeader[] {
    const headers: EntryHeader[] = [];
    for (let index = this.firstIndex; index <= this.lastIndex; index++) {
      const { term, kind, byteLength } = this.#index.read(index);
      headers.push({ index, term, kind, byteLength });
    }
    return headers;
  }

  termAt(index: number): number | undefined {
    const { firstIndex, lastIndex, termBeforeFirst } = this.#bounds.current;
    if (index === firstIndex - 1) return termBeforeFirst;
    return index >= firstIndex && index <= lastIndex ? this.#index.termAt(index) : undefined;
  }

  saveHardState(hardState: HardState): void {
    this.#assertOpen();
    assertFollows(this.hardState, hardState);
    this.#hardState.save(hardState);
  }

  append(entries: readonly Entry[]): StorageResult {
    this.#assertOpen();
    const first = entries[0];
    if (first === undefined) return 'ok';
    const keptIndex = first.index - 1;
    this.#assertAppendable(entries, keptIndex);
    const { firstIndex, lastIndex } = this.#bounds.current;
    const kept = keptIndex === lastIndex ? this.#segments.tail : this.#keptTail(keptIndex);
    const count = keptIndex - firstIndex + 1 + entries.length;
    if (count > this.#memory.buffers.entriesMax || !this.#segments.fits(entries, kept))
      return 'full';

    if (keptIndex < lastIndex) {
      this.#change({ lastIndex: keptIndex });
      this.#segments.truncate(kept);
    }
    for (const { index, term, kind, byteLength, payload } of entries) {
      const start = this.#segments.place(index, byteLength);
      this.#memory.copy(this.#memory.log, start, payload);
      this.#index.write({ index, term, kind, byteLength, start });
    }
    this.#change({ lastIndex: keptIndex + entries.length });
    return 'ok';
  }

  payload(index: number): StoredPayload {
    const { firstIndex, lastIndex } = this.#bounds.current;
    if (!(index >= firstIndex && index <= lastIndex)) {
      throw bugError(
        `Entry ${index} is not in the log, which holds entries ${firstIndex} to ${lastIndex}.`,
      );
    }
    this.#index.locate(index, this.#cursor);
    this.#cursor.bytes = this.#memory.log.written;
    return this.#cursor;
  }

  trim(index: number): void {
    this.#assertOpen();
    const last = Math.min(index, this.snapshotIndex);
    if (!(last >= this.firstIndex)) return;
    this.#change({ firstIndex: last + 1, termBeforeFirst: this.#index.termAt(last) });
    this.#segments.trim(last);
  }

  beginSnapshot(head: SnapshotHead): SnapshotSink {
    this.#assertOpen();
    this.#sink?.abandon();
    const slot = this.#spareSlot(head);
    this.#sink = new SlotSink(this.#memory, slot, (snapshotBytes) => {
      this.#assertOpen();
      this.#adopt(head, { slot, snapshotBytes });
    });
    return this.#sink;
  }

  /**
   * Makes the snapshot in this slot (one of the three snapshot buffers) the newest one, unless the
   * current one is newer. A *partial* snapshot omits the keys and refers to the node's store memory
   * instead.
   */
  #adopt(
    { index, term, isPartial = false }: SnapshotHead,
    { slot, snapshotBytes }: { readonly slot: SnapshotSlot; readonly snapshotBytes: number },
  ): void {
    // A late snapshot never replaces a newer one. At the same index, it can switch between partial
    // and full.
    const isOtherKind =
      index === this.snapshotIndex && isPartial !== this.#bounds.current.isPartial;
    if (index <= this.snapshotIndex && !isOtherKind) return;
    assertSnapshotFollows({ index, term }, this.snapshotTerm);
    const continues = this.termAt(index) === term;
    this.#change({
      snapshotIndex: index,
      snapshotTerm: term,
      snapshotSlot: slot,
      snapshotBytes,
      isPartial,
      ...(continues ? {} : { firstIndex: index + 1, lastIndex: index, termBeforeFirst: term }),
    });
    if (!continues) this.#segments.truncate(undefined);
  }

  /** Atomically updates the bounds. */
  #change(change: Partial<Bounds>): void {
    const now = this.#bounds.current;
    // The fields are listed explicitly because this runs for every entry, and a spread is slow.
    this.#bounds.save({
      firstIndex: change.firstIndex ?? now.firstIndex,
      lastIndex: change.lastIndex ?? now.lastIndex,
      termBeforeFirst: change.termBeforeFirst ?? now.termBeforeFirst,
      snapshotIndex: change.snapshotIndex ?? now.snapshotIndex,
      snapshotTerm: change.snapshotTerm ?? now.snapshotTerm,
      snapshotSlot: change.snapshotSlot ?? now.snapshotSlot,
      snapshotBytes: change.snapshotBytes ?? now.snapshotBytes,
      isPartial: change.isPartial ?? now.isPartial,
    });
  }

  /**
   * Chooses a slot for the next snapshot that neither the newest nor the pinned snapshot uses.
   * Pages stay resident once they have been written, so a full snapshot takes the free slot that
   * has grown the most, and a small partial snapshot takes the one that has grown the least.
   */
  #spareSlot({ isPartial }: SnapshotHead): SnapshotSlot {
    const used = [this.#bounds.current.snapshotSlot, this.#kept?.slot];
    const lengthOf = (slot: SnapshotSlot): number => this.#memory.snapshots[slot].written.length;
    const free = ([0, 1, 2] as const).filter((slot) => !used.includes(slot));
    return free.sort((a, b) => (isPartial ? 1 : -1) * (lengthOf(a) - lengthOf(b)))[0] ?? 2;
  }

  get partial(): Buffer | undefined {
    return this.#bounds.current.isPartial ? this.#newestBytes : undefined;
  }

  get #newestBytes(): Buffer {
    const { snapshotSlot, snapshotBytes } = this.#bounds.current;
    return this.#memory.snapshots[snapshotSlot].written.subarray(0, snapshotBytes);
  }

  keep(name: SnapshotName | undefined): void {
    if (this.#kept?.index === name?.index && this.#kept?.term === name?.term) return;
    const snapshot = this.#find(name);
    const { snapshotSlot: slot } = this.#bounds.current;
    this.#kept = snapshot && { ...snapshot, slot };
  }

  part(
    { index, term }: SnapshotName,
    offset: number,
    byteLengthMax: number,
  ): SnapshotBytes | undefined {
    const isKept = this.#kept?.index === index && this.#kept.term === term;
    const snapshot = isKept ? this.#kept : this.#find({ index, term });
    if (snapshot === undefined) return undefined;
    const bytes = snapshot.bytes.subarray(offset, offset + byteLengthMax);
    return { bytes, isLast: offset + bytes.byteLength >= snapshot.bytes.byteLength };
  }

  /** The newest snapshot, if it has this index and term and is not partial. */
  #find(
    name: SnapshotName | undefined,
  ): { index: number; term: number; bytes: Buffer } | undefined {
    const { snapshotIndex: index, snapshotTerm: term } = this;
    if (index === 0 || name?.index !== index || name.term !== term) return undefined;
    return this.#bounds.current.isPartial ? undefined : { index, term, bytes: this.#newestBytes };
  }

  sync(done: () => void): void {
    done();
  }

  maintain(): boolean {
    // Memory needs no preallocation and has no deferred writes.
    return false;
  }

  close(): void {
    this.#isClosed = true;
  }

  /** Rebuilds the segment allocator's state from the index rows. Throws if a row is invalid. */
  #recoverSegments(): void {
    let termBefore = this.#bounds.current.termBeforeFirst;
    for (let index = this.firstIndex; index <= this.lastIndex; index++) {
      const row = this.#index.read(index);
      const end = row.start + row.byteLength;
      if (
        row.index !== index ||
        row.term < termBefore ||
        end > this.#memory.log.written.byteLength
      ) {
        const found = `entry ${row.index}, term ${row.term}, bytes ${row.start} to ${end}`;
        throw new RaftError(
          'RAFT_STORAGE_CORRUPT',
          `The in-memory log is corrupt: the record for entry ${index} is invalid (${found}). ` +
            'Replace the node with replaceNode().',
        );
      }
      this.#segments.restore(index, row.start, row.byteLength);
      termBefore = row.term;
    }
  }

  /**
   * The last entry that remains if those after `index` are removed, or `undefined` if none remains.
   */
  #keptTail(index: number): KeptTail | undefined {
    if (index < this.firstIndex) return undefined;
    const place = { start: 0, end: 0 };
    this.#index.locate(index, place);
    return { index, end: place.start + footprint(place.end - place.start) };
  }

  #assertOpen(): void {
    if (!this.#isClosed) return;
    throw new RaftError(
      'RAFT_STOPPED',
      'The in-memory storage is closed. Open it again to use it.',
    );
  }

  #assertAppendable(entries: readonly Entry[], keptIndex: number): void {
    const { snapshotIndex, lastIndex } = this.#bounds.current;
    if (!(keptIndex >= snapshotIndex && keptIndex <= lastIndex)) {
      // A higher index would leave a gap. A lower one would remove committed entries that a
      // snapshot covers.
      const expected = `${snapshotIndex + 1} to ${lastIndex + 1}`;
      throw bugError(
        `Cannot append to the log at index ${keptIndex + 1}: the index must be from ` +
          `${expected}.`,
      );
    }
    let index = keptIndex;
    let term = this.termAt(keptIndex) ?? 0;
    for (const entry of entries) {
      if (
        !Number.isSafeInteger(entry.index) ||
        entry.index !== index + 1 ||
        !(entry.term >= term)
      ) {
        throw outOfOrder(entry, { index, term });
      }
      assertPayload(entry, this.#memory.buffers.entryBytesMax);
      index = entry.index;
      term = entry.term;
    }
  }
}

/** Throws `RAFT_BROKEN_INVARIANT` if a payload differs from its declared length or is too large. */
export function assertPayload({ index, byteLength, payload }: Entry, entryBytesMax: number): void {
  if (payload.length === byteLength && byteLength <= entryBytesMax) return;
  throw bugError(
    payload.length === byteLength
      ? `Log entry ${index} has ${byteLength} bytes, but the limit is ${entryBytesMax}.`
      : `Log entry ${index} declares ${byteLength} bytes, but its payload has ${payload.length}.`,
  );
}

/**
 * A separate function, because optimized code may convert these numbers to strings even when it
 * does not throw.
 */
function outOfOrder(entry: Entry, before: Pick<Entry, 'index' | 'term'>): RaftError {
  return bugError(
    `Log entry ${entry.index} (term ${entry.term}) cannot follow entry ${before.index} (term ` +
      `${before.term}): indexes must be consecutive and terms must not decrease.`,
  );
}

/** Throws unless a snapshot may replace one of the term `previousTerm`. */
export function assertSnapshotFollows({ index, term }: SnapshotHead, previousTerm: number): void {
  if (Number.isSafeInteger(index) && term >= previousTerm) return;
  const why = Number.isSafeInteger(index)
    ? `the term must be at least ${previousTerm}, the term of the previous snapshot`
    : 'the index is not an integer';
  throw bugError(`Cannot store a snapshot at index ${index}, term ${term}: ${why}.`);
}
