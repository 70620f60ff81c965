/** The storage of a node, as its thread is told to open it. */

import { type ErrorRecord, isRaftError, unpackError } from '../../base/errors.js';
import { systemClock } from '../../base/time/clock.js';
import type { MachineNames, RecordedStart } from '../../storage/descriptions.js';
import { GradualRemoval } from '../../storage/directory/gradual-removal.js';
import { claimDirectory } from '../../storage/directory/identity.js';
import { draftNames, makeSpaceToOpen } from '../../storage/disk-space.js';
import { FaultyFileSystem } from '../../storage/file-system/faulty.js';
import { nodeFileSystem } from '../../storage/file-system/file-system.js';
import { QueuedFileSystem } from '../../storage/file-system/queued-file-system.js';
import {
  type FileStorageOptions,
  type MemoryStorageBuffers,
  openFileStorage,
  openMemoryStorage,
  type Storage,
} from '../../storage/index.js';
import { Fence } from '../../storage/owner/fence.js';

/** Structured-cloneable. */
export type NodeStorage =
  | { readonly kind: 'memory'; readonly buffers: MemoryStorageBuffers }
  | {
      readonly kind: 'file';
      readonly options: Omit<FileStorageOptions, 'nowMs' | 'fileSystem' | 'whenDone' | 'removal'>;
      /** The node stops when this file is gone (`storage/owner/fence.ts`). */
      readonly claimFile?: string | undefined;
      /** What the directory is to record. */
      readonly recorded?: RecordedStart;
    }
  /** The data of the node cannot be opened. */
  | { readonly kind: 'refused'; readonly error: ErrorRecord };

export interface StorageRecord {
  readonly storage: NodeStorage;
  /** Whether the node shares its thread. A sync must not block a shared thread. */
  readonly isShared?: boolean;
}

/** The storage of a node, and the disk below it, if there is one, which can be made to fail. */
export interface OpenedStorage {
  readonly storage: Storage;
  readonly disk: FaultyFileSystem | undefined;
  /** What the disk still has to do, if the thread does not wait for it. */
  readonly queue?: QueuedFileSystem | undefined;
}

/** `inTurn` does something in the next turn of the node. */
export function openNodeStorage(
  { storage, isShared }: StorageRecord,
  machines: MachineNames,
  inTurn: (work: () => void) => void,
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
      claimDirectory(disk, options.directory, machines, storage.recorded);
      const opened = openFileStorage({
        ...options,
        nowMs: () => systemClock.nowMs(),
        fileSystem: disk,
        removal: new GradualRemoval(),
        whenDone: (done) => {
          if (queue === undefined) done(fence?.loss);
          else queue.whenDone((error) => inTurn(() => done(error ?? fence?.loss)));
        },
      });
      return { storage: opened, disk, queue };
    }
    case 'refused':
      throw unpackError(storage.error);
  }
}

/** Blocks the thread, as a call to a disk that stalls does. */
function block(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

/** Whether a node must stop because of its storage and not because of a bug. */
export function isStorageFailure(error: unknown): boolean {
  return (
    isRaftError(error, 'RAFT_STORAGE_FAILED') ||
    isRaftError(error, 'RAFT_STORAGE_CORRUPT') ||
    isRaftError(error, 'RAFT_STORAGE_LOST') ||
    isRaftError(error, 'RAFT_STORAGE_NEWER') ||
    isRaftError(error, 'RAFT_WRONG_MACHINE')
  );
}
