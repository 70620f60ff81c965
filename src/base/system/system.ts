/**
 * Defines `System`, the operating system interface for processes that share a data directory. It
 * covers what balsa needs to lock the directory and to connect those processes: files, local
 * sockets, process identity and disk type.
 *
 * `nodeSystem` is the real implementation, and `test/lab/sim/system/` has a simulated one for
 * deterministic tests. A failing call throws or rejects with a system error: an `Error` with a
 * `code` such as `ENOENT`.
 */
import { constants } from 'node:os';
import type { KeepAlive } from '../runtime/keep-alive.ts';
import type { Clock } from '../time/clock.ts';

/** The operating system as seen by one process. */
export interface System {
  /** The clock for timeouts. */
  readonly clock: Clock;
  readonly files: Files;
  /**
   * Whether sockets are files. False on Windows, where a socket path maps to a named pipe that
   * appears in no directory.
   */
  readonly hasSocketFiles: boolean;

  /**
   * Listens on a local socket until the result is disposed, replacing any existing socket at
   * `path`. The path appears only once the socket is listening, and remains after it is closed. The
   * socket is exclusive, so node:cluster never shares its connections with other workers.
   */
  listen(
    path: string,
    onConnection: (connection: Connection) => void,
    options?: ListenOptions,
  ): Promise<Disposable>;

  /**
   * Connects to a local socket. Resolves once the kernel has established the connection, which it
   * does even if the listening process is frozen. Rejects with `ECONNREFUSED` if the listener has
   * gone, with `ENOENT` if the path does not exist, and with `EAGAIN` if the listener's backlog is
   * full.
   */
  connect(path: string, reading?: OnReadOptions): Promise<Connection>;

  /**
   * Calls `onChange` some time after the file at `path` is deleted or moved. Spurious calls are
   * possible. The watch does not keep the process alive.
   */
  watch(path: string, onChange: () => void): Disposable;

  /**
   * Registers an exit hook, like `atExit` in `base/runtime/exit.ts`. Hooks do not run if the
   * process is killed.
   */
  atExit(step: 'stop' | 'unlock' | 'last', action: () => void): Disposable;

  /**
   * Arranges for the file at `path` to be deleted when the result is disposed, or when the worker
   * thread exits without running its `atExit` hooks. Call this before creating the file. Where this
   * is impossible or unnecessary, the method is absent or returns `undefined`.
   */
  removeWithThread?(path: string): Disposable | undefined;

  /** Returns `byteCount` unpredictable random bytes as hexadecimal digits. */
  randomHex(byteCount: number): string;

  /**
   * Returns the identity of the local process that currently has this pid. Default: this process.
   */
  markOf(pid?: number): ProcessIdentity;
  isRunning(pid: number): boolean;
  diskOf(directory: string): Disk;

  /**
   * Locks a file until the result is disposed or the process exits. Returns `undefined` if the file
   * is already locked. Where Node.js cannot lock files, as on Linux and Windows, the call succeeds
   * without locking.
   */
  lockFile(path: string, mode: 'shared' | 'exclusive'): Disposable | undefined;
}

/** Identifies a process, even if its pid is reused. Only Linux provides all of the fields. */
export interface ProcessIdentity {
  readonly pid: number;
  readonly started: string | undefined;
  /** The PID namespace in which `pid` is valid. */
  readonly pidSpace: string | undefined;
  /** Identifies the current boot of the kernel. */
  readonly boot: string | undefined;
  readonly host: string;
}

/** Describes the file system that contains a directory. */
export interface Disk {
  /** The absolute path of the directory, with symlinks resolved. */
  readonly path: string;
  /** Whether the file system is local, as opposed to a network file system. */
  readonly isLocal: boolean;
  /** Whether it is one of the common local Linux file systems, such as ext or XFS. */
  readonly isUsual: boolean;
  /**
   * Identifies the processes that can reach each other's sockets in this directory. Between
   * processes with the same scope, a refused connection proves that the listener has gone.
   * `undefined` if the scope cannot be determined.
   */
  readonly scope: string | undefined;
}

export type FileKind = 'socket' | 'folder' | 'file';

/** Basic file and directory operations. Only `makeDirectory` syncs its changes to disk. */
export interface Files {
  list(folder: string): { readonly name: string; readonly kind: FileKind }[];
  exists(path: string): boolean;
  /**
   * Returns an identifier that is the same for all paths to a file, such as its device and inode.
   */
  idOf(path: string): string;
  /**
   * Whether another user owns a directory or a file in it. Absent if the system has only one user.
   */
  isOfOtherUser?(folder: string): boolean;
  read(path: string): string;
  /** Creates a file that only its owner can read. Throws `EEXIST` if the path already exists. */
  create(path: string, text?: string): void;
  rename(from: string, to: string): void;
  /** Deletes a file or socket, if it exists. */
  remove(path: string): void;
  /**
   * Durably creates a directory and its missing parents. Other processes may be creating them
   * concurrently.
   */
  makeDirectory(path: string): void;
  /**
   * Ensures that a directory exists and that only the owner of its parent can access it. The parent
   * must exist.
   */
  makePrivateFolder(path: string): void;
  /** Deletes an empty directory. */
  removeFolder(path: string): void;
}

export interface ListenOptions {
  /**
   * Whether any user who can reach the path may connect. Default: only the owner of the directory.
   */
  readonly isPublic?: boolean;
  /** Whether the listener keeps the process alive. Default: true. */
  readonly keepsAlive?: boolean;
  /** If set, the listener keeps the process alive only while this group does. */
  readonly group?: KeepAlive | undefined;
}

/**
 * Makes a connection read into one reusable buffer instead of emitting `data` events, like the
 * `onread` option of `net.connect`.
 */
export interface OnReadOptions {
  readonly buffer: Uint8Array;
  callback(byteLength: number): boolean;
}

/** One end of a connection: the part of `net.Socket` that balsa uses. */
export interface Connection {
  readonly destroyed: boolean;
  /** The number of written bytes that the kernel has not accepted yet. */
  readonly writableLength: number;
  write(bytes: Uint8Array, onWritten?: () => void): boolean;
  pause(): this;
  /**
   * Starts reading. Without this call or a `data` listener, the connection does not notice that the
   * peer has closed it.
   */
  resume(): this;
  destroy(): this;
  /**
   * `ref` and `unref` control whether the connection keeps the process alive. They are absent in
   * implementations where it never does.
   */
  ref?(): this;
  unref?(): this;
  on(event: 'data', listener: (chunk: Buffer) => void): this;
  on(event: 'error', listener: (error: Error) => void): this;
  on(event: 'close', listener: () => void): this;
  once(event: 'close', listener: () => void): this;
}

/** Returns the `code` of a system error. */
export function codeOf(error: unknown): string | undefined {
  const { code, errno } = (error ?? {}) as NodeJS.ErrnoException;
  // libuv has no name for this errno.
  return errno === -constants.errno.EDQUOT ? 'EDQUOT' : code;
}

/** Whether an error means that the disk is full or the user's quota is exhausted. */
export function isOutOfSpace(error: unknown): boolean {
  return codeOf(error) === 'ENOSPC' || codeOf(error) === 'EDQUOT';
}

/** Creates an error that looks like a Node.js system error. */
export function systemError(code: string, path: string): NodeJS.ErrnoException {
  return Object.assign(new Error(`${code}: '${path}'`), { code, path });
}
