/**
 * Provides the kernel of a simulated machine, with folders, sockets, and processes that can be
 * killed and frozen.
 *
 * Every event that a process waits for is delivered by a virtual timer, after a random delay.
 * Callers must let promises settle after each timer, as `runUntil` does.
 */
import { dirname } from 'node:path/posix';
import type { Prng } from '../../../../src/base/prng.ts';
import { untilSettled } from '../../../../src/base/time/microtasks.ts';
import type { VirtualTime } from '../../../../src/lab/sim/virtual-time.ts';
import {
  type Kernel,
  type ProcessOptions,
  type SimulatedFile,
  SimulatedProcess,
} from './process.ts';

export interface KernelOptions {
  readonly time: VirtualTime;
  readonly prng: Prng;
  /** The longest usual delay of an event. One in twenty takes ten times as long. Default 1. */
  readonly delayMsMax?: number;
}

export class SimulatedKernel implements Kernel {
  readonly time: VirtualTime;
  readonly prng: Prng;
  /** The files by absolute path, with `/` as the separator. Change them with `put` and `unlink`. */
  readonly files: ReadonlyMap<string, SimulatedFile>;
  /** All processes, including those that have exited. */
  readonly processes: SimulatedProcess[] = [];
  /** Called before each call of a process. It may kill that process, or remove files. */
  beforeCall: (process: SimulatedProcess, call: string, path: string) => void = () => {};
  readonly #files = new Map<string, SimulatedFile>([['/', { kind: 'folder' }]]);
  readonly #watches = new Set<{ readonly path: string; readonly notify: () => void }>();
  readonly #ids = new Map<SimulatedFile, number>();
  readonly #delayMsMax: number;
  #lastPid = 0;

  constructor({ time, prng, delayMsMax = 1 }: KernelOptions) {
    this.time = time;
    this.prng = prng;
    this.files = this.#files;
    this.#delayMsMax = delayMsMax;
  }

  spawn(options: Partial<ProcessOptions> = {}): SimulatedProcess {
    this.#lastPid += 1;
    const { pid = this.#lastPid, container = '1', boot = '00000001', isRemote = false } = options;
    const process = new SimulatedProcess(this, { pid, container, boot, isRemote });
    this.processes.push(process);
    return process;
  }

  idOf(file: SimulatedFile): string {
    if (!this.#ids.has(file)) this.#ids.set(file, this.#ids.size);
    return String(this.#ids.get(file));
  }

  /** The paths of all socket files, including stale ones. A cleanup tool may delete any of them. */
  get sockets(): string[] {
    return [...this.#files].filter(([, { kind }]) => kind === 'socket').map(([path]) => path);
  }

  pathsIn(folder: string): string[] {
    return [...this.#files.keys()].filter((path) => path !== '/' && dirname(path) === folder);
  }

  /** Stores a file at a path, replacing any existing file. */
  put(path: string, file: SimulatedFile): void {
    this.unlink(path);
    this.#files.set(path, file);
  }

  /** Removes a file, or a folder recursively. A listening socket stays open without its path. */
  unlink(path: string): void {
    if (this.#files.get(path)?.kind === 'folder') {
      for (const inner of this.pathsIn(path)) this.unlink(inner);
    }
    if (!this.#files.delete(path)) return;
    for (const watch of this.#watches) if (watch.path === path) watch.notify();
  }

  watch(path: string, notify: () => void): Disposable {
    const watch = { path, notify };
    this.#watches.add(watch);
    if (!this.#files.has(path)) notify();
    return { [Symbol.dispose]: () => void this.#watches.delete(watch) };
  }

  drawDelayMs(): number {
    return this.prng.next() * this.#delayMsMax * (this.prng.chance(0.05) ? 10 : 1);
  }

  /** Runs all events that are due by this time. */
  async runUntil(ms: number): Promise<void> {
    do await untilSettled();
    while (this.time.nextMs <= ms && this.time.runNext());
    this.time.advanceTo(ms);
  }
}
