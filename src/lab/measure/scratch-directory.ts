/**
 * A temporary directory for the files of a benchmark or CLI command, such as a throwaway cluster's
 * data. It is removed on disposal, or at the latest when the process exits.
 */
import { mkdtempSync, rmSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RaftError } from '../../base/errors.ts';

/** Removal is retried because threads that are still terminating may create files meanwhile. */
const removal = { recursive: true, force: true, maxRetries: 10, retryDelay: 20 } as const;

/** The names of the file systems that may hold a Raft log, by their `statfs` magic number. */
const fileSystems: Readonly<Record<number, string>> = {
  61267: 'ext4',
  1481003842: 'xfs',
  2435016766: 'btrfs',
  801189825: 'zfs',
  4076150800: 'f2fs',
  2035054128: 'overlayfs',
  26985: 'nfs',
  16914836: 'tmpfs',
};

export class ScratchDirectory implements Disposable {
  readonly path: string;
  readonly #remove = (): void => rmSync(this.path, removal);

  /**
   * Creates an empty directory inside `parent`, or else inside the system's temporary directory.
   * Throws `RAFT_INVALID_OPTION` if that fails, naming `flag` as the source of `parent`.
   */
  constructor(parent?: string, flag: string = '--data-dir') {
    try {
      this.path = mkdtempSync(join(parent ?? tmpdir(), 'balsa-'));
    } catch (error) {
      const option = parent === undefined ? 'TMPDIR' : flag;
      const why = error instanceof Error ? error.message : String(error);
      const place = parent ?? tmpdir();
      const message = `Cannot create a temporary directory in ${place} (from ${option}): ${why}`;
      throw new RaftError('RAFT_INVALID_OPTION', message, {
        cause: error,
        details: { option },
      });
    }
    // A second signal makes the process exit immediately, without running disposal.
    process.on('exit', this.#remove);
  }

  /** The directory's file system, such as `ext4`, or its magic number if the name is unknown. */
  get fileSystem(): string {
    const { type } = statfsSync(this.path);
    return fileSystems[type] ?? `0x${type.toString(16)}`;
  }

  [Symbol.dispose](): void {
    process.off('exit', this.#remove);
    this.#remove();
  }
}
