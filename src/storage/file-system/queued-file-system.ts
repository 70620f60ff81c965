/**
 * A wrapper around the real file system for threads that must not block on fsync, such as the
 * application's thread or one that hosts several nodes.
 *
 * Syncs run in libuv's thread pool, and later operations wait in a queue until the sync has
 * finished. All operations therefore run in order, and a crash leaves the same files as if each
 * call had blocked. Callers use `whenDone` or `flush` to learn when their operations are complete.
 * After an error, the queued operations are dropped and later calls throw.
 *
 * *Drafts* are the exception. These are temporary files that recovery never reads, such as an
 * unfinished snapshot, so they are created and written immediately. A full disk then fails only the
 * draft and not the whole queue. If a queued operation still refers to the name of a new draft, the
 * draft temporarily gets that name with `~` and a number appended. A draft whose rename is still
 * queued can already be read under its new name.
 */
import { closeSync, openSync, promises, read } from 'node:fs';
import { basename, join } from 'node:path';
import { syncFolderLater } from '../../base/system/folder-sync.ts';
import { isHeld, whenFree } from '../../base/system/held-files.ts';
import { makeDirectory } from '../../base/system/make-directory.ts';
import {
  type FileSystem,
  freeBytesOf,
  type IfHeld,
  nodeFileSystem,
  type OpenFile,
} from './file-system.ts';

/** A completion callback. It receives the error that failed the queue, if there was one. */
type WhenDone = (error?: unknown) => void;

interface Step {
  readonly run: () => void;
  /** Called instead of `run` if an error causes the step to be dropped. */
  readonly giveUp?: WhenDone;
  /** Whether the step runs even after an error, for example to close a file. */
  readonly runsAfterError?: boolean;
}

/** Preloads a directory's files into the operating system's page cache, using the thread pool. */
export async function readAhead(directory: string): Promise<void> {
  const buffer = Buffer.allocUnsafeSlow(2 ** 20);
  const hasRead = (file: number): Promise<boolean> =>
    new Promise((resolve) => read(file, buffer, (error, count) => resolve(!error && count > 0)));
  try {
    for (const entry of await promises.readdir(directory, { withFileTypes: true })) {
      if (!entry.isFile()) continue;
      // Open and close the file on this thread. If the pool opened it, it would leak when this
      // thread exits.
      const file = openSync(join(directory, entry.name), 'r');
      try {
        while (await hasRead(file));
      } finally {
        closeSync(file);
      }
    }
  } catch {
    // Preloading is best-effort. The storage reports the error if it needs that file.
  }
}

export class QueuedFileSystem implements FileSystem {
  /** The file system that performs the operations. */
  readonly inner: FileSystem;
  #queue: Step[] = [];
  /** Whether an asynchronous operation is in progress, which blocks the queue. */
  #isBusy = false;
  #failure: unknown;
  #endStall: (() => void) | undefined;

  readonly #draftNames: readonly string[];
  /** The number of queued operations that refer to each draft's path. */
  readonly #pending = new Map<string, number>();
  /** Numbers the drafts that were created under a temporary `~` name. */
  #earlyDrafts = 0;
  /** For each draft path, the successive paths that the newest draft with that name has on disk. */
  readonly #draftPaths = new Map<string, readonly string[]>();
  /** The same lists, keyed by the draft's final path, while its rename is queued. */
  readonly #renamed = new Map<string, readonly string[]>();

  constructor(draftNames: readonly string[] = [], inner: FileSystem = nodeFileSystem) {
    this.inner = inner;
    this.#draftNames = draftNames;
  }

  open(path: string, mode: 'existing' | 'create'): OpenFile {
    const isDraft = mode === 'create' && this.#isDraft(path) && this.#failure === undefined;
    return new QueuedFile(this, path, isDraft ? this.#createDraft(path) : mode);
  }

  freeBytes(directory: string): number {
    return freeBytesOf(directory);
  }

  /**
   * Checks the disk immediately and ignores the queue, except that a draft with queued operations
   * counts as existing, under both its old and its new name.
   */
  exists(path: string): boolean {
    return this.#pending.has(path) || this.#renamed.has(path) || this.inner.exists(path);
  }

  /** The current path of the file that will have `path` once the queue has drained. */
  currentPath(path: string): string {
    return this.#renamed.get(path)?.find((earlier) => this.inner.exists(earlier)) ?? path;
  }

  list(directory: string): string[] {
    return this.inner.list(directory);
  }

  rename(from: string, to: string): void {
    const paths = this.#draftPaths.get(from);
    if (paths !== undefined) this.#renamed.set(to, paths);
    this.#runOn(from, () => {
      this.inner.rename(from, to, { throws: true });
      this.#renamed.delete(to);
    });
  }

  remove(path: string, ifHeld?: IfHeld): void {
    // A caller that lists the directory before this runs may remove the same file twice.
    const remove = (how?: IfHeld): unknown =>
      this.inner.exists(path) && this.inner.remove(path, how);
    const isFree = this.#isDraft(path) && !this.#pending.has(path) && this.#failure === undefined;
    if (isFree) remove(ifHeld);
    else this.#runOn(path, () => remove({ ...ifHeld, throws: true }));
  }

  /** Creates the directory immediately. Only its syncs are queued. */
  makeDirectory(path: string): void {
    makeDirectory(path, (parent) => this.syncDirectory(parent));
  }

  syncDirectory(path: string): void {
    this.runInPool((done) => syncFolderLater(path, done));
  }

  /** Blocks the queue for this long, to simulate a stalled disk. */
  stall(ms: number, setTimer: (ms: number, callback: () => void) => Disposable): void {
    this.runInPool((done) => {
      const end = (): void => {
        timer[Symbol.dispose]();
        this.#endStall = undefined;
        done();
      };
      const timer = setTimer(ms, end);
      this.#endStall = end;
    });
  }

  /** Whether a new operation would run immediately. */
  get isIdle(): boolean {
    return !this.#isBusy && this.#queue.length === 0;
  }

  /** Calls `done` once all earlier operations have finished, or with the error if one failed. */
  whenDone(done: WhenDone): void {
    this.#add({ run: () => done(this.#failure), giveUp: done });
  }

  /** Drops the queued operations, as a crash would. */
  drop(reason: Error = new Error('The node that used this disk was killed.')): void {
    this.#failure ??= reason;
    this.#queue = this.#queue.filter(({ runsAfterError }) => runsAfterError);
    this.#endStall?.();
  }

  /** Runs an action after all earlier operations, even if they failed. */
  finally(action: () => void): void {
    this.#add({ run: action, runsAfterError: true });
  }

  /** Resolves when all earlier operations have finished or been dropped. */
  settled(): Promise<void> {
    return new Promise((resolve) => this.finally(resolve));
  }

  /**
   * Like `settled`, but rejects with the error that failed the queue, and makes the queue usable
   * again.
   */
  async flush(): Promise<void> {
    await this.settled();
    const failure = this.#failure;
    this.#failure = undefined;
    if (failure !== undefined) throw failure;
  }

  /** Runs a synchronous operation after all earlier ones. Throws if the queue has failed. */
  run(action: () => void): void {
    if (this.#failure !== undefined) throw this.#failure;
    this.#add({ run: action });
  }

  /** Queues an asynchronous operation. Later operations wait until it calls `done`. */
  runInPool(begin: (done: WhenDone) => void): void {
    this.run(() => {
      let isDone = false;
      begin((error) => {
        isDone = true;
        this.#isBusy = false;
        if (error !== undefined) this.#fail(error);
        this.#drain();
      });
      // The callback can run synchronously, as when the Node.js permission model rejects a sync.
      if (!isDone) this.#isBusy = true;
    });
  }

  #isDraft(path: string): boolean {
    return this.#draftNames.includes(basename(path));
  }

  #createDraft(path: string): OpenFile {
    this.#draftPaths.set(path, [path]);
    if (!this.#pending.has(path)) return this.inner.open(path, 'create');
    this.#earlyDrafts += 1;
    const early = `${path}~${this.#earlyDrafts}`;
    const file = this.inner.open(early, 'create');
    this.#draftPaths.set(path, [early, path]);
    this.#runOn(path, () => this.inner.rename(early, path, { throws: true }));
    return file;
  }

  /**
   * Like `run`, for a rename or removal of `path`. If another program has the file open (on
   * Windows), the queue waits and retries.
   */
  #runOn(path: string, action: () => void): void {
    if (this.#isDraft(path)) this.#pending.set(path, (this.#pending.get(path) ?? 0) + 1);
    const count = (): void => {
      const left = (this.#pending.get(path) ?? 0) - 1;
      if (left > 0) this.#pending.set(path, left);
      else this.#pending.delete(path);
    };
    this.run(() => {
      try {
        action();
      } catch (error) {
        if (isHeld(error)) return this.#retryWhileHeld(action, count);
        count();
        throw error;
      }
      count();
    });
  }

  #retryWhileHeld(action: () => void, onEnd: () => void): void {
    this.#isBusy = true;
    // Stop retrying after `drop`, because the directory may belong to a successor by then.
    void whenFree(() => this.#failure ?? action())
      .catch((error: unknown) => this.#fail(error))
      .then(() => {
        onEnd();
        this.#isBusy = false;
        this.#drain();
      });
  }

  #add(step: Step): void {
    if (this.isIdle) step.run();
    else this.#queue.push(step);
  }

  #drain(): void {
    while (!this.#isBusy && this.#queue.length > 0) {
      try {
        this.#queue.shift()?.run();
      } catch (error) {
        this.#fail(error);
      }
    }
  }

  #fail(error: unknown): void {
    this.#failure ??= error;
    const left = this.#queue;
    this.#queue = left.filter(({ runsAfterError }) => runsAfterError);
    for (const { giveUp } of left) giveUp?.(error);
  }
}

class QueuedFile implements OpenFile {
  readonly path: string;
  readonly #disk: QueuedFileSystem;
  readonly #isDraft: boolean;
  readonly #isNew: boolean;
  #file: OpenFile | undefined;

  /** `source` is the mode in which to open the file, or a draft that is already open. */
  constructor(disk: QueuedFileSystem, path: string, source: 'existing' | 'create' | OpenFile) {
    this.path = path;
    this.#disk = disk;
    this.#isDraft = typeof source !== 'string';
    this.#isNew = source !== 'existing';
    const open = (): void => {
      this.#file = typeof source === 'string' ? disk.inner.open(path, source) : source;
    };
    // An existing file is complete, so it can be opened for reading immediately.
    if (this.#isDraft || (source === 'existing' && disk.inner.exists(path))) open();
    else disk.run(open);
  }

  size(): number {
    return this.#reading((file) => file.size());
  }

  read(target: Uint8Array, at: number): number {
    return this.#reading((file) => file.read(target, at));
  }

  /** Runs a read immediately, even if the operation that opens the file is still queued. */
  #reading(read: (file: OpenFile) => number): number {
    if (this.#file !== undefined) return read(this.#file);
    const { inner } = this.#disk;
    const path = this.#disk.currentPath(this.path);
    if (this.#isNew || !inner.exists(path)) return 0;
    using file = inner.open(path, 'existing');
    return read(file);
  }

  write(bytes: Uint8Array, at: number): void {
    const kept = this.#isDraft || this.#disk.isIdle ? bytes : new Uint8Array(bytes);
    if (this.#isDraft) this.#file?.write(kept, at);
    else this.#disk.run(() => this.#file?.write(kept, at));
  }

  sync(): void {
    this.#disk.runInPool((done) => {
      // An error may have dropped the queued `open`. After `flush`, a sync can still get here.
      if (this.#file === undefined) throw new Error(`Cannot sync ${this.path}: it is not open.`);
      this.#file.syncLater?.(done);
    });
  }

  assertInPlace(others: readonly string[]): void {
    this.#disk.run(() => this.#file?.assertInPlace?.(others));
  }

  [Symbol.dispose](): void {
    this.#disk.finally(() => this.#file?.[Symbol.dispose]());
  }
}
