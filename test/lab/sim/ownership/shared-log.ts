/**
 * Provides the simulated log files that successive owners of a data directory write to. A write can
 * take effect long after it was issued.
 */
import { basename } from 'node:path/posix';
import type { FileSystem } from '../../../../src/storage/file-system/file-system.ts';
import { segmentPath } from '../../../../src/storage/wal/wal-segment.ts';

export class SharedLog {
  readonly path: string;
  /** The content of each file. An open file keeps its content when another replaces it. */
  readonly #files = new Map<string, number[]>();

  constructor(directory: string) {
    this.path = segmentPath(directory, 1);
    this.#files.set(this.path, []);
  }

  get bytes(): readonly number[] {
    return this.#files.get(this.path) ?? [];
  }

  /**
   * Returns a file system. `carryOut` schedules each write, and `exists` checks for claim files.
   */
  fileSystem(exists: FileSystem['exists'], carryOut: (write: () => void) => void): FileSystem {
    const files = this.#files;
    return {
      open: (path, mode) => {
        const content = (mode === 'existing' && files.get(path)) || [];
        files.set(path, content);
        return {
          path,
          size: () => content.length,
          read: (target) => {
            target.set(content);
            return content.length;
          },
          write: (bytes, at) => carryOut(() => void content.splice(at, bytes.length, ...bytes)),
          sync: () => {},
          [Symbol.dispose]: () => {},
        };
      },
      exists,
      rename: (from, to) => {
        files.set(to, files.get(from) ?? []);
        files.delete(from);
      },
      remove: (path) => void files.delete(path),
      list: () => [...files.keys()].map((path) => basename(path)),
      makeDirectory: () => {},
      syncDirectory: () => {},
    };
  }
}
