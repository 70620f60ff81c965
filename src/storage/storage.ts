/**
 * Data that survives a crash: the interface of every kind of storage.
 *
 * A node keeps four things where its own death does not reach them: its term and vote, its log, the
 * bounds of the log, and its newest snapshot. The caller is the loop of a replica, on one thread,
 * so every call is synchronous. Only durability may come later (`sync`).
 *
 *        trimmed                 held entries
 *     ┌ ─ ─ ─ ─ ─ ─ ┬───────────────────┬──────────────────┐
 *       1, 2, …     │ firstIndex   …    │ …      lastIndex │
 *     └ ─ ─ ─ ─ ─ ─ ┴───────────────────┴──────────────────┘
 *     ◄──── the newest snapshot ───────►
 *                              snapshotIndex
 *
 * `test/storage/conformance.ts` says the rules below as tests; every implementation passes it.
 */

import type { Entry, EntryHeader, HardState } from '../raft/index.js';

/** A state of the state machine that stands for all entries up to `index`. */
export interface Snapshot {
  /** The last entry that the snapshot covers. */
  readonly index: number;
  /** The term of that entry. */
  readonly term: number;
  readonly bytes: Uint8Array;
}

/**
 * Where the payload of an entry lies: `bytes[start]` up to, not including, `bytes[end]`.
 *
 * One cursor is reused by all calls. `start` is a multiple of 8: aligned views can be laid over it.
 */
export interface StoredPayload {
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
}

/** How full a storage is. */
export interface StorageUsage {
  /** Bytes that held entries occupy. */
  readonly logBytes: number;
  readonly logBytesMax: number;
  /** Entries held. */
  readonly entries: number;
  readonly entriesMax: number;
  /** The longest payload that `append` accepts. */
  readonly entryBytesMax: number;
  readonly snapshotBytes: number;
  readonly snapshotBytesMax: number;
}

/** The room that a storage has on its disk. */
export interface DiskUsage {
  /** Free bytes of the disk, divided by the nodes that use it. Infinity: it is not known. */
  readonly freeBytes: number;
  /** Bytes of the files that a new snapshot replaces: the newest one, and older segments. */
  readonly replacedBytes: number;
  /** Bytes of the files that a start reads: the newest snapshot, and the segments after it. */
  readonly neededBytes: number;
  /** Bytes at the end of the log that new data must leave for votes and deletes. */
  readonly reserveBytes: number;
  /** Whether the disk has lately refused a write for lack of room. */
  readonly isExhausted: boolean;
  /** Whether files are being removed, whose room is not free yet. */
  readonly isFreeing: boolean;
  /** While this is true, the storage keeps only what it needs, in short segments. */
  isScarce: boolean;
  /** Whether removed files still take room, which `free` gives back. */
  readonly hasLeftovers: boolean;
  /** Frees about so many bytes of those. Returns how many. */
  free(byteLength: number): number;
  /** Whether the log can take so many bytes even if somebody else fills the disk now. */
  reserveLog(byteLength: number): boolean;
  /** Whether a snapshot of this length fits. The storage gives up spare files if that helps. */
  makeSpace(byteLength: number): boolean;
}

/** Which snapshot: the last entry that it covers, and its term. */
export type SnapshotName = Pick<Snapshot, 'index' | 'term'>;

/** A snapshot that is about to be written. */
export interface SnapshotHead extends SnapshotName {
  /**
   * Whether it needs the memory of this node's store (`state-machine/snapshot/partial-snapshot.ts`). Only a
   * storage in memory takes such a snapshot.
   */
  readonly isPartial?: boolean;
}

/** A part of a snapshot. */
export interface SnapshotBytes {
  readonly bytes: Uint8Array;
  readonly isLast: boolean;
}

/** A snapshot that is being written to a storage. It does not count until `finish`. */
export interface SnapshotSink {
  /** True once another snapshot was begun: this one will never count. */
  readonly isAbandoned: boolean;
  /** Adds bytes at the end. `full`: the snapshot has no room, and was given up. */
  write(bytes: Uint8Array): StorageResult;
  /** Makes it the newest one, completely or not at all. Does nothing if it is not newer. */
  finish(): StorageResult;
  /** Gives up. May be repeated. */
  abandon(): void;
}

/** `full`: nothing was changed. There may be room again after `trim`. */
export type StorageResult = 'ok' | 'full';

/** The content of a storage, to read. A storage that wraps another one passes this on. */
export interface StoredLog {
  readonly hardState: HardState;
  /** The last entry covered by the newest snapshot; 0 if there is none. */
  readonly snapshotIndex: number;
  readonly snapshotTerm: number;
  /** The first entry that is held; `lastIndex + 1` if none is. At most `snapshotIndex + 1`. */
  readonly firstIndex: number;
  /** The last entry of the log; `snapshotIndex` if none is held after it. */
  readonly lastIndex: number;

  /** The metadata of all held entries, in order: what a core that starts again needs. */
  headers(): EntryHeader[];

  /** The term of an entry from `firstIndex - 1` to `lastIndex`, else `undefined`. */
  termAt(index: number): number | undefined;

  /** The payload of a held entry. Valid until the next call, `append`, `trim` or snapshot. */
  payload(index: number): StoredPayload;
}

/** Snapshots, to read in parts. */
export interface StoredSnapshots {
  /** The bytes of the newest snapshot if it is partial. Valid until another one is finished. */
  readonly partial?: Buffer | undefined;

  /**
   * Bytes of a snapshot from `offset`, at most `byteLengthMax`; `undefined` if it no longer exists,
   * or is partial. Valid until the next call, and until another snapshot is begun.
   */
  part(name: SnapshotName, offset: number, byteLengthMax: number): SnapshotBytes | undefined;

  /**
   * Keeps this snapshot readable when newer ones come, until the next call of `keep`. Only one is
   * kept; `undefined` keeps none. Does nothing if the snapshot no longer exists.
   */
  keep(name: SnapshotName | undefined): void;
}

/**
 * Term, vote, log and snapshots of one node.
 *
 * Invariants, also after a crash between any two instructions:
 *
 * - `firstIndex - 1 <= snapshotIndex <= lastIndex`, and 0 is the snapshot "before the log".
 * - Indexes are contiguous; terms never decrease along the log.
 * - `currentTerm` never decreases, and within one term the vote, once given, never changes.
 * - `snapshotIndex` and `firstIndex` never decrease.
 *
 * A call that would break one throws `RAFT_BROKEN_INVARIANT` and changes nothing: a dead node is
 * better than a node that votes twice. After `close` every change throws `RAFT_STOPPED`.
 */
export interface Storage {
  readonly log: StoredLog;
  readonly snapshots: StoredSnapshots;
  readonly usage: StorageUsage;
  /** Absent: the storage has no disk. */
  readonly disk?: DiskUsage | undefined;

  /** Replaces term and vote, both or neither. */
  saveHardState(hardState: HardState): void;

  /**
   * Copies `entries` to the end of the log, all of them or, when `full`, none.
   *
   * If `entries[0].index` is at or below `lastIndex`, the entries from there on are removed first:
   * they conflict, and the caller knows that they are not committed. A crash in between leaves a
   * log with neither the old entries nor the new ones. Entries that a snapshot covers are
   * committed; a call that would remove them is refused.
   */
  append(entries: readonly Entry[]): StorageResult;

  /**
   * Removes the entries up to `index`, but none above `snapshotIndex`, because those exist nowhere
   * else. The caller also keeps the entries that its followers still need.
   */
  trim(index: number): void;

  /**
   * Begins a snapshot that comes piece by piece, and abandons an unfinished one.
   *
   * Once finished it is the newest, unless there is a newer one. If the log holds its last entry
   * with the same term, the log stays as it is. Otherwise the log does not continue the snapshot
   * and is removed (§7). A partial snapshot also gives way to another one of the same entry.
   */
  beginSnapshot(head: SnapshotHead): SnapshotSink;

  /** Calls `done` once everything before this call is durable, which may be at once. */
  sync(done: () => void): void;

  /**
   * Does a small part of the work that need not be done at once. Called from time to time, within a
   * tick after a write, and at each tick as long as it returns true.
   */
  maintain(): boolean;

  /**
   * Proves that the next start will find what is stored: writes to the disk, and reads everything
   * from it. The storage may be used between the steps. Throws `RAFT_STORAGE_CORRUPT`, `_LOST` or
   * `_FAILED`. What cannot be read does not end the storage. Absent: there is no disk.
   */
  verify?(): Generator<undefined, void, undefined>;

  /**
   * Removes the files that only serve further writes, and goes on in a short segment if that frees
   * a long one. Call it just before `close`. Absent: there is no disk.
   */
  shrink?(options: { readonly keepsFallback: boolean }): void;

  /** Frees the resources of this object, but keeps the stored data. May be repeated. */
  close(): void;

  /**
   * Frees them as the end of the thread does. Unwritten data stays unwritten. Absent: there is
   * nothing to free.
   */
  abandon?(): void;
}

/** Makes `snapshot` the newest one, completely or not at all. Does nothing if it is not newer. */
export function saveSnapshot(
  storage: Pick<Storage, 'beginSnapshot'>,
  { index, term, bytes }: Snapshot,
): StorageResult {
  const sink = storage.beginSnapshot({ index, term });
  return sink.write(bytes) === 'full' ? 'full' : sink.finish();
}

/**
 * The newest snapshot as a whole. Its bytes are valid as long as those of `StoredSnapshots.part`.
 */
export function loadSnapshot({ log, snapshots }: Storage): Snapshot | undefined {
  const name = { index: log.snapshotIndex, term: log.snapshotTerm };
  const found = snapshots.part(name, 0, Number.POSITIVE_INFINITY);
  return found && { ...name, bytes: found.bytes };
}
