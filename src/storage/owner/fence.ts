/**
 * Fences off a node whose process has lost the lock on its data directory, so that the node can
 * neither modify files nor acknowledge writes.
 *
 * A process owns a directory for as long as its ownership claim (a lock file) exists, and an
 * administrator can revoke that claim with `balsa unlock` while the process is still running.
 * Another process may then open the directory, and both would write to the same files. `Fence.disk`
 * wraps the file system to check for the lock file before each modification, and `Fence.loss`
 * checks again before a write is acknowledged.
 */

import { whenFreeSync } from '../../base/system/held-files.ts';
import {
  type FileSystem,
  type IfHeld,
  nodeFileSystem,
  type OpenFile,
} from '../file-system/file-system.ts';
import { fileRemovedError } from '../storage-error.ts';

export class Fence {
  /** The wrapped file system, which checks that the claim file exists before each modification. */
  readonly disk: FileSystem;
  readonly #claimFile: string;
  readonly #inner: FileSystem;

  /** `claimFile` is `DirectoryLock.file`. */
  constructor(claimFile: string, inner: FileSystem = nodeFileSystem) {
    this.#claimFile = claimFile;
    this.#inner = inner;
    this.disk = {
      ...inner,
      open: (path, mode) => {
        if (mode === 'create') this.#assertOwned();
        return this.#wrap(inner.open(path, mode));
      },
      rename: (from, to, ifHeld) => this.#change((how) => inner.rename(from, to, how), ifHeld),
      remove: (path, ifHeld) => this.#change((how) => inner.remove(path, how), ifHeld),
    };
  }

  /**
   * A `RAFT_STORAGE_LOST` error if the claim is gone. Check this after a write and before
   * acknowledging it. A new owner reads the log only after the claim is gone, so if the claim still
   * exists, the new owner will see the write.
   */
  get loss(): Error | undefined {
    return this.#inner.exists(this.#claimFile)
      ? undefined
      : fileRemovedError(this.#claimFile, 'lock');
  }

  #assertOwned(): void {
    const { loss } = this;
    if (loss !== undefined) throw loss;
  }

  /**
   * Runs a rename or removal, and rechecks the claim on every attempt, because the claim may be
   * lost while waiting for a file that another program has open.
   */
  #change(call: (ifHeld: IfHeld) => void, ifHeld?: IfHeld): void {
    const attempt = (): void => {
      this.#assertOwned();
      call({ ...ifHeld, throws: true });
    };
    if (ifHeld?.throws) attempt();
    else whenFreeSync(attempt);
  }

  #wrap(file: OpenFile): OpenFile {
    return {
      path: file.path,
      size: () => file.size(),
      read: (target, at) => file.read(target, at),
      write: (bytes, at) => {
        this.#assertOwned();
        file.write(bytes, at);
      },
      sync: () => file.sync(),
      syncLater: (done) => file.syncLater?.(done),
      ...(file.writeBack && { writeBack: (done) => file.writeBack?.(done) }),
      assertInPlace: (others) => file.assertInPlace?.([...others, this.#claimFile]),
      [Symbol.dispose]: () => file[Symbol.dispose](),
    };
  }
}
