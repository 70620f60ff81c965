/**
 * Frees the blocks of large files a few at a time. A file system may free a whole file in one
 * transaction of its journal. Then every sync on that disk waits, for 100 ms or more.
 *
 * A file is opened before its name is removed, and shortened afterwards.
 */
import { closeSync, constants, fstatSync, ftruncate, openSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { orNothing } from '../../base/errors.js';
import { platform } from '../../base/runtime/platform.js';
import { closeInBackground } from '../../base/system/background-close.js';
import { sleep, systemClock } from '../../base/time/clock.js';

/** The most that one step frees. It holds up a sync for a few ms. */
const stepBytesMax = 2 ** 22;
/** Beyond this, the steps are too slow for the writes. */
const heldBytesMax = 2 ** 28;
/** Between two steps of `run`, the disk has so long for the syncs of the log. */
const restMs = 10;

interface HeldFile {
  readonly descriptor: number;
  byteLength: number;
}

export class GradualRemoval {
  /** Oldest first. */
  #files: HeldFile[] = [];
  /** The step that is under way. Its file is not in the list meanwhile. */
  #step: Promise<void> | undefined;
  #isHurried = false;
  #freed: Promise<void> = Promise.resolve();

  /** Whether all is free. */
  get isDone(): boolean {
    return this.#files.length === 0 && this.#step === undefined;
  }

  /** Resolves when all that `run` has removed so far is free. Never rejects. */
  get freed(): Promise<void> {
    return this.#freed;
  }

  /** Call it just before the file is removed. One that is small, or cannot be opened, goes at once. */
  hold(path: string): void {
    const heldBytes = this.#files.reduce((sum, { byteLength }) => sum + byteLength, 0);
    if (heldBytes < heldBytesMax) this.#files.push(...openIfLarge(path));
  }

  /** Begins to free about so many bytes, unless a step is under way. Returns how many. */
  free(bytesWanted: number): number {
    const file = this.#step === undefined && bytesWanted > 0 ? this.#files.shift() : undefined;
    if (file === undefined) return 0;
    // It was not removed, or a backup has a hard link to it.
    const isGone = orNothing(() => fstatSync(file.descriptor).nlink) === 0;
    const freed = isGone ? Math.min(Math.ceil(bytesWanted), stepBytesMax, file.byteLength) : 0;
    file.byteLength -= freed;
    this.#isHurried = false;
    this.#step = this.#shorten(file, freed > 0 && file.byteLength > 0).then(() => {
      this.#step = undefined;
    });
    return freed;
  }

  /**
   * For a directory whose node has ended, and so has no budget any more. Settles as `remove` does,
   * and frees the files in the background.
   */
  async run(directory: string, remove: () => Promise<void>): Promise<void> {
    // The disk may be lost. The removal finds that out, too.
    const names = orNothing(() => readdirSync(directory)) ?? [];
    const files = names.flatMap((name) => openIfLarge(join(directory, name)));
    try {
      await remove();
    } finally {
      this.#files.push(...files);
      this.#freed = this.#freed.then(() => this.#freeInSteps());
    }
  }

  /** Frees the rest at once. */
  async close(): Promise<void> {
    const files = this.#files;
    this.#files = [];
    this.#isHurried = true;
    await Promise.all([this.#step, ...files.map((file) => this.#shorten(file, false))]);
  }

  async #freeInSteps(): Promise<void> {
    while (!this.isDone) {
      this.free(stepBytesMax);
      await this.#step;
      if (!this.isDone) await sleep(systemClock, restMs);
    }
  }

  /** After an error, the rest of the file is freed at once. */
  async #shorten(file: HeldFile, hasRest: boolean): Promise<void> {
    const { descriptor, byteLength } = file;
    const isShorter =
      hasRest && (await new Promise((done) => ftruncate(descriptor, byteLength, done))) === null;
    if (isShorter && !this.#isHurried) this.#files.unshift(file);
    else await closeInBackground(descriptor);
  }
}

function openIfLarge(path: string): HeldFile[] {
  if (platform.openFilesHoldNames) return [];
  // A link would lead to a file of somebody else, and a FIFO would block.
  const flags = constants.O_RDWR | constants.O_NOFOLLOW | constants.O_NONBLOCK;
  const descriptor = orNothing(() => openSync(path, flags));
  if (descriptor === undefined) return [];
  const byteLength = orNothing(() => fstatSync(descriptor).size) ?? 0;
  if (byteLength > stepBytesMax) return [{ descriptor, byteLength }];
  closeSync(descriptor);
  return [];
}
