/** The sockets of this machine, at paths of any length. On Windows they are named pipes. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { isMainThread } from 'node:worker_threads';
import { orNothing } from '../errors.js';
import { nodeCrypto, nodeNet, randomHex } from '../runtime/builtins.js';
import { DenoServer } from '../runtime/deno-server.js';
import { leaksListeners } from '../runtime/engine.js';
import { platform } from '../runtime/platform.js';
import { afterInput, systemClock } from '../time/clock.js';
import { giveToOwnerOfFolder, stickyBit } from './node-files.js';
import {
  type Connection,
  codeOf,
  type ListenOptions,
  type Reading,
  systemError,
} from './system.js';

/** The shortest limit for the address of a socket is that of macOS and the BSDs. */
const addressBytesMax = 103;
/** Connections that may wait for a thread that is busy. */
const backlog = 1_024;
const lookAgainMs = 20;
/** A pipe has room for four connections. A further one would wait 30 s for a frozen process. */
const pipeWaitMsMax = 1_000;

/**
 * The socket is bound to a draft name, and gets its own only when it listens. So a refused
 * connection proves that it has ended. And Node.js, which removes the first name of a socket at its
 * end, never hits that of a successor.
 */
export async function listen(
  path: string,
  onConnection: (connection: Connection) => void,
  { isPublic = false, keepsAlive = true, group }: ListenOptions = {},
): Promise<Disposable> {
  const draft = platform.hasSocketFiles ? draftOf(path) : path;
  const server =
    leaksListeners && platform.hasSocketFiles
      ? new DenoServer(onConnection)
      : nodeNet().createServer(onConnection);
  const failure = new Promise<Error>((resolve) => server.on('error', resolve));
  if (!keepsAlive) server.unref();
  at(draft, (address) => server.listen({ path: address, backlog, exclusive: true }));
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
 * No JavaScript runs in a worker that is terminated, or whose process exits. But Node.js closes its
 * sockets, and removes whatever file has their name by then.
 */
export function removeWithThread(path: string): Disposable | undefined {
  if (isMainThread || !platform.hasDescriptorPaths) return undefined;
  const name = basename(path);
  const shortcut = shortcutTo(dirname(path), addressBytesMax - 1 - name.length);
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
  if (server.listening) orNothing(() => fs.unlinkSync(path));
  return { [Symbol.dispose]: unbind };
}

/** `NAME.RANDOM`. */
function draftOf(path: string): string {
  return `${path}.${randomHex(3)}`;
}

export async function connect(path: string, onread?: Reading): Promise<Connection> {
  const hasPipes = !platform.hasSocketFiles;
  const socket = at(path, (address) =>
    nodeNet().connect({ path: address, ...(onread && { onread }) }),
  );
  socket.on('error', () => {});
  // The event of an error needs `nextTick`, which may be a fake.
  let isConnected = false;
  await new Promise<void>((resolve) => {
    let looksLeft = hasPipes ? pipeWaitMsMax / lookAgainMs : Number.POSITIVE_INFINITY;
    const look = (): void => {
      looksLeft -= 1;
      if (socket.connecting && looksLeft > 0) systemClock.setTimer(lookAgainMs, look);
      else resolve();
    };
    socket.once('connect', () => {
      isConnected = true;
      resolve();
    });
    socket.once('close', () => resolve());
    if (socket.connecting) afterInput(() => (socket.connecting ? afterInput(look) : resolve()));
    else resolve();
  });
  if (isConnected) return socket;
  const code = codeOf(socket.errored);
  socket.destroy();
  if (code === undefined) throw systemError('EAGAIN', path);
  // No cleaner can remove a pipe: it goes with its listener.
  const hasEnded = code === 'ENOTSOCK' || (hasPipes && code === 'ENOENT');
  throw hasEnded ? systemError('ECONNREFUSED', path) : socket.errored;
}

/** Calls `use` with an address for a path. The address is valid only during the call. */
function at<T>(path: string, use: (address: string) => T): T {
  const [folder, name] = [dirname(path), basename(path)];
  if (!platform.hasSocketFiles) {
    const hash = nodeCrypto()
      .createHash('sha256')
      .update(fs.realpathSync.native(dirname(folder)));
    return use(`\\\\.\\pipe\\balsa-${hash.digest('hex')}${basename(folder)}-${name}`);
  }
  if (Buffer.byteLength(path) <= addressBytesMax) return use(path);
  using shortcut = shortcutTo(folder, addressBytesMax - 1 - name.length);
  return use(`${shortcut.path}/${name}`);
}

/** Another path of a folder, with at most so many bytes: a link, or on Linux an open file. */
function shortcutTo(folder: string, bytesMax: number): Disposable & { readonly path: string } {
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
