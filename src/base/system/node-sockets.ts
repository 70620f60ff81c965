/**
 * Implements the socket functions of the `System` interface (`system.ts`) with Unix domain sockets,
 * or named pipes on Windows.
 *
 * balsa uses these sockets to connect the processes that share a store, and to test whether the
 * owner of a data directory is alive. Paths may have any length: a path that exceeds the limit for
 * socket addresses is reached through a temporary short alias of its directory.
 */
import type { EventEmitter } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { isMainThread } from 'node:worker_threads';
import { tryOrUndefined } from '../errors.ts';
import { nodeCrypto, nodeNet, randomHex } from '../runtime/builtins.ts';
import { DenoServer } from '../runtime/deno-server.ts';
import { leaksListeners } from '../runtime/engine.ts';
import { platform } from '../runtime/platform.ts';
import { afterInput, systemClock } from '../time/clock.ts';
import { giveToOwnerOfFolder } from './make-directory.ts';
import { stickyBit } from './node-files.ts';
import {
  type Connection,
  codeOf,
  type ListenOptions,
  type OnReadOptions,
  systemError,
} from './system.ts';

/** The maximum length of a socket address on macOS and the BSDs, which have the lowest limit. */
const addressBytesMax = 103;
/** The number of connections that can queue up while the listening thread is busy. */
const backlog = 1_024;
const pollIntervalMs = 20;
/**
 * How long to wait for a connection to a named pipe. A pipe queues four connections, and a fifth
 * would wait 30 s if the listening process is frozen.
 */
const pipeWaitMsMax = 1_000;

/**
 * Listens on `path` until the result is disposed.
 *
 * The socket is bound to a temporary name and renamed to `path` only once it is listening. This has
 * two benefits. A refused connection proves that the listener has gone, rather than that it has not
 * started yet. And when Node.js unlinks the socket's original name on close, it cannot delete a
 * successor's socket.
 */
export async function listen(
  path: string,
  onConnection: (connection: Connection) => void,
  { isPublic = false, keepsAlive = true, group }: ListenOptions = {},
): Promise<Disposable> {
  const draft = platform.hasSocketFiles ? temporaryPathOf(path) : path;
  const server =
    leaksListeners && platform.hasSocketFiles
      ? new DenoServer(onConnection)
      : nodeNet().createServer(onConnection);
  const failure = new Promise<Error>((resolve) => (server as EventEmitter).on('error', resolve));
  if (!keepsAlive) server.unref();
  withAddress(draft, (address) => server.listen({ path: address, backlog, exclusive: true }));
  if (!server.listening) throw await failure;
  try {
    if (platform.hasSocketFiles) {
      fs.chmodSync(draft, stickyBit | (isPublic ? 0o666 : 0o600));
      if (!isPublic) giveToOwnerOfFolder(draft);
      fs.renameSync(draft, path);
    }
  } catch (error) {
    server.close();
    throw error;
  }
  const kept = group?.add(server);
  const close = (): void => {
    kept?.[Symbol.dispose]();
    server.close();
  };
  return { [Symbol.dispose]: close };
}

/**
 * Arranges for the file at `path` to be deleted when this worker thread exits or the result is
 * disposed. Call this before creating the file.
 *
 * No JavaScript runs in a worker that is terminated or whose process exits. However, Node.js still
 * closes the worker's sockets, and unlinks whatever file has their name at that time. This function
 * therefore binds a socket to the path and immediately unlinks it, which frees the name for the
 * real file.
 */
export function removeWithThread(path: string): Disposable | undefined {
  if (isMainThread || !platform.hasDescriptorPaths) return undefined;
  const name = basename(path);
  const shortcut = shortAliasOf(dirname(path), addressBytesMax - 1 - name.length);
  const address = `${shortcut.path}/${name}`;
  const server = nodeNet()
    .createServer()
    .on('error', () => {});
  const unbind = (): void => {
    server.close();
    shortcut[Symbol.dispose]();
  };
  const fits = Buffer.byteLength(address) <= addressBytesMax;
  if (fits) server.unref().listen({ path: address, exclusive: true });
  if (server.listening) tryOrUndefined(() => fs.unlinkSync(path));
  return { [Symbol.dispose]: unbind };
}

/** Returns a temporary name for a socket, of the form `NAME.RANDOM`. */
function temporaryPathOf(path: string): string {
  return `${path}.${randomHex(3)}`;
}

export async function connect(path: string, onread?: OnReadOptions): Promise<Connection> {
  const hasPipes = !platform.hasSocketFiles;
  const socket = withAddress(path, (address) =>
    nodeNet().connect({ path: address, ...(onread && { onread }) }),
  );
  socket.on('error', () => {});
  // Poll the socket's state instead of waiting for the `error` event, which depends on `nextTick`
  // and so may never fire under fake timers.
  let isConnected = false;
  await new Promise<void>((resolve) => {
    let pollsLeft = hasPipes ? pipeWaitMsMax / pollIntervalMs : Number.POSITIVE_INFINITY;
    const poll = (): void => {
      pollsLeft -= 1;
      if (socket.connecting && pollsLeft > 0) systemClock.setTimer(pollIntervalMs, poll);
      else resolve();
    };
    socket.once('connect', () => {
      isConnected = true;
      resolve();
    });
    socket.once('close', () => resolve());
    if (socket.connecting) afterInput(() => (socket.connecting ? afterInput(poll) : resolve()));
    else resolve();
  });
  if (isConnected) return socket;
  const code = codeOf(socket.errored);
  socket.destroy();
  if (code === undefined) throw systemError('EAGAIN', path);
  // A file cleaner cannot delete a named pipe, so a missing pipe means that its listener has gone.
  const hasEnded = code === 'ENOTSOCK' || (hasPipes && code === 'ENOENT');
  throw hasEnded ? systemError('ECONNREFUSED', path) : socket.errored;
}

/**
 * Calls `use` with a socket address for `path`: the path itself, a short alias, or a pipe name. The
 * address is valid only during the call.
 */
function withAddress<T>(path: string, use: (address: string) => T): T {
  const [folder, name] = [dirname(path), basename(path)];
  if (!platform.hasSocketFiles) {
    const hash = nodeCrypto()
      .createHash('sha256')
      .update(fs.realpathSync.native(dirname(folder)));
    return use(`\\\\.\\pipe\\balsa-${hash.digest('hex')}${basename(folder)}-${name}`);
  }
  if (Buffer.byteLength(path) <= addressBytesMax) return use(path);
  using shortcut = shortAliasOf(folder, addressBytesMax - 1 - name.length);
  return use(`${shortcut.path}/${name}`);
}

/**
 * Creates a temporary alias of at most `bytesMax` bytes for a directory: a `/proc/self/fd` path on
 * Linux, and otherwise a symlink.
 */
function shortAliasOf(folder: string, bytesMax: number): Disposable & { readonly path: string } {
  if (platform.hasDescriptorPaths && fs.existsSync('/proc/self/fd')) {
    const file = fs.openSync(folder, 'r');
    return { path: `/proc/self/fd/${file}`, [Symbol.dispose]: () => fs.closeSync(file) };
  }
  const name = `balsa-${randomHex(8)}`;
  const fits = Buffer.byteLength(join(tmpdir(), name)) <= bytesMax;
  const path = join(fits ? tmpdir() : '/tmp', name);
  fs.symlinkSync(fs.realpathSync.native(folder), path);
  return { path, [Symbol.dispose]: () => fs.unlinkSync(path) };
}
