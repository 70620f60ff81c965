/**
 * An in-memory file system for testing crash recovery. It tracks separately what has been written
 * and what is durable, so that it can simulate a power failure.
 *
 *     file data       ──> operating system's cache ──sync──────────> stable storage
 *     directory entry ──> operating system's cache ──syncDirectory─> stable storage
 *
 * When the power fails, each unsynced sector may or may not survive, regardless of the order in
 * which they were written. Directory changes (create, rename, remove) are journaled, so a prefix of
 * the unsynced ones survives.
 */

import { basename, dirname } from 'node:path';
import type { Prng } from '../../../base/prng.ts';
import type { FileSystem, OpenFile } from '../../../storage/file-system/file-system.ts';

/** The unit that a disk writes atomically, in bytes. */
export const sectorBytes = 512;

interface Write {
  readonly at: number;
  readonly bytes: Uint8Array;
}

interface Content {
  cached: Uint8Array;
  durable: Uint8Array;
  /** The writes that are not durable yet, oldest first. */
  pending: Write[];
}

/** Which of the unsynced writes survive a power failure. */
export type Survival = 'none' | 'all' | 'some';

type NameChange = readonly (readonly [path: string, content: Content | undefined])[];

export class SimulatedDisk implements FileSystem {
  /**
   * Called after every write, sync or directory change, each of which affects what a power failure
   * could leave behind.
   */
  onChange: () => void = () => {};
  #state = {
    cached: new Map<string, Content>(),
    durable: new Map<string, Content>(),
    pendingNames: [] as NameChange[],
    directories: new Set<string>(),
  };

  open(path: string, mode: 'existing' | 'create'): OpenFile {
    const found = this.#state.cached.get(path);
    if (mode === 'existing') {
      if (found === undefined) throw failure('ENOENT', `no such file, open '${path}'`);
      return this.#handle(path, found);
    }
    return this.#create(path);
  }

  exists(path: string): boolean {
    return this.#state.cached.has(path) || this.#state.directories.has(path);
  }

  rename(from: string, to: string): void {
    const content = this.#state.cached.get(from);
    if (content === undefined) throw failure('ENOENT', `no such file, rename '${from}'`);
    this.#change([
      [from, undefined],
      [to, content],
    ]);
  }

  remove(path: string): void {
    if (!this.#state.cached.has(path)) throw failure('ENOENT', `no such file, unlink '${path}'`);
    this.#change([[path, undefined]]);
  }

  list(directory: string): string[] {
    if (!this.#state.directories.has(directory)) {
      throw failure('ENOENT', `no such directory, scandir '${directory}'`);
    }
    const all = [...this.#state.cached.keys(), ...this.#state.directories];
    return all.filter((path) => dirname(path) === directory).map((path) => basename(path));
  }

  /** The paths of all files. */
  get paths(): string[] {
    return [...this.#state.cached.keys()];
  }

  makeDirectory(path: string): void {
    for (let at = path; !this.#state.directories.has(at); at = dirname(at))
      this.#state.directories.add(at);
  }

  syncDirectory(directory: string): void {
    const isHere = ([path]: NameChange[number]): boolean => dirname(path) === directory;
    for (const change of this.#state.pendingNames.filter((pending) => pending.some(isHere))) {
      apply(this.#state.durable, change);
    }
    this.#state.pendingNames = this.#state.pendingNames.filter((pending) => !pending.some(isHere));
    this.onChange();
  }

  /**
   * Simulates a power failure and a reboot. File handles that were open must not be used
   * afterwards.
   */
  losePower(survival: Survival, prng: Prng): void {
    const survives = (): boolean =>
      survival === 'all' || (survival === 'some' && prng.int(0, 1) === 1);
    const kept = survival === 'some' ? prng.int(0, this.#state.pendingNames.length) : undefined;
    const count = kept ?? (survival === 'all' ? this.#state.pendingNames.length : 0);
    for (const change of this.#state.pendingNames.slice(0, count))
      apply(this.#state.durable, change);
    this.#state.pendingNames = [];
    for (const content of new Set(this.#state.durable.values())) {
      for (const write of content.pending) {
        for (const sector of sectorsOf(write)) if (survives()) store(content, 'durable', sector);
      }
      content.pending = [];
      content.cached = content.durable.slice();
    }
    this.#state.cached = new Map(this.#state.durable);
  }

  /** Returns a deep copy of this disk. */
  clone(): SimulatedDisk {
    const copy = new SimulatedDisk();
    copy.#state = structuredClone(this.#state);
    return copy;
  }

  /**
   * Flips the bits in `mask` in one byte of a file, in the cache and on stable storage (bit rot).
   */
  damage(path: string, at: number, mask: number): void {
    const content = this.#state.cached.get(path);
    if (content === undefined) throw failure('ENOENT', `no such file '${path}'`);
    for (const bytes of [content.cached, content.durable]) {
      if (at < bytes.length) bytes[at] = (bytes[at] ?? 0) ^ mask;
    }
  }

  /** Cuts a file off at `size`, in the cache and on stable storage. */
  truncate(path: string, size: number): void {
    const content = this.#state.cached.get(path);
    if (content === undefined) throw failure('ENOENT', `no such file '${path}'`);
    content.cached = content.cached.subarray(0, size);
    content.durable = content.durable.subarray(0, size);
  }

  #create(path: string): OpenFile {
    const content = { cached: new Uint8Array(), durable: new Uint8Array(), pending: [] };
    this.#change([[path, content]]);
    return this.#handle(path, content);
  }

  #change(change: NameChange): void {
    apply(this.#state.cached, change);
    this.#state.pendingNames.push(change);
    this.onChange();
  }

  #handle(path: string, content: Content): OpenFile {
    return {
      path,
      size: () => content.cached.length,
      read: (target, at) => {
        const end = Math.min(content.cached.length, at + target.byteLength);
        if (at >= end) return 0;
        target.set(content.cached.subarray(at, end));
        return end - at;
      },
      write: (bytes, at) => {
        const write = { at, bytes: new Uint8Array(bytes) };
        store(content, 'cached', write);
        content.pending.push(write);
        this.onChange();
      },
      sync: () => {
        for (const write of content.pending) store(content, 'durable', write);
        content.pending = [];
        this.onChange();
      },
      [Symbol.dispose]: () => {},
    };
  }
}

function apply(names: Map<string, Content>, change: NameChange): void {
  for (const [path, content] of change) {
    if (content === undefined) names.delete(path);
    else names.set(path, content);
  }
}

function store(content: Content, side: 'cached' | 'durable', { at, bytes }: Write): void {
  const end = at + bytes.length;
  if (end > content[side].length) {
    const longer = new Uint8Array(end);
    longer.set(content[side]);
    content[side] = longer;
  }
  content[side].set(bytes, at);
}

function sectorsOf({ at, bytes }: Write): Write[] {
  const sectors: Write[] = [];
  for (let start = at; start < at + bytes.length;) {
    const next = (Math.floor(start / sectorBytes) + 1) * sectorBytes;
    const end = Math.min(next, at + bytes.length);
    sectors.push({ at: start, bytes: bytes.subarray(start - at, end - at) });
    start = end;
  }
  return sectors;
}

function failure(code: string, message: string): Error {
  return Object.assign(new Error(`${code}: ${message}`), { code });
}
