/** The entry of this folder: storage that survives a crash. `storage.ts` tells the contract. */

export { rebuildDirectory } from './directory/rebuild.js';
export { openFileStorage } from './file-storage.js';
export type { FileStorageOptions, SyncPolicy } from './file-storage-options.js';
export { createMemory, type MemoryStorageBuffers } from './memory/layout.js';
export { openMemoryStorage } from './memory/memory-storage.js';
export {
  type Snapshot,
  type SnapshotName,
  type SnapshotSink,
  type Storage,
  type StorageResult,
  type StoredLog,
  type StoredPayload,
  saveSnapshot,
} from './storage.js';
export { inspectLog, type LogLine, type LogSummary, verifyLog } from './wal/log-inspection.js';
