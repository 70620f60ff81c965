/**
 * Frees the disk blocks of large deleted files, such as old snapshots and log segments, a few
 * megabytes at a time. A file system may free a whole file in one journal transaction, which stalls
 * every fsync on that disk for 100 ms or more.
 *
 * The file is opened before it is unlinked, so that its blocks stay allocated, and is then
 * truncated step by step through the open descriptor. A running node calls `hold` before each
 * removal and paces the steps with `free`. `run` handles the directory of a node that has stopped.
 */
import { closeSync, constants, fstatSync, ftruncate, openSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { tryOrUndefined } from '../../base/errors.ts';
import { platform } from '../../base/runtime/platform.ts';
import { closeInBackground } from '../../base/system/background-close.ts';
import { sleep, systemClock } from '../../base/time/clock.ts';

/** The most that one step frees. A step of this size delays a sync by a few milliseconds. */
const stepBytesMax = 2 ** 22;
/** No more files are held once this many bytes are waiting, as the steps are not keeping up. */
const heldBytesMax = 2 ** 28;
/** The pause between two steps of `run`, which leaves the disk free for syncs of the log. */
const pauseMs = 10;

interface HeldFile {
  readonly descriptor: number;
  byteLength: number;
}

export class GradualRemoval {
  /** The open files that are waiting to be freed, oldest first. */
  #files: HeldFile[] = [];
  /** The step in progress. Its file is not in `#files` while it runs. */
  #step: Promise<void> | undefined;
  #isClosing = false;
  #freed: Promise<void> = Promise.resolve();

  /** Whether all held files have been freed. */
  get isDone(): boolean {
    return this.#files.length === 0 && this.#step === undefined;
  }

  /** Resolves when everything that `run` has removed so far is freed. Never rejects. */
  get freed(): Promise<void> {
    return this.#freed;
  }

  /**
   * Opens a file so that it can be freed gradually. Call this just before removing it. A file that
   * is small or cannot be opened is not held, so the removal frees it immediately.
   */
  hold(path: string): void {
    const heldBytes = this.#files.reduce((sum, { byteLength }) => sum + byteLength, 0);
    if (heldBytes < heldBytesMax) this.#files.push(...openIfLarge(path));
  }

  /**
   * Starts freeing about this many bytes, unless a step is in progress. Returns the actual number.
   */
  free(bytesWanted: number): number {
    const file = this.#step === undefined && bytesWanted > 0 ? this.#files.shift() : undefined;
    if (file === undefined) return 0;
    // Never truncate a file that still has a name: it was not removed, or a backup has a hard link
    // to it.
    const isGone = tryOrUndefined(() => fstatSync(file.descriptor).nlink) === 0;
    const freed = isGone ? Math.min(Math.ceil(bytesWanted), stepBytesMax, file.byteLength) : 0;
    file.byteLength -= freed;
    this.#isClosing = false;
    this.#step = this.#shorten(file, freed > 0 && file.byteLength > 0).then(() => {
      this.#step = undefined;
    });
    return freed;
  }

  /**
   * Calls `remove` to delete the files of a stopped node, which no longer calls `free`, and frees
   * them in the background. Settles as `remove` does.
   */
  async run(directory: string, remove: () => Promise<void>): Promise<void> {
    // The disk may have failed. If so, `remove` reports the error.
    const names = tryOrUndefined(() => readdirSync(directory)) ?? [];
    const files = names.flatMap((name) => openIfLarge(join(directory, name)));
    try {
      await remove();
    } finally {
      this.#files.push(...files);
      this.#freed = this.#freed.then(() => this.#freeInSteps());
    }
  }

  /** Frees everything that remains, without pacing. */
  async close(): Promise<void> {
    const files = this.#files;
    this.#files = [];
    this.#isClosing = true;
    await Promise.all([this.#step, ...files.map((file) => this.#shorten(file, false))]);
  }

  async #freeInSteps(): Promise<void> {
    while (!this.isDone) {
      this.free(stepBytesMax);
      await this.#step;
      if (!this.isDone) await sleep(systemClock, pauseMs);
    }
  }

  /**
   * Truncates a file to its `byteLength`. If nothing remains, or after an error, closes the file,
   * which frees the rest immediately.
   */
  async #shorten(file: HeldFile, hasRest: boolean): Promise<void> {
    const { descriptor, byteLength } = file;
    const isShorter =
      hasRest && (await new Promise((done) => ftruncate(descriptor, byteLength, done))) === null;
    if (isShorter && !this.#isClosing) this.#files.unshift(file);
    else await closeInBackground(descriptor);
  }
}

function openIfLarge(path: string): HeldFile[] {
  if (platform.openFilesHoldNames) return [];
  // A symbolic link could lead to someone else's file, and opening a FIFO would block.
  const flags = constants.O_RDWR | constants.O_NOFOLLOW | constants.O_NONBLOCK;
  const descriptor = tryOrUndefined(() => openSync(path, flags));
  if (descriptor === undefined) return [];
  const byteLength = tryOrUndefined(() => fstatSync(descriptor).size) ?? 0;
  if (byteLength > stepBytesMax) return [{ descriptor, byteLength }];
  closeSync(descriptor);
  return [];
}
