/**
 * The disks of this machine, for a thread that must not wait for them.
 *
 * All calls are carried out in order. While a thread of libuv's pool syncs a file, later calls wait
 * in a queue. So a crash leaves the same files as if each call had waited. After an error, the
 * calls in the queue are not carried out, and later calls throw.
 *
 * Drafts are the exception. No start reads them, so they are made and written at once. A full disk
 * then fails the draft, and not the queue. While a call in the queue concerns the name of a new
 * draft, it has that name with `~` and a number. A draft that is renamed can be read under its new
 * name at once.
 */
import { closeSync, openSync, promises, read } from 'node:fs';
import { basename, join } from 'node:path';
import { syncFolderLater } from '../../base/system/folder-sync.js';
import { isHeld, whenFree } from '../../base/system/held-files.js';
import {
  type FileSystem,
  freeBytesOf,
  type IfHeld,
  makeDirectory,
  nodeFileSystem,
  type OpenFile,
} from './file-system.js';

/** Called with the error that ended the queue before, if there was one. */
type WhenDone = (error?: unknown) => void;

interface Step {
  readonly run: () => void;
  /** Called if the step is not carried out. */
  readonly giveUp?: WhenDone;
  /** Whether it is carried out even after an error, because a file has to be closed. */
  readonly isCertain?: boolean;
}

/** Brings a directory's files into the cache of the operating system. The pool reads them. */
export async function readAhead(directory: string): Promise<void> {
  const buffer = Buffer.allocUnsafeSlow(2 ** 20);
  const hasRead = (file: number): Promise<boolean> =>
    new Promise((resolve) => read(file, buffer, (error, count) => resolve(!error && count > 0)));
  try {
    for (const entry of await promises.readdir(directory, { withFileTypes: true })) {
      if (!entry.isFile()) continue;
      // This thread opens and closes the file. The pool would leave it open if this thread ended.
      const file = openSync(join(directory, entry.name), 'r');
      try {
        while (await hasRead(file));
      } finally {
        closeSync(file);
      }
    }
  } catch {
    // The storage reports the error if it needs that file.
  }
}

export class QueuedFileSystem implements FileSystem {
  /** What carries the calls out. */
  readonly inner: FileSystem;
  #queue: Step[] = [];
  /** Whether the pool is at work. */
  #isBusy = false;
  #failure: unknown;
  #endStall: (() => void) | undefined;

  readonly #draftNames: readonly string[];
  /** How many calls in the queue concern the path of each draft. */
  readonly #pending = new Map<string, number>();
  #earlyDrafts = 0;
  /** The paths that the newest draft of each name has, one after the other. */
  readonly #draftPaths = new Map<string, readonly string[]>();
  /** The same by the path that a draft is to get, while its rename waits in the queue. */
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

  /** This looks at the disk now, and ignores the queue. But a draft in the queue may exist. */
  exists(path: string): boolean {
    return this.#pending.has(path) || this.#renamed.has(path) || this.inner.exists(path);
  }

  /** Where the file is now that has this path at the end of the queue. */
  presentPath(path: string): string {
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
    // A caller that lists the directory before this is done may remove the file twice.
    const remove = (how?: IfHeld): unknown =>
      this.inner.exists(path) && this.inner.remove(path, how);
    const isFree = this.#isDraft(path) && !this.#pending.has(path) && this.#failure === undefined;
    if (isFree) remove(ifHeld);
    else this.#runOn(path, () => remove({ ...ifHeld, throws: true }));
  }

  /** The directory exists at once. Only its syncs wait in the queue. */
  makeDirectory(path: string): void {
    makeDirectory(this, path);
  }

  syncDirectory(path: string): void {
    this.runInPool((done) => syncFolderLater(path, done));
  }

  /** Does nothing for this time, like a disk that stalls. */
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

  /** Whether a call would be carried out at once. */
  get isIdle(): boolean {
    return !this.#isBusy && this.#queue.length === 0;
  }

  /** Calls `done` once everything before this call is done. */
  whenDone(done: WhenDone): void {
    this.#add({ run: () => done(this.#failure), giveUp: done });
  }

  /** Forgets what is not done yet, as a crash would. */
  drop(reason: Error = new Error('the node that used this disk was killed')): void {
    this.#failure ??= reason;
    this.#queue = this.#queue.filter(({ isCertain }) => isCertain);
    this.#endStall?.();
  }

  /** Does something after everything before this call, even if that has failed. */
  finally(action: () => void): void {
    this.#add({ run: action, isCertain: true });
  }

  /** Resolves when everything before this call is done or given up. */
  settled(): Promise<void> {
    return new Promise((resolve) => this.finally(resolve));
  }

  /** As `settled`, but rejects with the error that ended the queue. The queue then works again. */
  async flush(): Promise<void> {
    await this.settled();
    const failure = this.#failure;
    this.#failure = undefined;
    if (failure !== undefined) throw failure;
  }

  run(action: () => void): void {
    if (this.#failure !== undefined) throw this.#failure;
    this.#add({ run: action });
  }

  /** Does something that ends later; everything else waits for it. */
  runInPool(begin: (done: WhenDone) => void): void {
    this.run(() => {
      let isDone = false;
      begin((error) => {
        isDone = true;
        this.#isBusy = false;
        if (error !== undefined) this.#end(error);
        this.#goOn();
      });
      // The permission model refuses a sync by calling back at once.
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

  /** As `run`, for a call that changes what a path names. The queue waits while that is held. */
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
        if (isHeld(error)) return this.#repeat(action, count);
        count();
        throw error;
      }
      count();
    });
  }

  #repeat(action: () => void, onEnd: () => void): void {
    this.#isBusy = true;
    // After `drop`, the directory may be that of a successor.
    void whenFree(() => this.#failure ?? action())
      .catch((error: unknown) => this.#end(error))
      .then(() => {
        onEnd();
        this.#isBusy = false;
        this.#goOn();
      });
  }

  #add(step: Step): void {
    if (this.isIdle) step.run();
    else this.#queue.push(step);
  }

  #goOn(): void {
    while (!this.#isBusy && this.#queue.length > 0) {
      try {
        this.#queue.shift()?.run();
      } catch (error) {
        this.#end(error);
      }
    }
  }

  #end(error: unknown): void {
    this.#failure ??= error;
    const left = this.#queue;
    this.#queue = left.filter(({ isCertain }) => isCertain);
    for (const { giveUp } of left) giveUp?.(error);
  }
}

class QueuedFile implements OpenFile {
  readonly path: string;
  readonly #disk: QueuedFileSystem;
  readonly #isDraft: boolean;
  readonly #isNew: boolean;
  #file: OpenFile | undefined;

  /** `source` is how to open the file, or a draft that is open. */
  constructor(disk: QueuedFileSystem, path: string, source: 'existing' | 'create' | OpenFile) {
    this.path = path;
    this.#disk = disk;
    this.#isDraft = typeof source !== 'string';
    this.#isNew = source !== 'existing';
    const open = (): void => {
      this.#file = typeof source === 'string' ? disk.inner.open(path, source) : source;
    };
    // An existing file is complete, so it can be read at once.
    if (this.#isDraft || (source === 'existing' && disk.inner.exists(path))) open();
    else disk.run(open);
  }

  size(): number {
    return this.#reading((file) => file.size());
  }

  read(target: Uint8Array, at: number): number {
    return this.#reading((file) => file.read(target, at));
  }

  /** The call that opens the file may still wait in the queue. */
  #reading(read: (file: OpenFile) => number): number {
    if (this.#file !== undefined) return read(this.#file);
    const { inner } = this.#disk;
    const path = this.#disk.presentPath(this.path);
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
      if (this.#file === undefined) throw new Error(`${this.path} is not open`);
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
