/**
 * Opens a node's storage (its Raft log and snapshots) on the node's own thread, from a description
 * that the cluster passes to it. The storage is either in shared memory or in a directory.
 *
 * A directory is accessed through layered file systems: one that can inject faults, a queue if the
 * thread must not block, and a _fence_ that stops the node if the process loses its lock on the
 * directory, because another process may then be using the files.
 */

import { type ErrorRecord, isRaftError, unpackError } from '../../base/errors.ts';
import { systemClock } from '../../base/time/clock.ts';
import type { MachineNames, RecordedStart } from '../../storage/descriptions.ts';
import { GradualRemoval } from '../../storage/directory/gradual-removal.ts';
import { recordStartInIdentity } from '../../storage/directory/identity.ts';
import { draftNames, makeSpaceToOpen } from '../../storage/disk-space.ts';
import { FaultyFileSystem } from '../../storage/file-system/faulty.ts';
import { nodeFileSystem } from '../../storage/file-system/file-system.ts';
import { QueuedFileSystem } from '../../storage/file-system/queued-file-system.ts';
import {
  type FileStorageOptions,
  type MemoryStorageBuffers,
  openFileStorage,
  openMemoryStorage,
  type Storage,
} from '../../storage/index.ts';
import { Fence } from '../../storage/owner/fence.ts';
import { ReceiptFile, type ReceiptPlaces } from './receipt-file.ts';

/** Describes which storage to open. Structured-cloneable. */
export type NodeStorage =
  | { readonly kind: 'memory'; readonly buffers: MemoryStorageBuffers }
  | {
      readonly kind: 'file';
      readonly options: Omit<FileStorageOptions, 'nowMs' | 'fileSystem' | 'whenDone' | 'removal'>;
      /**
       * The lock file that proves ownership of the directory. The node stops if it disappears
       * (`storage/owner/fence.ts`).
       */
      readonly claimFile?: string | undefined;
      /** The settings of this start, which are saved in the directory. */
      readonly recorded?: RecordedStart;
      /** Present if the node runs custom state machines. */
      readonly receipts?: ReceiptPlaces | undefined;
    }
  /** The node's data is already known to be unusable, so opening it throws `error`. */
  | { readonly kind: 'refused'; readonly error: ErrorRecord };

export interface StorageRecord {
  readonly storage: NodeStorage;
  /**
   * Whether the node shares its thread with other actors. A disk sync must not block a shared
   * thread.
   */
  readonly isShared?: boolean;
}

/** An open storage. `disk` is its file system, into which faults can be injected, if it has one. */
export interface OpenedStorage {
  readonly storage: Storage;
  readonly disk: FaultyFileSystem | undefined;
  /** The queue of pending disk operations, if the thread does not wait for them. */
  readonly queue?: QueuedFileSystem | undefined;
  readonly receipts?: ReceiptFile | undefined;
}

/**
 * Opens the storage. `scheduleInTurn` must schedule a callback for the node's next loop iteration,
 * and is used when queued disk operations finish.
 */
export function openNodeStorage(
  { storage, isShared }: StorageRecord,
  machines: MachineNames,
  scheduleInTurn: (work: () => void) => void,
): OpenedStorage {
  switch (storage.kind) {
    case 'memory':
      return { storage: openMemoryStorage(storage.buffers), disk: undefined };
    case 'file': {
      const { options, claimFile } = storage;
      const fence = claimFile === undefined ? undefined : new Fence(claimFile);
      const inner = fence?.disk ?? nodeFileSystem;
      const queue = isShared ? new QueuedFileSystem(draftNames, inner) : undefined;
      const stall = queue ? (ms: number) => queue.stall(ms, systemClock.setTimer) : block;
      const disk = new FaultyFileSystem(queue ?? inner, stall);
      makeSpaceToOpen(disk, options);
      recordStartInIdentity(disk, options.directory, machines, storage.recorded);
      const opened = openFileStorage({
        ...options,
        nowMs: () => systemClock.nowMs(),
        fileSystem: disk,
        removal: new GradualRemoval(),
        whenDone: (done) => {
          if (queue === undefined) done(fence?.loss);
          else queue.whenDone((error) => scheduleInTurn(() => done(error ?? fence?.loss)));
        },
      });
      const snapshotIndex = (): number => opened.log.snapshotIndex;
      const receipts = storage.receipts && new ReceiptFile(storage.receipts, snapshotIndex);
      return { storage: opened, disk, queue, receipts };
    }
    case 'refused':
      throw unpackError(storage.error);
  }
}

/** Blocks the thread to simulate a stalled disk. */
function block(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

/**
 * Whether an error means that the node must stop because of its storage, rather than because of a
 * bug.
 */
export function isStorageFailure(error: unknown): boolean {
  return (
    isRaftError(error, 'RAFT_STORAGE_FAILED') ||
    isRaftError(error, 'RAFT_STORAGE_CORRUPT') ||
    isRaftError(error, 'RAFT_STORAGE_LOST') ||
    isRaftError(error, 'RAFT_STORAGE_NEWER') ||
    isRaftError(error, 'RAFT_WRONG_MACHINE')
  );
}
