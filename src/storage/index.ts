/**
 * The storage module keeps each Raft node's persistent state (term, vote, log and snapshots), so
 * that the node can restart after a crash. `storage.ts` defines the `Storage` interface and its
 * invariants. There are two implementations:
 *
 * - `openMemoryStorage` (`memory/`) uses shared memory, which outlives the node's worker thread but
 *   not the process.
 * - `openFileStorage` (`file-storage.ts`) uses a directory with a write-ahead log (`wal/`) and
 *   snapshot files (`snapshot/`).
 *
 * A replica appends entries and saves its term and vote, calls `sync`, and treats the data as
 * durable once the callback runs. From time to time it writes a snapshot and trims the log. On
 * startup, `recovery.ts` finds the newest undamaged snapshot and the log that follows it.
 *
 * `file-system/` abstracts file access, so that faults can be injected and disks simulated.
 * `directory/` handles a data directory as a whole: its identity, its membership record, and
 * restoring or rebuilding it. `owner/` ensures that only one process uses a directory at a time.
 */

export { rebuildDirectory } from './directory/rebuild.ts';
export { openFileStorage } from './file-storage.ts';
export type { FileStorageOptions, SyncPolicy } from './file-storage-options.ts';
export { createMemory, type MemoryStorageBuffers } from './memory/layout.ts';
export { openMemoryStorage } from './memory/memory-storage.ts';
export {
  type Snapshot,
  type SnapshotName,
  type SnapshotSink,
  type Storage,
  type StorageResult,
  type StoredLog,
  type StoredPayload,
  saveSnapshot,
} from './storage.ts';
export { inspectLog, type LogLine, type LogSummary, verifyLog } from './wal/log-inspection.ts';
