/**
 * Frees the blocks of large files a few at a time. A file system may free a whole file in one
 * transaction of its journal. Then every sync on that disk waits, for 100 ms or more.
 */
import { type FileHandle, open, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { sleep, systemClock } from '../../time/clock.js';

const stepBytes = 2 ** 23;
/** After each step, the disk has so long for the syncs of the log. */
const restMs = 20;

export class GradualRemoval {
  #freed: Promise<void> = Promise.resolve();
  #isHurried = false;

  /** Resolves when the blocks of all files that were removed so far are free. Never rejects. */
  get freed(): Promise<void> {
    return this.#freed;
  }

  /**
   * Keeps the large files of a directory open while `remove` runs, and settles as it does. Those
   * that have no name left are then shortened in the background.
   */
  async run(directory: string, remove: () => Promise<void>): Promise<void> {
    // Windows keeps the name of an open file.
    const files = process.platform === 'win32' ? [] : await openLargeFiles(directory);
    try {
      await remove();
    } finally {
      for (const file of files) {
        // After an error, the rest of the file is freed at once.
        this.#freed = this.#freed.then(() => this.#shorten(file)).catch(() => undefined);
      }
    }
  }

  /** Frees the rest at once. */
  close(): Promise<void> {
    this.#isHurried = true;
    return this.#freed;
  }

  async #shorten(file: FileHandle): Promise<void> {
    try {
      const { size, nlink } = await file.stat();
      // It was not removed, or a backup has a hard link to it.
      if (nlink > 0) return;
      for (let left = size; left > 0 && !this.#isHurried; left -= stepBytes) {
        await file.truncate(Math.max(0, left - stepBytes));
        await file.sync();
        await sleep(systemClock, restMs);
      }
    } finally {
      await file.close();
    }
  }
}

async function openLargeFiles(directory: string): Promise<FileHandle[]> {
  const files: FileHandle[] = [];
  try {
    for (const entry of await readdir(directory, { withFileTypes: true })) {
      const path = join(directory, entry.name);
      if (entry.isFile() && (await stat(path)).size > stepBytes) files.push(await open(path, 'r+'));
    }
  } catch {
    // The disk may be lost. The removal finds that out, too.
  }
  return files;
}
