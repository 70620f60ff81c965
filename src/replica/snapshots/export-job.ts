/** An export job: a node writes a snapshot to a file. */
import { RaftError } from '../../errors.js';
import type { BackupDescription } from '../../storage/descriptions.js';
import type { FileSystem } from '../../storage/file-system/file-system.js';
import { BackupWriter } from '../../storage/snapshot/backup-file.js';
import type { FilePaths } from '../../storage/snapshot/piece-file.js';
import type { SnapshotName } from '../../storage/storage.js';
import { storageFailure } from '../../storage/storage-error.js';

/** The file that was written. */
export interface ExportedSnapshot {
  /** The last log entry that is in the file. */
  readonly index: number;
  /** Bytes of the state. */
  readonly byteLength: number;
}

export interface ExportJobOptions extends FilePaths {
  /** The last entry that must be in the file. */
  readonly minIndex: number;
  /** One word in shared memory. It becomes 1 when nobody waits any longer. */
  readonly givenUp?: SharedArrayBuffer;
  /** The codec of the values, if it is known. */
  readonly codec?: BackupDescription['codec'];
}

/** Where the pieces of an exported snapshot go. */
export interface Export extends Pick<ExportJob, 'begin' | 'write' | 'finish' | 'fail'> {
  /** `partPath` tells it from other exports. */
  readonly options: Pick<ExportJobOptions, 'minIndex' | 'partPath'>;
  /** Whether it has more pieces than its reader has taken, and would like a pause. */
  readonly isAhead?: boolean;
}

/**
 * Writes the pieces of a snapshot. A failure here ends only the job, and the node goes on.
 * Settles `done` once.
 */
export class ExportJob {
  readonly options: ExportJobOptions;
  readonly done: Promise<ExportedSnapshot>;
  readonly #fs: FileSystem;
  readonly #description: BackupDescription;
  #writer: BackupWriter | undefined;
  #isSettled = false;
  #resolve: (result: ExportedSnapshot) => void = () => {};
  #reject: (reason: Error) => void = () => {};

  constructor(fs: FileSystem, description: BackupDescription, options: ExportJobOptions) {
    this.#fs = fs;
    this.#description = description;
    this.options = options;
    this.done = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  /** A snapshot begins. An earlier one may have been given up. */
  begin(name: SnapshotName): void {
    this.#attempt(() => {
      this.#writer?.abandon();
      this.#writer = new BackupWriter(this.#fs, this.options, name, this.#description);
    });
  }

  write(bytes: Uint8Array): void {
    this.#attempt(() => this.#writer?.write(bytes));
  }

  finish({ index }: SnapshotName): void {
    this.#attempt(() => this.#writer?.finish());
    if (this.#isSettled) return;
    this.#isSettled = true;
    this.#resolve({ index, byteLength: this.#writer?.byteLength ?? 0 });
  }

  /** Ends the job and leaves no file behind. May be repeated; after the end it does nothing. */
  fail(reason: Error): void {
    if (this.#isSettled) return;
    this.#isSettled = true;
    this.#reject(reason);
    try {
      this.#writer?.abandon();
    } catch {
      // The disk refuses this as well. The reason already has its first error.
    }
  }

  #attempt(action: () => void): void {
    if (this.#isSettled) return;
    const { givenUp } = this.options;
    if (givenUp !== undefined && Atomics.load(new Int32Array(givenUp), 0) !== 0) {
      this.fail(new RaftError('RAFT_TIMEOUT', 'nobody waits any longer for this snapshot'));
      return;
    }
    try {
      action();
    } catch (error) {
      this.fail(storageFailure(error, 'exporting a snapshot', this.options.path));
    }
  }
}
