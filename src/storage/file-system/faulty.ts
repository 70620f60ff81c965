/**
 * Disk fault injection. `FaultyFileSystem` wraps the file system under a node's storage and injects
 * I/O errors, a full disk, stalls and silent corruption, driven by a seeded random generator. It
 * models the failures of a running disk, not power loss. Until `faults` is set, calls pass through
 * unchanged.
 */

import { Prng } from '../../base/prng.ts';
import type { FileSystem, IfHeld, OpenFile } from './file-system.ts';

/**
 * The faults to inject into a node's disk. Each `…Chance` option is a probability from 0 to 1 per
 * disk operation, and 0 by default. The object is structured-cloneable.
 */
export interface DiskFaults {
  /**
   * The random seed that decides when disk faults occur. If you inject the faults into several
   * nodes in one call, the first node uses this seed, the second uses this seed plus 1, and so on.
   * Default: the cluster's seed.
   */
  readonly seed?: number | undefined;
  /**
   * The probability that a read, write or sync fails with `EIO`. A failed write may have been
   * partly applied.
   */
  readonly errorChance?: number | undefined;
  /**
   * The probability that a write finds the disk full and fails with `ENOSPC`. Every later write
   * then fails too, even one that does not grow its file.
   */
  readonly fullChance?: number | undefined;
  /**
   * The simulated free space on the disk, in bytes, at the time the fault is injected. A write that
   * grows a file uses up this space, or throws `ENOSPC` if too little is left. Removing a file
   * returns its space. Default: that of the real disk.
   */
  readonly freeBytes?: number | undefined;
  /** The probability that a write succeeds but silently has one bit flipped. */
  readonly flipChance?: number | undefined;
  /** The probability that a write silently lands at the wrong offset in its file. */
  readonly misdirectChance?: number | undefined;
  /**
   * The maximum number of writes that are silently corrupted. This limit covers both flipped bits
   * (`flipChance`) and writes to the wrong offset (`misdirectChance`). Default: no limit.
   */
  readonly silentMax?: number | undefined;
  /** The probability that a write or sync stalls for `stallMs`. */
  readonly stallChance?: number | undefined;
  /** How long a disk stall lasts, in ms, up to a day. Set it together with `stallChance`. */
  readonly stallMs?: number | undefined;
}

/** The sector size. A misdirected write lands on a multiple of it. */
const sectorBytes = 512;

/** A file system whose faults can be changed while files are open. */
export class FaultyFileSystem implements FileSystem {
  readonly #inner: FileSystem;
  readonly #stall: (ms: number) => void;
  #faults: DiskFaults = {};
  #prng = new Prng(0);
  /**
   * True until faults are first set. This enables a fast path, because every write of a node passes
   * through here and most disks never get a fault.
   */
  #isFaultFree = true;
  #isFull = false;
  #freeBytes = Number.POSITIVE_INFINITY;
  /** The writes that were silently corrupted since `faults` was last set, for `silentMax`. */
  #silent = 0;
  #corruptedWrites = 0;
  /**
   * The length of each file opened here as of all calls so far, or 0 if it was removed. A queued
   * inner file system may still show an earlier state.
   */
  readonly #lengths = new Map<string, number>();

  /** `stall` must wait for the given number of milliseconds, on the clock that the storage uses. */
  constructor(inner: FileSystem, stall: (ms: number) => void) {
    this.#inner = inner;
    this.#stall = stall;
  }

  /** Sets how the disk fails from now on; `{}` repairs it. */
  set faults(faults: DiskFaults) {
    this.#faults = faults;
    this.#isFaultFree = false;
    this.#prng = new Prng(faults.seed ?? 0);
    this.#isFull = false;
    this.#freeBytes = faults.freeBytes ?? Number.POSITIVE_INFINITY;
    this.#silent = 0;
  }

  /** The number of writes that have been silently corrupted so far. */
  get corruptedWrites(): number {
    return this.#corruptedWrites;
  }

  open(path: string, mode: 'existing' | 'create'): OpenFile {
    this.#mayFail('open', path);
    if (mode === 'create') {
      this.#mayBeFull('open', path);
      this.#freeBytes += this.#bytesOf(path);
    }
    const file = this.#inner.open(path, mode);
    this.#lengths.set(path, mode === 'create' ? 0 : (this.#lengths.get(path) ?? file.size()));
    return this.#wrap(file);
  }

  exists(path: string): boolean {
    return this.#inner.exists(path);
  }

  rename(from: string, to: string): void {
    this.#mayFail('rename', from);
    this.#inner.rename(from, to);
    const length = this.#lengths.get(from);
    if (length === undefined) this.#lengths.delete(to);
    else this.#lengths.set(to, length);
    this.#recordRemoved(from);
  }

  remove(path: string, ifHeld?: IfHeld): void {
    this.#mayFail('unlink', path);
    this.#freeBytes += this.#bytesOf(path);
    this.#inner.remove(path, ifHeld);
    this.#recordRemoved(path);
  }

  list(directory: string): string[] {
    return this.#inner.list(directory);
  }

  makeDirectory(path: string): void {
    this.#inner.makeDirectory(path);
  }

  syncDirectory(path: string): void {
    this.#mayStall();
    this.#mayFail('fsync', path);
    this.#inner.syncDirectory(path);
  }

  freeBytes(directory: string): number {
    const real = this.#inner.freeBytes?.(directory) ?? Number.POSITIVE_INFINITY;
    return Math.min(real, this.#freeBytes);
  }

  /** The length of a file if free space is being simulated, and 0 otherwise. */
  #bytesOf(path: string): number {
    if (this.#faults.freeBytes === undefined) return 0;
    const length = this.#lengths.get(path);
    if (length !== undefined || !this.#inner.exists(path)) return length ?? 0;
    using file = this.#inner.open(path, 'existing');
    return file.size();
  }

  /** Records that a file is gone, and remembers that until the inner file system has caught up. */
  #recordRemoved(path: string): void {
    this.#lengths.set(path, 0);
    for (const [known, length] of this.#lengths) {
      if (length === 0 && !this.#inner.exists(known)) this.#lengths.delete(known);
    }
  }

  #grow(file: OpenFile, end: number): void {
    const more = Math.max(0, end - Math.max(file.size(), this.#lengths.get(file.path) ?? 0));
    if (more > this.#freeBytes) throw noSpace('write', file.path);
    this.#freeBytes -= more;
  }

  #wrap(file: OpenFile): OpenFile {
    return {
      path: file.path,
      size: () => file.size(),
      read: (target, at) => {
        this.#mayFail('read', file.path);
        return file.read(target, at);
      },
      write: (bytes, at) => {
        if (this.#isFaultFree) file.write(bytes, at);
        else this.#write(file, bytes, at);
        const length = this.#lengths.get(file.path) ?? 0;
        this.#lengths.set(file.path, Math.max(length, at + bytes.byteLength));
      },
      sync: () => {
        this.#mayStall();
        this.#mayFail('fdatasync', file.path);
        file.sync();
      },
      ...(file.writeBack && {
        writeBack: (done) => {
          this.#mayStall();
          this.#mayFail('fdatasync', file.path);
          file.writeBack?.(done);
        },
      }),
      assertInPlace: (others) => file.assertInPlace?.(others),
      [Symbol.dispose]: () => file[Symbol.dispose](),
    };
  }

  #write(file: OpenFile, bytes: Uint8Array, at: number): void {
    const { errorChance = 0, flipChance = 0, misdirectChance = 0 } = this.#faults;
    const isSpared = this.#silent >= (this.#faults.silentMax ?? Number.POSITIVE_INFINITY);
    this.#mayStall();
    this.#mayBeFull('write', file.path);
    if (this.#faults.freeBytes !== undefined) this.#grow(file, at + bytes.byteLength);
    if (this.#prng.chance(errorChance)) {
      file.write(bytes.subarray(0, this.#prng.int(0, bytes.byteLength)), at);
      throw failure('EIO', 'input/output error', 'write', file.path);
    }
    if (isSpared) {
      file.write(bytes, at);
    } else if (bytes.byteLength > 0 && this.#prng.chance(flipChance)) {
      this.#countCorruption();
      file.write(this.#flipped(bytes), at);
    } else if (this.#prng.chance(misdirectChance)) {
      this.#countCorruption();
      file.write(bytes, this.#elsewhere(file, bytes, at));
    } else {
      file.write(bytes, at);
    }
  }

  #countCorruption(): void {
    this.#silent += 1;
    this.#corruptedWrites += 1;
  }

  #flipped(bytes: Uint8Array): Uint8Array {
    const copy = Uint8Array.from(bytes);
    const at = this.#prng.int(0, copy.length - 1);
    copy[at] = (copy[at] ?? 0) ^ (1 << this.#prng.int(0, 7));
    return copy;
  }

  /** A random sector-aligned offset within the file, or `at` if the file is too small. */
  #elsewhere(file: OpenFile, bytes: Uint8Array, at: number): number {
    const sectors = Math.floor((file.size() - bytes.byteLength) / sectorBytes);
    return sectors < 1 ? at : this.#prng.int(0, sectors) * sectorBytes;
  }

  #mayStall(): void {
    if (this.#isFaultFree) return;
    const { stallChance = 0, stallMs = 0 } = this.#faults;
    if (this.#prng.chance(stallChance)) this.#stall(stallMs);
  }

  #mayFail(call: string, path: string): void {
    if (this.#isFaultFree) return;
    const { errorChance = 0 } = this.#faults;
    if (this.#prng.chance(errorChance)) throw failure('EIO', 'input/output error', call, path);
  }

  #mayBeFull(call: string, path: string): void {
    const { fullChance = 0 } = this.#faults;
    this.#isFull ||= this.#prng.chance(fullChance);
    if (this.#isFull) throw noSpace(call, path);
  }
}

function noSpace(call: string, path: string): Error {
  return failure('ENOSPC', 'no space left on device', call, path);
}

function failure(code: string, text: string, call: string, path: string): Error {
  const message = `${code}: ${text}, ${call} '${path}'`;
  return Object.assign(new Error(message), { code, syscall: call, path });
}
