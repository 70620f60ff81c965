/**
 * The interface to a Raft node's persistent state, implemented both in shared memory and on disk.
 *
 * A node stores four things that must survive its crash: its term and vote, its log, the log's
 * index range, and its newest snapshot. The only caller is the node's replica loop, on one thread,
 * so every method is synchronous. Only durability may be reported later, through the callback of
 * `sync`.
 *
 *            trimmed               stored entries
 *         ┌ ─ ─ ─ ─ ─ ─ ┬───────────────────┬──────────────────┐
 *           1, 2, …     │ firstIndex   …    │ …      lastIndex │
 *         └ ─ ─ ─ ─ ─ ─ ┴───────────────────┴──────────────────┘
 *         ◄──── the newest snapshot ───────►
 *                                  snapshotIndex
 *
 * `test/storage/conformance.ts` expresses the rules below as tests, which every implementation
 * passes.
 */

import type { Entry, EntryHeader, HardState } from '../raft/index.ts';

/** The serialized state of the state machine after applying all entries up to `index`. */
export interface Snapshot {
  /** The last entry that the snapshot covers. */
  readonly index: number;
  /** The term of that entry. */
  readonly term: number;
  readonly bytes: Uint8Array;
}

/**
 * The location of an entry's payload: from `bytes[start]` up to, but not including, `bytes[end]`.
 *
 * All calls reuse the same object. `start` is a multiple of 8, so aligned typed-array views can be
 * created over the payload.
 */
export interface StoredPayload {
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
}

/** How full a storage is. */
export interface StorageUsage {
  /** The bytes occupied by the entries in the log. */
  readonly logBytes: number;
  readonly logBytesMax: number;
  /** The number of entries in the log. */
  readonly entries: number;
  readonly entriesMax: number;
  /** The longest payload that `append` accepts. */
  readonly entryBytesMax: number;
  readonly snapshotBytes: number;
  readonly snapshotBytesMax: number;
}

/** The disk space available to a storage, and the operations for coping with a nearly full disk. */
export interface DiskUsage {
  /** The disk's free bytes divided by the number of nodes that use it, or Infinity if unknown. */
  readonly freeBytes: number;
  /**
   * The size of the files that a new snapshot would replace: the newest snapshot and older
   * segments.
   */
  readonly replacedBytes: number;
  /** The size of the files that recovery needs: the newest snapshot and the segments after it. */
  readonly neededBytes: number;
  /** The size of the log's files, including the spare segment, beyond what a short log takes. */
  readonly excessBytes: number;
  /**
   * Space at the end of the log that is reserved for votes and deletes. New data must not use it.
   */
  readonly reserveBytes: number;
  /** Whether a write has recently failed for lack of disk space. */
  readonly isExhausted: boolean;
  /** Whether file removals are in progress, whose space is not free yet. */
  readonly isFreeing: boolean;
  /**
   * Set by the caller when space is low. The storage then keeps only what it needs, in small
   * segments.
   */
  isScarce: boolean;
  /** Whether removed files still occupy disk space, which `free` releases gradually. */
  readonly hasLeftovers: boolean;
  /** Releases about this many bytes of removed files. Returns the actual number. */
  free(byteLength: number): number;
  /**
   * Tries to preallocate log space. Returns whether the log can take this many bytes even if
   * another process fills the disk now.
   */
  reserveLog(byteLength: number): boolean;
  /** Whether a snapshot of this size fits on the disk. Removes spare files if that helps. */
  makeSpace(byteLength: number): boolean;
}

/** Identifies a snapshot by the index and term of the last entry that it covers. */
export type SnapshotName = Pick<Snapshot, 'index' | 'term'>;

/** A snapshot that is about to be written. */
export interface SnapshotHead extends SnapshotName {
  /**
   * Whether the snapshot omits the keys and refers to this node's store memory instead
   * (`state-machine/snapshot/partial-snapshot.ts`). Only the in-memory storage accepts such a
   * snapshot.
   */
  readonly isPartial?: boolean;
}

/** A chunk of a snapshot. */
export interface SnapshotBytes {
  readonly bytes: Uint8Array;
  readonly isLast: boolean;
}

/** A snapshot that is being written to a storage. It has no effect until `finish` is called. */
export interface SnapshotSink {
  /** True once another snapshot has been started, after which this one can never be finished. */
  readonly isAbandoned: boolean;
  /**
   * Appends bytes. Returns `full` if there is no space, in which case the snapshot is abandoned.
   */
  write(bytes: Uint8Array): StorageResult;
  /**
   * Atomically makes this the newest snapshot. Does nothing if it is not newer than the current
   * one.
   */
  finish(): StorageResult;
  /** Discards the unfinished snapshot. Idempotent. */
  abandon(): void;
}

/** `full` means that nothing was changed. Space may become available again after `trim`. */
export type StorageResult = 'ok' | 'full';

/** Read access to the log and the hard state. A storage that wraps another can expose it as is. */
export interface StoredLog {
  readonly hardState: HardState;
  /** The last entry covered by the newest snapshot; 0 if there is none. */
  readonly snapshotIndex: number;
  readonly snapshotTerm: number;
  /**
   * The index of the first stored entry, or `lastIndex + 1` if none. At most `snapshotIndex + 1`.
   */
  readonly firstIndex: number;
  /** The index of the last entry, or `snapshotIndex` if no entry follows the snapshot. */
  readonly lastIndex: number;

  /** The metadata of all stored entries, in order. The Raft core needs this when it restarts. */
  headers(): EntryHeader[];

  /** The term of an entry from `firstIndex - 1` to `lastIndex`, else `undefined`. */
  termAt(index: number): number | undefined;

  /**
   * The payload of a stored entry. Valid until the next `payload`, `append`, `trim` or snapshot.
   */
  payload(index: number): StoredPayload;
}

/** Read access to snapshots, in chunks. */
export interface StoredSnapshots {
  /** The bytes of the newest snapshot if it is partial. Valid until another one is finished. */
  readonly partial?: Buffer | undefined;

  /**
   * Reads at most `byteLengthMax` bytes of a snapshot, starting at `offset`. Returns `undefined` if
   * the snapshot no longer exists or is partial. The bytes are valid until the next call, or until
   * another snapshot is started.
   */
  part(name: SnapshotName, offset: number, byteLengthMax: number): SnapshotBytes | undefined;

  /**
   * Pins a snapshot so that it stays readable when newer ones replace it, until the next call of
   * `keep`. Only one can be pinned, and `undefined` unpins it. Does nothing if the snapshot no
   * longer exists.
   */
  keep(name: SnapshotName | undefined): void;
}

/**
 * The term, vote, log and snapshots of one node.
 *
 * These invariants hold even after a crash between any two instructions:
 *
 * - `firstIndex - 1 <= snapshotIndex <= lastIndex`, where snapshot 0 is the empty state before the
 *   log.
 * - Indexes are contiguous, and terms never decrease along the log.
 * - `currentTerm` never decreases, and a vote never changes within its term.
 * - `snapshotIndex` and `firstIndex` never decrease.
 *
 * A call that would break an invariant throws `RAFT_BROKEN_INVARIANT` and changes nothing, because
 * a crashed node is better than one that votes twice. After `close`, every modification throws
 * `RAFT_STOPPED`.
 */
export interface Storage {
  readonly log: StoredLog;
  readonly snapshots: StoredSnapshots;
  readonly usage: StorageUsage;
  /** Absent if the storage does not use a disk. */
  readonly disk?: DiskUsage | undefined;
  /** The total time for which `sync` has blocked the thread, in ms. Absent if it never blocks. */
  readonly blockedMs?: number;

  /** Atomically replaces the term and the vote. */
  saveHardState(hardState: HardState): void;

  /**
   * Copies `entries` to the end of the log: all of them, or none if the result is `full`.
   *
   * If `entries[0].index` is at or below `lastIndex`, the existing entries from that index on are
   * removed first. They conflict with the new ones, and the caller knows that they are not
   * committed. A crash between the two steps leaves a log with neither the old entries nor the new
   * ones. Entries covered by a snapshot are committed, so a call that would remove them throws.
   */
  append(entries: readonly Entry[]): StorageResult;

  /**
   * Removes the entries up to `index`, but none above `snapshotIndex`, because no snapshot covers
   * those. It is up to the caller to keep the entries that followers still need.
   */
  trim(index: number): void;

  /**
   * Starts a snapshot that will be written in chunks, and abandons any unfinished one.
   *
   * Once finished, it becomes the newest snapshot unless a newer one exists. If the log contains
   * the snapshot's last entry with the same term, the log is kept. Otherwise the log does not
   * continue the snapshot and is discarded (§7). A partial snapshot can also be replaced by a full
   * one for the same entry.
   */
  beginSnapshot(head: SnapshotHead): SnapshotSink;

  /** Calls `done` once everything written before this call is durable, possibly synchronously. */
  sync(done: () => void): void;

  /**
   * Does a small amount of background work, and returns whether more remains. Called periodically,
   * and on every tick for as long as it returns true. On a disk, it follows a write within a tick.
   */
  maintain(): boolean;

  /**
   * Checks that the next startup will find the stored data, by writing to the disk and reading
   * everything back. The storage may be used between the generator's steps. Throws
   * `RAFT_STORAGE_CORRUPT`, `RAFT_STORAGE_LOST` or `RAFT_STORAGE_FAILED`, but a failed read does
   * not put the storage into a failed state. Absent if there is no disk.
   */
  verify?(): Generator<undefined, void, undefined>;

  /**
   * Reduces disk usage before shutdown: removes files that only further writes would need, and
   * switches to a small segment if that frees a large one. `keepsFallback` says whether to keep the
   * previous snapshot. Call it just before `close`. Absent if there is no disk.
   */
  shrink?(options: { readonly keepsFallback: boolean }): void;

  /** Releases this object's resources, but keeps the stored data. Idempotent. */
  close(): void;

  /**
   * Releases the resources as if the thread had been killed, so buffered data is not written.
   * Absent if there is nothing to release.
   */
  abandon?(): void;
}

/** Atomically makes `snapshot` the newest one. Does nothing if it is not newer. */
export function saveSnapshot(
  storage: Pick<Storage, 'beginSnapshot'>,
  { index, term, bytes }: Snapshot,
): StorageResult {
  const sink = storage.beginSnapshot({ index, term });
  return sink.write(bytes) === 'full' ? 'full' : sink.finish();
}

/**
 * Reads the whole newest snapshot. The bytes are valid as long as those from
 * `StoredSnapshots.part`.
 */
export function loadSnapshot({ log, snapshots }: Storage): Snapshot | undefined {
  const name = { index: log.snapshotIndex, term: log.snapshotTerm };
  const found = snapshots.part(name, 0, Number.POSITIVE_INFINITY);
  return found && { ...name, bytes: found.bytes };
}
