/**
 * Holds the ownership claims (lock files) that this process has on the data directories of a
 * cluster's nodes. A claim keeps other processes from using the same directory.
 *
 * A claim can be lost while the cluster runs, for example if someone deletes its file. Another
 * process may then own the directory, so `DirectoryClaims` reports the loss and can lock the
 * directory again. The locking protocol itself is in `storage/directory/directory-lock.ts`.
 */

import type { RaftError } from '../../base/errors.ts';
import type { NodeId } from '../../raft/index.ts';
import {
  createAndLockDirectory,
  type DirectoryLock,
} from '../../storage/directory/directory-lock.ts';
import { readOnlyFileSystem } from '../../storage/file-system/file-system.ts';
import { fileRemovedError, storageFailure } from '../../storage/storage-error.ts';

export class DirectoryClaims {
  readonly #locks = new Map<NodeId, DirectoryLock>();
  readonly #failures: Map<NodeId, RaftError>;
  readonly #onLost: (nodeId: NodeId, error: RaftError) => void;

  /**
   * `take` stores its errors in `failures`. `onLost` is called once when a claim was removed or
   * could not be renewed.
   */
  constructor(
    failures: Map<NodeId, RaftError>,
    onLost: (nodeId: NodeId, error: RaftError) => void,
  ) {
    this.#failures = failures;
    this.#onLost = onLost;
  }

  /** The number of directories that have been locked and not released. */
  get size(): number {
    return this.#locks.size;
  }

  /** Returns the path of the claim file in a node's directory. */
  fileOf(nodeId: NodeId): string | undefined {
    return this.#locks.get(nodeId)?.file;
  }

  /** Whether a node's claim file exists but no longer protects its directory. */
  isVoid(nodeId: NodeId): boolean {
    return this.#locks.get(nodeId)?.state() === 'void';
  }

  /** Calls `onLost` now for each claim file that is gone, without waiting for the file watcher. */
  check(): void {
    for (const lock of this.#locks.values()) lock.check();
  }

  /** Throws if the claim files of all these nodes are gone. Nodes without a claim are ignored. */
  assertAnyRemains(nodeIds: readonly NodeId[]): void {
    const files = nodeIds.flatMap((id) => this.fileOf(id) ?? []);
    if (files[0] && !files.some(readOnlyFileSystem.exists))
      throw fileRemovedError(files[0], 'lock');
  }

  /** Locks a node's directory, creating it if necessary. Rejects if that fails. */
  async lock(nodeId: NodeId, directory: string): Promise<void> {
    const lock = await createAndLockDirectory(directory);
    this.#locks.set(nodeId, lock);
    lock.onLost(() => this.#onLost(nodeId, fileRemovedError(lock.file, 'lock')));
  }

  /**
   * Locks a node's directory, and records a failure instead of throwing. An intact lock is kept,
   * because another process could get in between releasing it and locking again.
   */
  async take(nodeId: NodeId, directory: string): Promise<void> {
    const old = this.#locks.get(nodeId);
    const state = old?.state();
    this.check();
    this.#failures.delete(nodeId);
    if (state === 'intact') return;
    old?.[Symbol.dispose]();
    this.#locks.delete(nodeId);
    try {
      await this.lock(nodeId, directory);
    } catch (error) {
      const failure = storageFailure(error, 'locking the directory', directory);
      this.#failures.set(nodeId, failure);
      if (state === 'void') this.#onLost(nodeId, failure);
    }
  }

  release(nodeId: NodeId): void {
    this.#locks.get(nodeId)?.[Symbol.dispose]();
    this.#locks.delete(nodeId);
  }

  releaseAll(): void {
    for (const lock of this.#locks.values()) lock[Symbol.dispose]();
    this.#locks.clear();
  }
}
