/**
 * The folder of sockets in a data directory. Only its owner can enter it, and it is there only
 * while somebody uses the directory.
 *
 *     host          the gateway of the running cluster
 *     @0123…cdef    the sign of life of each client that may hold leases
 *     busy          a process that opens or closes the directory; the others sleep there
 *     yield         a command that has the directory gives it up when somebody connects here
 *
 * Windows has no sockets in folders. There they are named pipes, whose names follow from the path.
 */
import { dirname, join } from 'node:path';
import { isPeerOwner } from '../../protocol/frames.js';
import { listenLastingly } from '../../system/lasting-listener.js';
import { nodeSystem } from '../../system/node-system.js';
import { type Connection, orUndefined, type Reading, type System } from '../../system/system.js';

export const hostName = 'host';
export const yieldName = 'yield';

/** Somebody who leaves may remove the folder between its making and its first socket. */
const triesMax = 20;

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
export function newOwner(system: System = nodeSystem): string {
  return `@${system.randomHex(8)}`;
}

export class SocketFolder {
  readonly path: string;
  readonly system: System;

  constructor(path: string, system: System = nodeSystem) {
    this.path = path;
    this.system = system;
  }

  /** The names of the signs of life. Their processes may have died. */
  get signs(): string[] {
    return this.#names.filter(isPeerOwner);
  }

  /** As `System.listen`. It makes the folder. If either is removed, it makes them again. */
  async listen(name: string, onConnection: (socket: Connection) => void): Promise<Disposable> {
    const { system } = this;
    const home = (): string | undefined => orUndefined(() => system.files.idOf(dirname(this.path)));
    const first = home();
    return await listenLastingly(system, {
      path: join(this.path, name),
      listen: () => this.#listen(name, onConnection),
      // Another directory at this path has another store.
      isWanted: () => home() === first,
    });
  }

  async #listen(name: string, onConnection: (socket: Connection) => void): Promise<Disposable> {
    const { system } = this;
    for (let tries = 1; ; tries += 1) {
      try {
        system.files.makePrivateFolder(this.path);
        return await system.listen(join(this.path, name), onConnection);
      } catch (error) {
        if (tries === triesMax || !system.files.exists(dirname(this.path))) throw error;
      }
    }
  }

  /** As `System.connect`. */
  connect(name: string, reading?: Reading): Promise<Connection> {
    return this.system.connect(join(this.path, name), reading);
  }

  has(name: string): boolean {
    return !this.system.hasSocketFiles || this.system.files.exists(join(this.path, name));
  }

  /** Puts an empty file in the place of a socket. It refuses connections, and can be copied. */
  markEnded(name: string): void {
    const draft = join(this.path, `${name}.ended`);
    this.system.files.create(draft);
    this.system.files.rename(draft, join(this.path, name));
  }

  remove(name: string): void {
    orUndefined(() => this.system.files.remove(join(this.path, name)));
  }

  /** Removes what a listener of this name has left, also one that was ended while it began. */
  removeWithDrafts(name: string): void {
    for (const found of this.#names) if (found.split('.')[0] === name) this.remove(found);
  }

  removeIfEmpty(): void {
    orUndefined(() => this.system.files.removeFolder(this.path));
  }

  get #names(): string[] {
    return orUndefined(() => this.system.files.list(this.path))?.map(({ name }) => name) ?? [];
  }
}

/** Asks a command that has the directory to give it up. False if no command has it. */
export async function askToYield(folder: SocketFolder): Promise<boolean> {
  const socket = await folder.connect(yieldName).catch(() => undefined);
  socket?.destroy();
  return socket !== undefined;
}
