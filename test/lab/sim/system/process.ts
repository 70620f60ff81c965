/**
 * Provides a process on a simulated machine, which implements the `System` interface for the code
 * under test.
 *
 * A killed process receives no further events. If it is killed while its code is running, the
 * remaining system calls fail with `ESRCH` and have no effect. A freeze takes effect when the
 * process next waits.
 */
import { basename, dirname } from 'node:path/posix';
import type { Prng } from '../../../../src/base/prng.ts';
import {
  type Connection,
  type Disk,
  type FileKind,
  type Files,
  type OnReadOptions,
  type ProcessIdentity,
  type System,
  systemError,
} from '../../../../src/base/system/system.ts';
import type { Clock, Timer } from '../../../../src/base/time/clock.ts';
import { type EndOwner, SimulatedConnection } from './connection.ts';

/** What a process needs of `kernel.ts`. */
export interface Kernel {
  readonly time: Clock;
  readonly prng: Prng;
  readonly files: ReadonlyMap<string, SimulatedFile>;
  readonly processes: readonly SimulatedProcess[];
  idOf(file: SimulatedFile): string;
  beforeCall(process: SimulatedProcess, call: string, path: string): void;
  pathsIn(folder: string): string[];
  put(path: string, file: SimulatedFile): void;
  unlink(path: string): void;
  watch(path: string, notify: () => void): Disposable;
  drawDelayMs(): number;
}

export interface SimulatedFile {
  readonly kind: FileKind;
  readonly text?: string;
  readonly listener?: Listener;
}

export interface Listener {
  readonly process: SimulatedProcess;
  readonly onConnection: (connection: Connection) => void;
  isOpen: boolean;
}

export interface ProcessOptions {
  /** The process id. Defaults to an unused one. */
  readonly pid: number;
  /** Digits that identify the pid namespace. */
  readonly container: string;
  /** The boot id, as eight hexadecimal digits. It differs between machines and after a reboot. */
  readonly boot: string;
  /** Whether the process accesses the files over a network. */
  readonly isRemote: boolean;
}

const exitSteps = ['stop', 'unlock', 'last'] as const;
type ExitStep = (typeof exitSteps)[number];

export class SimulatedProcess implements System, EndOwner {
  readonly pid: number;
  readonly options: ProcessOptions;
  readonly hasSocketFiles: boolean = true;
  /** A clock that stops while the process is frozen. Its `steady` clock keeps running. */
  readonly clock: Clock;
  readonly files: Files;
  isAlive = true;
  readonly #kernel: Kernel;
  /** The resources that the kernel closes when the process exits. */
  readonly #open = new Set<Disposable>();
  readonly #exitActions = new Set<{ readonly step: ExitStep; readonly action: () => void }>();
  /** The events that have arrived while the process is frozen. */
  #held: (() => void)[] = [];
  #frozenSinceMs: number | undefined;
  #frozenMs = 0;

  constructor(kernel: Kernel, options: ProcessOptions) {
    const { time } = kernel;
    this.#kernel = kernel;
    this.pid = options.pid;
    this.options = options;
    this.files = this.#makeFiles();
    const steady = this.#clockOf(() => time.nowMs());
    const running = (): number => (this.#frozenSinceMs ?? time.nowMs()) - this.#frozenMs;
    this.clock = { ...this.#clockOf(running), steady };
  }

  get isFrozen(): boolean {
    return this.#frozenSinceMs !== undefined;
  }

  /** SIGKILL. */
  kill(): void {
    this.isAlive = false;
    this.#held = [];
    for (const open of [...this.#open]) open[Symbol.dispose]();
  }

  /** `process.exit()`. */
  exit(): void {
    const actions = exitSteps.flatMap((step) =>
      [...this.#exitActions].filter((known) => known.step === step),
    );
    for (const { action } of actions) {
      try {
        action();
      } catch {
        // A real process also continues to exit if an exit hook throws.
      }
    }
    this.kill();
  }

  /** SIGSTOP. */
  freeze(): void {
    this.#frozenSinceMs ??= this.#kernel.time.nowMs();
  }

  /** SIGCONT. Events that arrived during the freeze are delivered in random order. */
  thaw(): void {
    if (this.#frozenSinceMs === undefined) return;
    this.#frozenMs += this.#kernel.time.nowMs() - this.#frozenSinceMs;
    this.#frozenSinceMs = undefined;
    for (const run of this.#held.splice(0)) this.later(run);
  }

  later(run: () => void): void {
    if (this.isAlive) this.#kernel.time.setTimer(this.#kernel.drawDelayMs(), () => this.#run(run));
  }

  pieceOf(byteLength: number): number {
    const { prng } = this.#kernel;
    return prng.chance(0.1) ? prng.int(1, byteLength) : byteLength;
  }

  forget(end: Disposable): void {
    this.#open.delete(end);
  }

  listen(path: string, onConnection: (connection: Connection) => void): Promise<Disposable> {
    return this.#respond(() => {
      const listener = { process: this, onConnection, isOpen: true };
      this.#call('listen', path);
      this.#put(path, { kind: 'socket', listener });
      return this.#hold(() => {
        listener.isOpen = false;
      });
    });
  }

  connect(path: string, reading?: OnReadOptions): Promise<Connection> {
    return this.#respond(() => {
      const { listener } = this.#find('connect', path);
      // A socket is reachable only from the machine on which it was created.
      const isHere = listener?.process.options.boot === this.options.boot;
      if (!listener?.isOpen || !isHere) throw systemError('ECONNREFUSED', path);
      const { process: server } = listener;
      const [near, far] = [new SimulatedConnection(this, reading), new SimulatedConnection(server)];
      SimulatedConnection.join(near, far);
      this.#open.add(near);
      server.#open.add(far);
      server.later(() => (listener.isOpen ? listener.onConnection(far) : far.destroy()));
      return near;
    });
  }

  watch(path: string, onChange: () => void): Disposable {
    let isWatching = true;
    const watch = this.#kernel.watch(path, () => this.later(() => isWatching && onChange()));
    return this.#hold(() => {
      isWatching = false;
      watch[Symbol.dispose]();
    });
  }

  atExit(step: ExitStep, action: () => void): Disposable {
    const known = { step, action };
    this.#exitActions.add(known);
    return { [Symbol.dispose]: () => void this.#exitActions.delete(known) };
  }

  randomHex(byteCount: number): string {
    const draw = (): number => this.#kernel.prng.int(0, 255);
    return Buffer.from(Array.from({ length: byteCount }, draw)).toString('hex');
  }

  /** Returns a process's identity. All machines share one host name, as Windows and WSL do. */
  markOf(pid: number = this.pid): ProcessIdentity {
    const { container: pidSpace, boot } = this.options;
    const at = pid === this.pid ? this.#kernel.processes.indexOf(this) : this.#indexOf(pid);
    return { pid, started: at < 0 ? undefined : String(at + 1), pidSpace, boot, host: 'machine' };
  }

  isRunning(pid: number): boolean {
    return this.#indexOf(pid) >= 0;
  }

  diskOf(path: string): Disk {
    this.#find('diskOf', path);
    const { isRemote, boot } = this.options;
    return { path, isLocal: !isRemote, isUsual: !isRemote, scope: isRemote ? boot : 'local' };
  }

  lockFile(): Disposable {
    return { [Symbol.dispose]: () => {} };
  }

  #indexOf(pid: number): number {
    const { container, boot } = this.options;
    return this.#kernel.processes.findIndex(({ isAlive, options }) => {
      return (
        isAlive && options.pid === pid && options.container === container && options.boot === boot
      );
    });
  }

  #run(run: () => void): void {
    if (!this.isAlive) return;
    if (this.isFrozen) this.#held.push(run);
    else run();
  }

  /** Executes a system call immediately, and delivers its result later. */
  #respond<T>(call: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      try {
        const result = call();
        this.later(() => resolve(result));
      } catch (error) {
        this.later(() => reject(error));
      }
    });
  }

  #hold(close: () => void): Disposable {
    const open = { [Symbol.dispose]: () => void (this.#open.delete(open) && close()) };
    this.#open.add(open);
    return open;
  }

  #clockOf(nowMs: () => number): Clock {
    const setTimer = (delayMs: number, callback: () => void): Timer => {
      const dueMs = nowMs() + delayMs;
      let timer: Timer | undefined;
      const arm = (ms: number): void => {
        timer = this.#kernel.time.setTimer(ms, () => this.#run(fire));
      };
      const fire = (): void => {
        const leftMs = dueMs - nowMs();
        if (timer === undefined) return;
        // Allow for floating-point rounding.
        if (leftMs > 1e-6) arm(leftMs);
        else callback();
      };
      arm(delayMs);
      const cancel = (): void => {
        timer?.[Symbol.dispose]();
        timer = undefined;
      };
      return { [Symbol.dispose]: cancel };
    };
    return { nowMs, setTimer };
  }

  #call(call: string, path: string): void {
    if (this.isAlive) this.#kernel.beforeCall(this, call, path);
    if (!this.isAlive) throw systemError('ESRCH', path);
  }

  #find(call: string, path: string): SimulatedFile {
    this.#call(call, path);
    const file = this.#kernel.files.get(path);
    if (file === undefined) throw systemError('ENOENT', path);
    return file;
  }

  #put(path: string, file: SimulatedFile): void {
    if (this.#kernel.files.get(dirname(path))?.kind !== 'folder') throw systemError('ENOENT', path);
    this.#kernel.put(path, file);
  }

  #makeFiles(): Files {
    const kernel = this.#kernel;
    const makeFolder = (path: string): void => {
      this.#call('makeFolder', path);
      if (!kernel.files.has(path)) this.#put(path, { kind: 'folder' });
    };
    const makeDirectory = (path: string): void => {
      if (!kernel.files.has(dirname(path))) makeDirectory(dirname(path));
      makeFolder(path);
    };
    return {
      list: (folder) => {
        this.#find('list', folder);
        return kernel.prng.shuffle(kernel.pathsIn(folder)).map((path) => {
          return { name: basename(path), kind: kernel.files.get(path)?.kind ?? 'file' };
        });
      },
      exists: (path) => this.isAlive && kernel.files.has(path),
      idOf: (path) => kernel.idOf(this.#find('idOf', path)),
      read: (path) => this.#find('read', path).text ?? '',
      create: (path, text = '') => {
        this.#call('create', path);
        if (kernel.files.has(path)) throw systemError('EEXIST', path);
        this.#put(path, { kind: 'file', text });
      },
      rename: (from, to) => {
        this.#put(to, this.#find('rename', from));
        kernel.unlink(from);
      },
      remove: (path) => {
        if (this.isAlive) kernel.beforeCall(this, 'remove', path);
        // Code that cleans up expects no error here.
        if (this.isAlive) kernel.unlink(path);
      },
      makeDirectory,
      makePrivateFolder: makeFolder,
      removeFolder: (path) => {
        this.#find('removeFolder', path);
        if (kernel.pathsIn(path).length > 0) throw systemError('ENOTEMPTY', path);
        kernel.unlink(path);
      },
    };
  }
}
