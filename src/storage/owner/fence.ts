/** Keeps a node whose process has lost its claim from acknowledging, and from changing files. */

import { whenFreeSync } from '../../base/system/held-files.js';
import {
  type FileSystem,
  type IfHeld,
  nodeFileSystem,
  type OpenFile,
} from '../file-system/file-system.js';
import { removed } from '../storage-error.js';

export class Fence {
  /** The disk, which looks for the claim before each change. */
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
   * `RAFT_STORAGE_LOST` if the claim is gone. Ask after a write, and before its acknowledgement. A
   * successor reads the log only after the claim is gone, so it then finds that write.
   */
  get loss(): Error | undefined {
    return this.#inner.exists(this.#claimFile) ? undefined : removed(this.#claimFile);
  }

  #assertOwned(): void {
    const { loss } = this;
    if (loss !== undefined) throw loss;
  }

  /** The claim may be lost during the wait for a held file. */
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
