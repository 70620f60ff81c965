/**
 * The minimal file system interface that the on-disk storage uses, and its Node.js implementations
 * (`nodeFileSystem` and `readOnlyFileSystem`). The interface is kept small so that it can be
 * wrapped for fault injection and replaced by a simulated disk.
 *
 * Every call completes before it returns, or throws the operating system's error (an `Error` with a
 * `code` such as `EIO`). File contents survive a power failure only after `sync` has returned, and
 * directory changes (creating, renaming, removing) only after `syncDirectory` has returned.
 */

import * as fs from 'node:fs';
// Nitro 3 fails to trace a file that has both `fs.constants` and an imported `constants`.
import { constants } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { tryOrUndefined } from '../../base/errors.ts';
import { platform } from '../../base/runtime/platform.ts';
import { closeInBackground } from '../../base/system/background-close.ts';
import { syncFolder } from '../../base/system/folder-sync.ts';
import {
  createWhenFree,
  isHeld,
  isHeldExclusively,
  isListed,
  whenFreeSync,
} from '../../base/system/held-files.ts';
import { makeDirectory, ownerToInherit } from '../../base/system/make-directory.ts';
import { codeOf } from '../../base/system/system.ts';
import { fileRemovedError } from '../storage-error.ts';

/** A file that is open for reading and writing, until it is disposed. */
export interface OpenFile extends Disposable {
  readonly path: string;
  /** The size of the file in bytes. */
  size(): number;
  /** Reads into `target` from offset `at`, and returns the number of bytes read. */
  read(target: Uint8Array, at: number): number;
  /** Writes all of `bytes` at offset `at`, growing the file if necessary. */
  write(bytes: Uint8Array, at: number): void;
  /** Returns once everything that was written is on stable storage (fdatasync). */
  sync(): void;
  /** Like `sync`, but runs in libuv's thread pool and calls `done` when finished. */
  syncLater?(done: (error?: unknown) => void): void;
  /**
   * Starts flushing the file to disk in the background, so that a later `sync` has little left to
   * do. It does not replace that `sync`. Unlike with `syncLater`, the caller may keep using the
   * file, or close it, in the meantime. Calls `done` when finished, possibly before it returns.
   */
  writeBack?(done: (error?: unknown) => void): void;
  /**
   * Throws `RAFT_STORAGE_LOST` unless `path` still refers to this file and all `others` exist. An
   * unlinked file still accepts writes and syncs, but recovery would never find the data. Absent if
   * files cannot disappear.
   */
  assertInPlace?(others: readonly string[]): void;
}

/** Returns the result of `use`. Disposes `open` only if `use` throws. */
export function disposeOnError<T extends Disposable, R>(open: T, use: (open: T) => R): R {
  try {
    return use(open);
  } catch (error) {
    open[Symbol.dispose]();
    throw error;
  }
}

/**
 * What a call does if another program has the file open, which blocks renaming and removal on
 * Windows (`base/system/held-files.ts`). Default: it waits and retries.
 */
export interface IfHeld {
  /** Throw instead of waiting, because the caller retries. */
  readonly throws?: boolean;
  /** For a removal: leave the file in place for now, because nothing depends on its removal. */
  readonly stays?: boolean;
  /** With `stays`: also leave the file in place for as long as the file at this path exists. */
  readonly behind?: string;
}

export interface FileSystem {
  /** Opens a file. `create` makes a new, empty file, replacing any existing file with that name. */
  open(path: string, mode: 'existing' | 'create'): OpenFile;
  exists(path: string): boolean;
  /** Atomically replaces `to` with `from`. */
  rename(from: string, to: string, ifHeld?: IfHeld): void;
  remove(path: string, ifHeld?: IfHeld): void;
  /** The names in a directory, in no particular order. */
  list(directory: string): string[];
  /** Creates a directory and any missing parents. They are durable on return. */
  makeDirectory(path: string): void;
  syncDirectory(path: string): void;
  /** The free bytes on a directory's disk. Absent, or returns Infinity, if that is unknown. */
  freeBytes?(directory: string): number;
}

const { O_CREAT, O_EXCL, O_NONBLOCK, O_RDONLY, O_RDWR } = constants;

/** The real file system. Files created through it are accessible only to their owner. */
export const nodeFileSystem: FileSystem = {
  open: (path, mode) => {
    if (mode === 'existing') return new NodeFile(path, O_RDWR);
    // Remove and then create exclusively, so as not to follow a symbolic link planted at this path.
    if (fs.existsSync(path)) whenFreeSync(() => removeFile(path));
    return new NodeFile(path, O_RDWR | O_CREAT | O_EXCL);
  },
  exists: (path) => fs.existsSync(path),
  rename: (from, to, ifHeld) => change(() => fs.renameSync(from, to), ifHeld),
  remove: (path, ifHeld) => {
    if (ifHeld?.stays && platform.openFilesHoldNames) removeIfFree(path, ifHeld);
    else change(() => removeFile(path), ifHeld);
  },
  list: (directory) => fs.readdirSync(directory),
  makeDirectory,
  syncDirectory: syncFolder,
  freeBytes: freeBytesOf,
};

function change(call: () => void, { throws = false }: IfHeld = {}): void {
  if (throws) call();
  else whenFreeSync(call);
}

function removeIfFree(path: string, { behind }: IfHeld): void {
  if (behind !== undefined && isListed(behind)) return;
  try {
    fs.unlinkSync(path);
  } catch (error) {
    if (!isHeld(error) && codeOf(error) !== 'ENOENT') throw error;
  }
}

export function freeBytesOf(directory: string): number {
  try {
    const stats = fs.statfsSync(directory);
    const { blocks, bavail, bfree } = stats;
    // A file system without a size, such as ramfs, reports no blocks at all.
    if (blocks === 0) return Number.POSITIVE_INFINITY;
    // Some blocks are reserved for root.
    return (process.geteuid?.() === 0 ? bfree : bavail) * blockBytesOf(stats);
  } catch {
    // Treat the free space as unknown. If the disk is really broken, the next write will fail.
    return Number.POSITIVE_INFINITY;
  }
}

/** The file system type that `statfs` reports for FUSE on Linux. */
const fuseType = 0x65735546;

/**
 * The unit of the block counts from `statfs`. That is `frsize`, which only recent versions of
 * Node.js report. `bsize` has the same value except on FUSE: a directory shared by Docker Desktop
 * reports 1 MiB or more there, but counts in 4 KiB blocks. Such a `bsize` is therefore ignored if
 * it implies a disk of 4 TiB or more.
 */
function blockBytesOf({ type, blocks, bsize, frsize }: fs.StatsFs & { frsize?: number }): number {
  if (frsize) return frsize;
  return type === fuseType && bsize >= 2 ** 20 && blocks >= 2 ** 22 ? 4_096 : bsize;
}

/**
 * With less free space than this, a removed file's blocks must be freed immediately, because the
 * next write may need them.
 */
const scarceBytes = 2 ** 28;

/**
 * Unlinks a file without waiting for its blocks to be freed. Freeing a large file takes tens of
 * milliseconds and is done by whoever closes it last, so the file is opened first and then closed
 * in the thread pool.
 */
function removeFile(path: string): void {
  if (platform.openFilesHoldNames || freeBytesOf(dirname(path)) < scarceBytes) {
    fs.unlinkSync(path);
    return;
  }
  // The open may fail: another user may have left a file that this user can remove but not read.
  const file = tryOrUndefined(() => fs.openSync(path, O_RDONLY | O_NONBLOCK));
  try {
    fs.unlinkSync(path);
  } finally {
    if (file !== undefined) void closeInBackground(file);
  }
}

/**
 * A read-only view of the real file system, which can safely read files that another process is
 * writing.
 */
export const readOnlyFileSystem: FileSystem = {
  ...nodeFileSystem,
  open: (path) => new ConcurrentlyWrittenFile(path, O_RDONLY),
  rename: (from) => rejectChange(from),
  remove: (path) => rejectChange(path),
  makeDirectory: (path) => rejectChange(path),
  syncDirectory: (path) => rejectChange(path),
};

/**
 * Whether a file is part of a node's data, rather than a backup, which stays with the user who made
 * it. A node writes its identity first, so its other files always have one next to them.
 */
function isOfStore(path: string): boolean {
  const isRecord = /^(?:identity|members.*)\.json/.test(basename(path));
  return isRecord || fs.existsSync(join(dirname(path), 'identity.json'));
}

function rejectChange(path: string): never {
  throw Object.assign(new Error(`EROFS: cannot write in read-only mode, '${path}'`), {
    code: 'EROFS',
  });
}

class NodeFile implements OpenFile {
  readonly path: string;
  readonly #descriptor: number;
  readonly #stats: fs.BigIntStats;
  #isOpen = true;

  /**
   * Opens in non-blocking mode and accepts only regular files, because opening or reading a FIFO or
   * a device could hang.
   */
  constructor(path: string, flags: number) {
    this.path = path;
    const open = (): number => fs.openSync(path, flags | O_NONBLOCK, 0o600);
    this.#descriptor =
      flags & O_EXCL ? createWhenFree(path, open) : whenFreeSync(open, isHeldExclusively);
    this.#stats = fs.fstatSync(this.#descriptor, { bigint: true });
    const owner = flags & O_EXCL && ownerToInherit(path);
    if (owner && isOfStore(path))
      tryOrUndefined(() => fs.fchownSync(this.#descriptor, owner.uid, owner.gid));
    if (this.#stats.isFile()) return;
    this[Symbol.dispose]();
    throw Object.assign(new Error(`EINVAL: not a regular file, open '${path}'`), {
      code: 'EINVAL',
    });
  }

  size(): number {
    return fs.fstatSync(this.#descriptor).size;
  }

  read(target: Uint8Array, at: number): number {
    let done = 0;
    while (done < target.byteLength) {
      const count = fs.readSync(
        this.#descriptor,
        target,
        done,
        target.byteLength - done,
        at + done,
      );
      if (count === 0) break;
      done += count;
    }
    return done;
  }

  write(bytes: Uint8Array, at: number): void {
    let done = 0;
    while (done < bytes.byteLength) {
      done += fs.writeSync(this.#descriptor, bytes, done, bytes.byteLength - done, at + done);
    }
  }

  /** Synchronous, because a round trip through the thread pool would slow down every write. */
  sync(): void {
    fs.fdatasyncSync(this.#descriptor);
  }

  syncLater(done: (error?: unknown) => void): void {
    fs.fdatasync(this.#descriptor, (error) => done(error ?? undefined));
  }

  writeBack(done: (error?: unknown) => void): void {
    // Linux reports a failed write once to each descriptor, so syncing a second descriptor hides no
    // error from `sync`. But that descriptor blocks the file's name on Windows, and keeps its space
    // allocated after a removal, so it is not used on Windows or when space is low.
    const mayOpen = !platform.openFilesHoldNames && freeBytesOf(dirname(this.path)) >= scarceBytes;
    const second = mayOpen
      ? tryOrUndefined(() => fs.openSync(this.path, O_RDWR | O_NONBLOCK))
      : undefined;
    if (second === undefined) {
      this.sync();
      done();
    } else {
      fs.fdatasync(second, (error) => {
        // If the thread exits before this runs, Node.js closes the descriptor.
        tryOrUndefined(() => fs.closeSync(second));
        done(error ?? undefined);
      });
    }
  }

  assertInPlace(others: readonly string[]): void {
    // While this file is open, no other file can reuse its inode number.
    const named = fs.statSync(this.path, { bigint: true, throwIfNoEntry: false });
    const isOnOtherDisk = platform.statReportsDevice && named?.dev !== this.#stats.dev;
    if (named?.ino !== this.#stats.ino || isOnOtherDisk) throw fileRemovedError(this.path);
    for (const path of others) if (!fs.existsSync(path)) throw fileRemovedError(path);
  }

  [Symbol.dispose](): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    fs.closeSync(this.#descriptor);
  }
}

/** The unit that the operating system copies atomically while another process may be writing. */
const pageBytes = 4_096;

/**
 * A file that another process may be appending to. It is read backwards, page by page, so that for
 * any byte that is seen, everything written before it is seen as well. The result is a state that a
 * crash at some moment could have left.
 */
class ConcurrentlyWrittenFile extends NodeFile {
  override read(target: Uint8Array, at: number): number {
    let end = Math.min(target.byteLength, Math.max(0, this.size() - at));
    const byteLength = end;
    while (end > 0) {
      const start = Math.max(0, Math.floor((at + end - 1) / pageBytes) * pageBytes - at);
      super.read(target.subarray(start, end), at + start);
      end = start;
    }
    return byteLength;
  }
}
