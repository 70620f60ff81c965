/**
 * What processes that share a directory need of the operating system.
 *
 * `nodeSystem` is the real one, and `test/lab/sim/system/` has one for seeds. A call that fails throws,
 * or rejects with, the error of the system: an `Error` with a `code` such as `ENOENT`.
 */
import { constants } from 'node:os';
import type { KeepAlive } from '../runtime/keep-alive.js';
import type { Clock } from '../time/clock.js';

/** One process's view of its machine. */
export interface System {
  /** The clock for time limits. */
  readonly clock: Clock;
  readonly files: Files;
  /** False on Windows. There the path of a socket names a pipe, and no folder shows it. */
  readonly hasSocketFiles: boolean;

  /**
   * Listens until disposed, in place of whoever had the path. The path appears only when it
   * listens, and stays when it has ended. It never takes connections of node:cluster.
   */
  listen(
    path: string,
    onConnection: (connection: Connection) => void,
    options?: ListenOptions,
  ): Promise<Disposable>;

  /**
   * Resolves when the kernel has made the connection, which it also does for a process that is
   * frozen. Rejects with `ECONNREFUSED` if the listener has ended, with `ENOENT` if the path is
   * gone, and with `EAGAIN` if too many connections wait for the listener.
   */
  connect(path: string, reading?: Reading): Promise<Connection>;

  /**
   * Calls back some time after a file has lost this path, and maybe without a reason. It does not
   * keep the process alive.
   */
  watch(path: string, onChange: () => void): Disposable;

  /** As `atExit` of `base/runtime/exit.ts`. A process that is killed calls nothing. */
  atExit(step: 'stop' | 'unlock' | 'last', action: () => void): Disposable;

  /**
   * Call it before a file of this path is made. That is removed when this is disposed, or when the
   * worker thread ends without `atExit`. `undefined` or absent where it cannot be, or need not be.
   */
  removeWithThread?(path: string): Disposable | undefined;

  /** Twice so many hexadecimal digits, which nobody can guess. */
  randomHex(byteCount: number): string;

  /** The process that has this number here and now. Default: this one. */
  markOf(pid?: number): ProcessMark;
  isRunning(pid: number): boolean;
  diskOf(directory: string): Disk;

  /**
   * Locks a file until disposed, or until the process ends. `undefined`: another one has locked it.
   * Where Node.js cannot lock files, as on Linux and Windows, it does nothing.
   */
  lockFile(path: string, mode: 'shared' | 'exclusive'): Disposable | undefined;
}

/** Which process. Only Linux tells all of it. */
export interface ProcessMark {
  readonly pid: number;
  readonly started: string | undefined;
  /** The namespace in which its number counts. */
  readonly pidSpace: string | undefined;
  /** Which start of which kernel. */
  readonly boot: string | undefined;
  readonly host: string;
}

/** Where a directory lies. */
export interface Disk {
  /** The absolute path of the directory, without links. */
  readonly path: string;
  /** Whether it is a disk of this machine, and not one that it reaches through another. */
  readonly isLocal: boolean;
  /** Whether it is one of the usual local file systems of Linux. */
  readonly isUsual: boolean;
  /**
   * Processes that see the same scope reach each other's sockets there, so a refused connection
   * proves an end. Absent: nothing tells which processes these are.
   */
  readonly scope: string | undefined;
}

export type FileKind = 'socket' | 'folder' | 'file';

/** Names in folders. Nothing here is made durable. */
export interface Files {
  list(folder: string): { readonly name: string; readonly kind: FileKind }[];
  exists(path: string): boolean;
  /** A text that is the same for all its paths, such as its device and inode. */
  idOf(path: string): string;
  /** Whether another user owns a folder, or a file in it. Absent: there is only one user. */
  isOfOtherUser?(folder: string): boolean;
  read(path: string): string;
  /** Makes a file that only its owner can read. Throws `EEXIST` if the path is taken. */
  create(path: string, text?: string): void;
  rename(from: string, to: string): void;
  /** Removes a file or a socket, if it is there. */
  remove(path: string): void;
  /** Makes a folder and its missing parents, durably. Other processes may be making them too. */
  makeFolders(path: string): void;
  /** Makes sure of a folder that only the owner of its parent can enter. The parent must exist. */
  makePrivateFolder(path: string): void;
  /** Removes an empty folder. */
  removeFolder(path: string): void;
}

export interface ListenOptions {
  /** Whether every user who reaches the path may connect. Default: only the owner of the folder. */
  readonly isPublic?: boolean;
  /** Whether the process stays alive for it. Default: true. */
  readonly keepsAlive?: boolean;
  /** It keeps the process alive only while this group does. */
  readonly group?: KeepAlive | undefined;
}

/** Reads into one buffer, in place of `data` events. */
export interface Reading {
  readonly buffer: Uint8Array;
  callback(byteLength: number): boolean;
}

/** One end of a connection: the part of `net.Socket` that balsa uses. */
export interface Connection {
  readonly destroyed: boolean;
  /** Bytes that the kernel has not taken yet. */
  readonly writableLength: number;
  write(bytes: Uint8Array, onWritten?: () => void): boolean;
  pause(): this;
  /** Without it, or a listener for `data`, the end of the other side is not noticed. */
  resume(): this;
  destroy(): this;
  /** Whether it keeps the process alive. Absent where nothing does. */
  ref?(): this;
  unref?(): this;
  on(event: 'data', listener: (chunk: Buffer) => void): this;
  on(event: 'error', listener: (error: Error) => void): this;
  on(event: 'close', listener: () => void): this;
  once(event: 'close', listener: () => void): this;
}

/** The `code` of an error of the system. */
export function codeOf(error: unknown): string | undefined {
  const { code, errno } = (error ?? {}) as NodeJS.ErrnoException;
  // libuv has no name for this number.
  return errno === -constants.errno.EDQUOT ? 'EDQUOT' : code;
}

/** Whether the system has refused for lack of room, on the disk or in the quota of the user. */
export function isOutOfSpace(error: unknown): boolean {
  return codeOf(error) === 'ENOSPC' || codeOf(error) === 'EDQUOT';
}

/** An error as the system makes them. */
export function systemError(code: string, path: string): NodeJS.ErrnoException {
  return Object.assign(new Error(`${code}: '${path}'`), { code, path });
}
