/**
 * One process at a time in a directory.
 *
 * A process that wants a directory puts a sign of life there, and then looks for the signs of
 * others. If two come at the same moment, at least one sees the other, so they never both continue.
 *
 * The sign is a socket that the process listens on. The kernel closes it when the process ends,
 * however that happens, and every container on the machine can connect to it. A process number
 * would not do: each container counts its own. Node.js offers no file locks.
 *
 * On network file systems a live socket may seem dead, and outside of Linux its path could be too
 * long. There the sign is an empty file whose name says which process made it (`process-mark.ts`).
 */

import * as fs from 'node:fs';
import { connect, createServer } from 'node:net';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { isMainThread } from 'node:worker_threads';
import { RaftError } from '../../errors.js';
import {
  type Format1Holder,
  readFormat1Lock,
  takeFormat1Lock,
} from '../../legacy/format-1-lock.js';
import { atExit } from '../../runtime/exit.js';
import { nextTurn } from '../../time/clock.js';
import { QueuedFileSystem } from '../file-system/queued-file-system.js';
import { storageFailure } from '../storage-error.js';
import {
  markedName,
  markOf,
  mayLive,
  readMarkedName,
  removeLeftovers,
  removeSign,
} from './process-mark.js';

interface Sign extends Disposable {
  readonly name: string;
}

/** How often two processes that come at the same moment try again. */
const triesMax = 100;

/**
 * Locks a directory, until disposed or until this process ends.
 *
 * Rejects with `RAFT_STORAGE_LOCKED` while this process, or another one, has it.
 */
export async function lockDirectory(directory: string): Promise<Disposable> {
  removeLeftovers(directory);
  for (let tries = 0; tries < triesMax; tries += 1) {
    const holder = await findSign(directory);
    if (holder !== undefined) throw locked(directory, holder);
    const own = showSign(directory);
    try {
      const rival = await findSign(directory, own);
      const held = rival === undefined ? await withFormat1Lock(directory, own) : undefined;
      if (held !== undefined) return untilExit(held);
    } catch (error) {
      own[Symbol.dispose]();
      throw error;
    }
    own[Symbol.dispose]();
  }
  throw new RaftError('RAFT_STORAGE_LOCKED', `others keep taking ${directory}; try again`);
}

/** Whether a process that may live has locked a directory. It changes nothing. */
export async function isLocked(directory: string): Promise<boolean> {
  if (!fs.existsSync(directory)) return false;
  for (const entry of fs.readdirSync(directory, { withFileTypes: true })) {
    if (await isSignAlive(directory, entry)) return true;
  }
  const holder = readFormat1Lock(directory)?.holder;
  return holder !== undefined && (await mayHold(directory, holder));
}

/** Another container or machine cannot find out that the process of a file has ended. */
function untilExit(lock: Disposable): Disposable {
  let isHeld = true;
  const unlock = (): void => {
    if (!isHeld) return;
    isHeld = false;
    exit[Symbol.dispose]();
    lock[Symbol.dispose]();
  };
  const exit = atExit('unlock', unlock);
  return { [Symbol.dispose]: unlock };
}

/**
 * Throws `RAFT_STORAGE_FAILED` under the permission model of Node.js. That refuses every sync, even
 * of a file that does not exist, and has no flag to allow it.
 */
export function assertSyncAllowed(directory: string): void {
  if (process.permission === undefined) return;
  try {
    fs.fsyncSync(2 ** 31 - 1);
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    if (code !== 'ERR_ACCESS_DENIED') return;
    throw new RaftError(
      'RAFT_STORAGE_FAILED',
      `nothing in ${directory} can be made durable: the permission model refuses fsync, whatever ` +
        'flag is added. Start Node.js without --permission (--experimental-permission), or leave ' +
        'dataDir out',
      { cause, details: { directory, code } },
    );
  }
}

/** Locks all of these directories, or none. Makes those that are missing. */
export async function lockDirectories(directories: readonly string[]): Promise<Disposable> {
  const locks: Disposable[] = [];
  const held = {
    [Symbol.dispose]: () => {
      for (const lock of locks) lock[Symbol.dispose]();
    },
  };
  for (const directory of directories) {
    try {
      const disk = new QueuedFileSystem();
      disk.makeDirectory(directory);
      await disk.flush();
      locks.push(await lockDirectory(directory));
    } catch (error) {
      held[Symbol.dispose]();
      throw storageFailure(error, 'taking it', directory);
    }
  }
  return held;
}

/** `undefined` for a file that is no sign. */
async function isSignAlive(directory: string, entry: fs.Dirent): Promise<boolean | undefined> {
  const { what, mark } = readMarkedName(entry.name) ?? {};
  if (what !== 'holder' || mark === undefined) return undefined;
  return entry.isSocket() ? await isHeard(directory, entry.name) : mayLive(mark);
}

/** Finds the sign of another process that may live. Removes the signs of dead ones. */
async function findSign(directory: string, own?: Sign): Promise<string | undefined> {
  for (const entry of fs.readdirSync(directory, { withFileTypes: true })) {
    const { name } = entry;
    const isAlive = name === own?.name ? undefined : await isSignAlive(directory, entry);
    if (isAlive) return name;
    if (isAlive === false) removeSign(join(directory, name));
  }
  return undefined;
}

/** Adds the lock of data format 1, where there is one. `undefined`: another process was first. */
async function withFormat1Lock(directory: string, own: Sign): Promise<Disposable | undefined> {
  const lock = readFormat1Lock(directory);
  if (lock === undefined) return own;
  if (lock.holder !== undefined && (await mayHold(directory, lock.holder))) {
    throw lockedBy(directory, lock.file, markOfHolder(lock.holder));
  }
  const [, started] = markOf(process.pid).split('~');
  const file = takeFormat1Lock(directory, lock, {
    host: hostname(),
    pid: process.pid,
    started: started === '0' ? undefined : started,
    socket: isLocal(directory) ? own.name : undefined,
  });
  if (file === undefined) return undefined;
  return {
    [Symbol.dispose]: () => {
      removeSign(file);
      own[Symbol.dispose]();
    },
  };
}

async function mayHold(directory: string, holder: Format1Holder): Promise<boolean> {
  if (holder.socket !== undefined && isLocal(directory)) return isHeard(directory, holder.socket);
  return mayLive(markOfHolder(holder));
}

function markOfHolder({ pid, started, pidSpace, boot, host }: Format1Holder): string {
  const [, ownStart, ownSpace, ownBoot] = markOf(pid).split('~');
  const machine = boot?.slice(0, 8) ?? (host === hostname() ? ownBoot : host);
  return [pid, started ?? ownStart, pidSpace?.replace(/\D/g, '') ?? ownSpace, machine, host].join(
    '~',
  );
}

function showSign(directory: string): Sign {
  const name = markedName('holder');
  const socket = isLocal(directory) ? listen(directory, name.slice(0, socketNameMax)) : undefined;
  if (socket !== undefined) return socket;
  const path = join(directory, name);
  const bound = isMainThread ? undefined : bindToThread(directory, name);
  const hide = (): void => {
    bound?.[Symbol.dispose]();
    removeSign(path);
  };
  try {
    const draft = bound ? join(directory, markedName('holder.part')) : path;
    fs.writeFileSync(draft, '', { flag: 'wx', mode: 0o600 });
    if (bound) fs.renameSync(draft, path);
  } catch (error) {
    bound?.[Symbol.dispose]();
    throw error;
  }
  return { name, [Symbol.dispose]: hide };
}

/**
 * Has a name removed when this thread ends. No JavaScript runs in a worker that is terminated, or
 * whose process exits. But Node.js closes its sockets, and removes whatever file has their name by
 * then. `undefined` where there can be no socket.
 */
function bindToThread(directory: string, name: string): Disposable | undefined {
  if (process.platform !== 'linux' || name.length > socketNameMax) return undefined;
  const server = createServer().on('error', () => {});
  const folder = fs.openSync(directory, 'r');
  const unbind = (): void => {
    server.close();
    fs.closeSync(folder);
  };
  server.unref().listen({ path: addressOf(folder, name), exclusive: true });
  if (server.listening) return { [Symbol.dispose]: unbind };
  unbind();
  return undefined;
}

/**
 * File systems that only one kernel mounts, and only once: ext, XFS, Btrfs, tmpfs, overlayfs, F2FS,
 * ZFS, ramfs. On others a file may have two inodes here, and a live socket may refuse connections
 * on one of them.
 */
const localTypes: readonly number[] = [
  0xef53, 0x58465342, 0x9123683e, 0x01021994, 0x794c7630, 0xf2f52010, 0x2fc12fc1, 0x858458f6,
];

/** Whether a directory lies where no other machine can reach it at the same time. */
export function isLocal(directory: string): boolean {
  return process.platform === 'linux' && localTypes.includes(fs.statfsSync(directory).type);
}

/**
 * The address of a socket has 108 bytes. A longer name loses its end, which is the machine's name.
 */
const socketNameMax = 85;

/** Listens in a directory; `undefined` where the system refuses that. */
function listen(directory: string, name: string): Sign | undefined {
  const server = createServer((socket) => socket.destroy());
  // `server.listening` below shows the error.
  server.on('error', () => {}).unref();
  const draft = markedName('holder.part').slice(0, socketNameMax);
  const folder = fs.openSync(directory, 'r');
  // The owner of the directory must be able to ask a socket that root has left there.
  server.listen({ path: addressOf(folder, draft), exclusive: true, writableAll: true });
  fs.closeSync(folder);
  if (!server.listening) return undefined;
  // A socket file exists before the socket listens. So it gets its final name only now: whoever
  // sees that name can connect.
  fs.renameSync(join(directory, draft), join(directory, name));
  return {
    name,
    [Symbol.dispose]: () => {
      server.close();
      removeSign(join(directory, name));
    },
  };
}

/** False only if no process listens on this socket any more. */
async function isHeard(directory: string, name: string): Promise<boolean> {
  if (!isLocal(directory)) return true;
  const folder = fs.openSync(directory, 'r');
  try {
    const socket = connect(addressOf(folder, name)).on('error', () => {});
    // A socket on this machine answers at once. Its events need `nextTick`, which may be a fake.
    while (socket.connecting && !socket.destroyed) await nextTurn();
    const error: NodeJS.ErrnoException | null = socket.errored;
    socket.destroy();
    return (
      error === null || (error.code !== 'ECONNREFUSED' && fs.existsSync(join(directory, name)))
    );
  } finally {
    fs.closeSync(folder);
  }
}

/** The path of a directory may be too long for the address of a socket. */
function addressOf(folder: number, name: string): string {
  return `/proc/self/fd/${folder}/${name}`;
}

function locked(directory: string, name: string): RaftError {
  return lockedBy(directory, join(directory, name), readMarkedName(name)?.mark ?? '');
}

function lockedBy(directory: string, file: string, mark: string): RaftError {
  const [pid, , , , host = ''] = mark.split('~');
  const isOwn = markOf(process.pid).startsWith(mark);
  const where = isOwn ? ' (this one)' : hostname().startsWith(host) ? '' : ` on ${host}`;
  return new RaftError(
    'RAFT_STORAGE_LOCKED',
    `${directory} is in use by process ${pid}${where}; expected one process at a time. ` +
      `If that process is gone for certain, remove ${file}`,
    { details: { directory, pid: Number(pid), host, file } },
  );
}
