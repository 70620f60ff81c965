/**
 * The folder of sockets in a data directory. Only its owner can enter it, and it is there only
 * while somebody uses the directory.
 *
 *     host          the gateway of the running cluster
 *     @0123…cdef    the sign of life of each client that may hold leases
 *     yield         a command that has the directory gives it up when somebody connects here
 *
 * Windows has no sockets in folders. There they are named pipes, whose names follow from the path.
 */
import { createHash, randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { connect, createServer, type OnReadOpts, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { isPeerOwner } from '../../protocol/frames.js';
import { afterInput } from '../../time/clock.js';

export const hostName = 'host';
export const yieldName = 'yield';

/** The shortest limit for the address of a socket is that of macOS and the BSDs. */
const addressBytesMax = 103;
/** Somebody who leaves may remove the folder between its making and its first socket. */
const triesMax = 20;
/** Connections that may wait for a thread that is busy. */
const backlog = 1_024;
const hasPipes = process.platform === 'win32';

/**
 * The folder for the nodes with these directories: beside them if they are the folders of one
 * `dataDir`, else in that of the first node.
 */
export function socketFolderOf(directories: Readonly<Record<string, string>>): string {
  const [first = ''] = Object.keys(directories).sort();
  const own = directories[first] ?? '';
  const parent = dirname(own);
  const isOne = Object.entries(directories).every(([id, path]) => path === join(parent, id));
  if (!isOne) return join(own, '.sockets');
  // Clusters whose nodes have different names can share a directory.
  return join(parent, first === 'n1' ? '.sockets' : `.sockets-${first}`);
}

/** A name for a peer and its sign. No other one has had it. */
export function newOwner(): string {
  return `@${randomBytes(8).toString('hex')}`;
}

export class SocketFolder {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
  }

  /** The names of the signs of life. Their processes may have died. */
  get signs(): string[] {
    return this.#names.filter(isPeerOwner);
  }

  /**
   * Listens until disposed, in place of whoever had the name. It never takes connections of
   * node:cluster. Rejects with the error of the system.
   */
  async listen(name: string, onConnection: (socket: Socket) => void): Promise<Disposable> {
    for (let tries = 1; ; tries += 1) {
      try {
        this.#make();
        return await this.#listen(name, onConnection);
      } catch (error) {
        if (tries === triesMax || !fs.existsSync(dirname(this.path))) throw error;
      }
    }
  }

  /**
   * Resolves when the system has made the connection, which it also does for a process that is
   * frozen. Rejects with `ECONNREFUSED` if the listener has ended, and `ENOENT` if there is none.
   */
  async connect(name: string, onread?: OnReadOpts): Promise<Socket> {
    const socket = this.#at(name, (path) => connect({ path, ...(onread && { onread }) }));
    socket.on('error', () => {});
    // The event of an error needs `nextTick`, which may be a fake.
    let isConnected = false;
    await new Promise<void>((resolve) => {
      const look = (): unknown => (socket.connecting ? afterInput(look) : resolve());
      socket.once('connect', () => {
        isConnected = true;
        resolve();
      });
      look();
    });
    if (!isConnected) throw socket.errored;
    return socket;
  }

  has(name: string): boolean {
    return hasPipes || fs.existsSync(join(this.path, name));
  }

  /** Puts an empty file in the place of a socket. It refuses connections, and can be copied. */
  markEnded(name: string): void {
    const draft = join(this.path, `${name}.ended`);
    fs.writeFileSync(draft, '', { mode: 0o600 });
    fs.renameSync(draft, join(this.path, name));
  }

  remove(name: string): void {
    attempt(() => fs.unlinkSync(join(this.path, name)));
  }

  /** Removes what a listener of this name has left, also one that was ended while it began. */
  removeWithDrafts(name: string): void {
    for (const found of this.#names) if (found.split('.')[0] === name) this.remove(found);
  }

  removeIfEmpty(): void {
    attempt(() => fs.rmdirSync(this.path));
  }

  get #names(): string[] {
    return attempt(() => fs.readdirSync(this.path)) ?? [];
  }

  #make(): void {
    try {
      fs.mkdirSync(this.path, { mode: 0o700 });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
      // A copy of the directory may have lost the mode.
      if ((fs.statSync(this.path).mode & 0o077) !== 0) fs.chmodSync(this.path, 0o700);
      return;
    }
    if (process.getuid?.() !== 0) return;
    // A command of the administrator must not lock the owner of the data out.
    const { uid, gid } = fs.statSync(dirname(this.path));
    if (uid !== 0) attempt(() => fs.lchownSync(this.path, uid, gid));
  }

  /**
   * A socket gets its name only when it listens, so a refused connection proves that it has ended.
   * And Node.js, which removes the first name of a socket at its end, never hits that of a
   * successor.
   */
  async #listen(name: string, onConnection: (socket: Socket) => void): Promise<Disposable> {
    const draft = hasPipes ? name : `${name}.${randomBytes(3).toString('hex')}`;
    const server = createServer(onConnection);
    const failure = new Promise<Error>((resolve) => server.on('error', resolve));
    this.#at(draft, (path) => server.listen({ path, backlog, exclusive: true }));
    if (!server.listening) throw await failure;
    try {
      if (!hasPipes) this.#publish(draft, name);
    } catch (error) {
      server.close();
      throw error;
    }
    return { [Symbol.dispose]: () => void server.close() };
  }

  #publish(draft: string, name: string): void {
    const path = join(this.path, draft);
    if (process.getuid?.() === 0) {
      const { uid, gid } = fs.statSync(this.path);
      if (uid !== 0) fs.lchownSync(path, uid, gid);
    } else {
      fs.chmodSync(path, 0o600);
    }
    fs.renameSync(path, join(this.path, name));
  }

  /** Calls `use` with an address for a name. The address is valid only during the call. */
  #at<T>(name: string, use: (address: string) => T): T {
    if (hasPipes) {
      const hash = createHash('sha256').update(fs.realpathSync.native(dirname(this.path)));
      return use(`\\\\.\\pipe\\balsa-${hash.digest('hex')}${basename(this.path)}-${name}`);
    }
    const path = join(this.path, name);
    if (Buffer.byteLength(path) <= addressBytesMax) return use(path);
    using shortcut = shortcutTo(this.path, addressBytesMax - 1 - name.length);
    return use(`${shortcut.path}/${name}`);
  }
}

/** Another path of a folder, with at most so many bytes: a link, or on Linux an open file. */
function shortcutTo(folder: string, bytesMax: number): Disposable & { readonly path: string } {
  if (process.platform === 'linux' && fs.existsSync('/proc/self/fd')) {
    const file = fs.openSync(folder, 'r');
    return { path: `/proc/self/fd/${file}`, [Symbol.dispose]: () => fs.closeSync(file) };
  }
  const name = `balsa-${randomBytes(8).toString('hex')}`;
  const fits = Buffer.byteLength(join(tmpdir(), name)) <= bytesMax;
  const path = join(fits ? tmpdir() : '/tmp', name);
  fs.symlinkSync(folder, path);
  return { path, [Symbol.dispose]: () => fs.unlinkSync(path) };
}

function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}

/** Asks a command that has the directory to give it up. False if no command has it. */
export async function askToYield(folder: SocketFolder): Promise<boolean> {
  const socket = await folder.connect(yieldName).catch(() => undefined);
  socket?.destroy();
  return socket !== undefined;
}
