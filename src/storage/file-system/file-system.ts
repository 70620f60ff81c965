/**
 * The few calls that a storage on disk makes. They are few enough for a simulated disk that fails.
 *
 * Every call does its work before it returns, or throws the error of the operating system (an
 * `Error` with a `code` such as `EIO`). Data survives a loss of power only after `sync`, and names
 * (created, renamed, removed) only after `syncDirectory`, have returned.
 */

import * as fs from 'node:fs';
// Nitro 3 fails to trace a file that has both `fs.constants` and an imported `constants`.
import { constants } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { orNothing } from '../../base/errors.js';
import { platform } from '../../base/runtime/platform.js';
import { closeInBackground } from '../../base/system/background-close.js';
import { syncFolder } from '../../base/system/folder-sync.js';
import {
  createWhenFree,
  isHeld,
  isHeldExclusively,
  isListed,
  whenFreeSync,
} from '../../base/system/held-files.js';
import { codeOf } from '../../base/system/system.js';
import { removed } from '../storage-error.js';

/** A file that is open for reading and writing, until it is disposed. */
export interface OpenFile extends Disposable {
  readonly path: string;
  /** Bytes of the file. */
  size(): number;
  /** Fills `target` from the place `at`; returns the number of bytes. */
  read(target: Uint8Array, at: number): number;
  /** Writes all of `bytes` to the place `at`; the file grows when it must. */
  write(bytes: Uint8Array, at: number): void;
  /** Returns once everything that was written is on stable storage (fdatasync). */
  sync(): void;
  /** The same in a thread of libuv's pool. Calls `done` at the end. */
  syncLater?(done: (error?: unknown) => void): void;
  /**
   * Starts to write the file to the disk in the background, so that a later `sync` has little left
   * to do. It does not replace that `sync`. Unlike `syncLater`, it lets the caller go on using the
   * file, and close it. Calls `done` at the end, possibly before it returns.
   */
  writeBack?(done: (error?: unknown) => void): void;
  /**
   * Throws `RAFT_STORAGE_LOST` unless `path` still names this file, and the `others` exist. A file
   * without a name accepts writes and syncs, but nobody will find them. Absent: it cannot happen.
   */
  assertInPlace?(others: readonly string[]): void;
}

/** Returns the result of `use`, and closes `open` only if `use` fails. */
export function holding<T extends Disposable, R>(open: T, use: (open: T) => R): R {
  try {
    return use(open);
  } catch (error) {
    open[Symbol.dispose]();
    throw error;
  }
}

/** What a call does if another program holds its file (`base/system/held-files.ts`). Default: it waits. */
export interface IfHeld {
  /** The caller repeats it. */
  readonly throws?: boolean;
  /** For a removal: nobody needs the file, so it stays for now. */
  readonly stays?: boolean;
  /** With `stays`: it also stays as long as the file of this path does. */
  readonly behind?: string;
}

export interface FileSystem {
  /** `create` makes a new file and replaces an older one of that name. */
  open(path: string, mode: 'existing' | 'create'): OpenFile;
  exists(path: string): boolean;
  /** Replaces `to` by `from`, completely or not at all. */
  rename(from: string, to: string, ifHeld?: IfHeld): void;
  remove(path: string, ifHeld?: IfHeld): void;
  /** The names in a directory, in no particular order. */
  list(directory: string): string[];
  /** Makes a directory, and its missing parents; durable on return. */
  makeDirectory(path: string): void;
  syncDirectory(path: string): void;
  /** Bytes that are free on the disk of a directory. Absent, or Infinity: it is not known. */
  freeBytes?(directory: string): number;
}

const { O_CREAT, O_EXCL, O_NONBLOCK, O_RDONLY, O_RDWR } = constants;

/** The disks of this machine. Only the owner can read the files that are made here. */
export const nodeFileSystem: FileSystem = {
  open: (path, mode) => {
    if (mode === 'existing') return new NodeFile(path, O_RDWR);
    // Exclusive, so that it does not follow a link that somebody put there.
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
  makeDirectory: (path) => makeDirectory(nodeFileSystem, path),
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
    // Some blocks are kept for root.
    return (process.geteuid?.() === 0 ? bfree : bavail) * blockBytesOf(stats);
  } catch {
    // A disk that is really broken fails the next write.
    return Number.POSITIVE_INFINITY;
  }
}

const fuseType = 0x65735546;

/**
 * Blocks count in `frsize`, which only new versions of Node.js tell. `bsize` is the same, except on
 * FUSE: a folder that Docker Desktop shares says 1 MiB or more there, and counts in 4 KiB. So such
 * a size is not believed if it would make a disk of 4 TiB or more.
 */
function blockBytesOf({ type, blocks, bsize, frsize }: fs.StatsFs & { frsize?: number }): number {
  if (frsize) return frsize;
  return type === fuseType && bsize >= 2 ** 20 && blocks >= 2 ** 22 ? 4_096 : bsize;
}

/** On a disk with less room than this, the next write may need the blocks of a removed file. */
const scarceBytes = 2 ** 28;

/**
 * The name is gone at once. Freeing the blocks of a large file takes tens of ms, and the last one
 * to close a file has to do it. So a thread of the pool closes it.
 */
function removeFile(path: string): void {
  if (platform.openFilesHoldNames || freeBytesOf(dirname(path)) < scarceBytes) {
    fs.unlinkSync(path);
    return;
  }
  // Another user may have left a file that this one can remove, but not read.
  const file = orNothing(() => fs.openSync(path, O_RDONLY | O_NONBLOCK));
  try {
    fs.unlinkSync(path);
  } finally {
    if (file !== undefined) void closeInBackground(file);
  }
}

/** The same for readers: it opens files that others may be writing, and cannot change anything. */
export const readOnlyFileSystem: FileSystem = {
  ...nodeFileSystem,
  open: (path) => new WatchedFile(path, O_RDONLY),
  rename: (from) => refuseChange(from),
  remove: (path) => refuseChange(path),
  makeDirectory: (path) => refuseChange(path),
  syncDirectory: (path) => refuseChange(path),
};

/**
 * Node.js has an option for this. It tries for ever in a directory that exists but accepts no new
 * ones, as in /proc or under an automounter.
 */
export function makeDirectory(disk: FileSystem, directory: string): void {
  const path = resolve(directory);
  if (fs.existsSync(path) && fs.statSync(path).isDirectory()) return;
  const missing = [path];
  for (let above = dirname(path); !fs.existsSync(above); above = dirname(above)) {
    missing.push(above);
    if (above === dirname(above)) break;
  }
  for (const made of missing.toReversed()) {
    fs.mkdirSync(made, { mode: 0o700 });
    const owner = ownerToInherit(made);
    if (owner) orNothing(() => fs.lchownSync(made, owner.uid, owner.gid));
  }
  // The name of each new directory is an entry of its parent.
  for (const made of missing) disk.syncDirectory(dirname(made));
}

/**
 * What root makes in the directory of another user is given to that user. Files are for their owner
 * alone, so one file of root would lock a service out of its own store.
 */
function ownerToInherit(path: string): fs.Stats | undefined {
  if (process.geteuid?.() !== 0) return undefined;
  const folder = orNothing(() => fs.statSync(dirname(path)));
  return folder?.uid === 0 ? undefined : folder;
}

/** Not a backup: that stays with whoever has made it. A node writes its identity first. */
function isOfStore(path: string): boolean {
  const isRecord = /^(?:identity|members.*)\.json/.test(basename(path));
  return isRecord || fs.existsSync(join(dirname(path), 'identity.json'));
}

function refuseChange(path: string): never {
  throw Object.assign(new Error(`EROFS: only looking, '${path}'`), { code: 'EROFS' });
}

class NodeFile implements OpenFile {
  readonly path: string;
  readonly #descriptor: number;
  readonly #stats: fs.BigIntStats;
  #isOpen = true;

  /** Never blocks: opening a FIFO or a device could hang, and so could reading from it. */
  constructor(path: string, flags: number) {
    this.path = path;
    const open = (): number => fs.openSync(path, flags | O_NONBLOCK, 0o600);
    this.#descriptor =
      flags & O_EXCL ? createWhenFree(path, open) : whenFreeSync(open, isHeldExclusively);
    this.#stats = fs.fstatSync(this.#descriptor, { bigint: true });
    const owner = flags & O_EXCL && ownerToInherit(path);
    if (owner && isOfStore(path))
      orNothing(() => fs.fchownSync(this.#descriptor, owner.uid, owner.gid));
    if (this.#stats.isFile()) return;
    this[Symbol.dispose]();
    throw Object.assign(new Error(`EINVAL: no regular file, open '${path}'`), { code: 'EINVAL' });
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

  /** Synchronous, because the way through the thread pool would make every write slower. */
  sync(): void {
    fs.fdatasyncSync(this.#descriptor);
  }

  syncLater(done: (error?: unknown) => void): void {
    fs.fdatasync(this.#descriptor, (error) => done(error ?? undefined));
  }

  writeBack(done: (error?: unknown) => void): void {
    // Linux reports a failed write once to each descriptor, so a second one hides no error from
    // `sync`. But it keeps the name of the file on Windows, and its space after a removal.
    const mayOpen = !platform.openFilesHoldNames && freeBytesOf(dirname(this.path)) >= scarceBytes;
    const second = mayOpen
      ? orNothing(() => fs.openSync(this.path, O_RDWR | O_NONBLOCK))
      : undefined;
    if (second === undefined) {
      this.sync();
      done();
    } else {
      fs.fdatasync(second, (error) => {
        // If the thread ends before this, Node.js closes the descriptor.
        orNothing(() => fs.closeSync(second));
        done(error ?? undefined);
      });
    }
  }

  assertInPlace(others: readonly string[]): void {
    // While this file is open, no other one gets its number.
    const named = fs.statSync(this.path, { bigint: true, throwIfNoEntry: false });
    const isOnOtherDisk = platform.statTellsDevice && named?.dev !== this.#stats.dev;
    if (named?.ino !== this.#stats.ino || isOnOtherDisk) throw removed(this.path);
    for (const path of others) if (!fs.existsSync(path)) throw removed(path);
  }

  [Symbol.dispose](): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    fs.closeSync(this.#descriptor);
  }
}

/** What the operating system copies in one piece while another process may be writing. */
const pageBytes = 4_096;

/**
 * A file that another process may be appending to. It is read from its end to its beginning, page
 * by page. So if a byte was read, everything that was written before it is read as well, and the
 * result is what a crash at some moment would have left.
 */
class WatchedFile extends NodeFile {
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
