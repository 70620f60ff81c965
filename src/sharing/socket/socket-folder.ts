/**
 * The socket directory (`.sockets`) inside a data directory, where the processes that use a store
 * find each other. Only its owner can access it, and it exists only while the data directory is in
 * use. The _gateway_ is the server through which other processes reach the nodes. A _liveness
 * socket_ shows, by accepting connections, that a client's process is still alive.
 *
 *     host          the gateway of the running cluster, to which clients connect
 *     host.crashed  an empty file that replaces `host` after an exit with an error
 *     @0123…cdef    the liveness socket of each client that may hold leases
 *     busy          a process that is opening or closing the store; others wait on it
 *     yield         a CLI command that holds the store, and gives it up when a process connects
 *
 * If each node has its own path, the socket directory has one location (a "place") in the directory
 * of each initial member. A socket is created in the first place that works, and moves to another
 * if that disk is lost. Lookups try all places.
 *
 * Windows has no socket files. There, each socket is a named pipe whose name is derived from the
 * path, and is represented by an empty file. `pipe-key.ts` controls access to the gateway's pipe.
 */
import { dirname, join } from 'node:path';
import { tryOrUndefined } from '../../base/errors.ts';
import { nodeSystem } from '../../base/system/node-system.ts';
import { listenPersistently } from '../../base/system/persistent-listener.ts';
import {
  type Connection,
  codeOf,
  type ListenOptions,
  type OnReadOptions,
  type System,
} from '../../base/system/system.ts';
import { isPeerOwner } from '../../protocol/frames.ts';

export type SocketPlaces = readonly [string, ...string[]];

export const hostName = 'host';
const crashedName = `${hostName}.crashed`;
export const yieldName = 'yield';
/**
 * Any user can connect to a named pipe, so an application that requests a yield also creates this
 * file, as proof that it has access to the directory.
 */
const askedName = `${yieldName}.asked`;

/**
 * The number of attempts to listen. An exiting process may remove the empty directory between its
 * creation and the creation of the socket.
 */
const triesMax = 20;
/**
 * The connection errors that suggest that nothing is listening in a place, from least to most
 * conclusive. Any other error is inconclusive.
 */
const noListenerCodes: readonly unknown[] = [
  'EIO',
  'ESTALE',
  'EACCES',
  'ENOTDIR',
  'ENOENT',
  'ECONNREFUSED',
];

/**
 * Returns the places of the socket directory, given the initial members' directories by node id. If
 * these are all subdirectories of one `dataDir`, there is one place next to them. Otherwise there
 * is one inside each.
 */
export function socketPlacesOf(directories: Readonly<Record<string, string>>): SocketPlaces {
  const [first = '', ...others] = Object.keys(directories).sort();
  const parent = dirname(directories[first] ?? '');
  const isOne = Object.entries(directories).every(([id, path]) => path === join(parent, id));
  const inside = (id: string): string => join(directories[id] ?? '', '.sockets');
  if (!isOne) return [inside(first), ...others.map(inside)];
  // Clusters whose nodes have different names can share a directory.
  return [join(parent, first === 'n1' ? '.sockets' : `.sockets-${first}`)];
}

/** Returns a unique random name for a client and its liveness socket. */
export function newOwner(system: System = nodeSystem): string {
  return `@${system.randomHex(8)}`;
}

export class SocketFolder {
  readonly places: SocketPlaces;
  readonly system: System;
  /** The place in which this process most recently created a socket. */
  path: string;

  constructor(places: SocketPlaces, system: System = nodeSystem) {
    this.places = places;
    this.system = system;
    [this.path] = places;
  }

  /** The names of the liveness sockets. Their processes may have died. */
  get livenessSockets(): string[] {
    return this.#names.filter(isPeerOwner);
  }

  /** Whether the directory exists and belongs to the current user. */
  get isOwn(): boolean {
    const { files } = this.system;
    return this.places.some((place) => files.exists(place) && !files.isOfOtherUser?.(place));
  }

  /**
   * Like `System.listen`, but creates the directory first. Recreates the socket and the directory
   * if either is removed.
   */
  async listen(
    name: string,
    onConnection: (socket: Connection) => void,
    options?: ListenOptions,
  ): Promise<Disposable> {
    const { system, places } = this;
    const homeOf = (place: string): string | undefined =>
      tryOrUndefined(() => system.files.idOf(dirname(place)));
    const homes = places.map(homeOf);
    // If a parent directory has been replaced, it belongs to a different store, so skip that place.
    const own = (): string[] =>
      places.filter((place, at) => {
        const home = homeOf(place);
        return home !== undefined && home === (homes[at] ?? home);
      });
    let path = '';
    const listen = async (): Promise<Disposable> => {
      let failure: unknown;
      for (const place of path === '' ? places : own()) {
        try {
          const listener = await this.#listen(join(place, name), onConnection, options);
          [this.path, path] = [place, join(place, name)];
          return listener;
        } catch (error) {
          failure ??= error;
        }
      }
      throw failure;
    };
    const isWanted = (): boolean => own().length > 0;
    return await listenPersistently(system, { path: () => path, listen, isWanted });
  }

  async #listen(
    path: string,
    onConnection: (socket: Connection) => void,
    options?: ListenOptions,
  ): Promise<Disposable> {
    const { system } = this;
    for (let tries = 1; ; tries += 1) {
      try {
        system.files.makePrivateFolder(dirname(path));
        const listener = await system.listen(path, onConnection, options);
        // The next host finds the liveness sockets by listing files, so a named pipe needs one too.
        if (!system.hasSocketFiles) tryOrUndefined(() => system.files.create(path));
        return listener;
      } catch (error) {
        if (tries === triesMax || !system.files.exists(dirname(dirname(path)))) throw error;
      }
    }
  }

  /** Like `System.connect`, but tries each place. If all fail, throws the most conclusive error. */
  async connect(name: string, reading?: OnReadOptions): Promise<Connection> {
    const weightOf = (error: unknown): number => noListenerCodes.indexOf(codeOf(error));
    let failure: unknown;
    for (const place of this.places) {
      try {
        return await this.system.connect(join(place, name), reading);
      } catch (error) {
        if (weightOf(error) < 0) throw error;
        if (weightOf(error) > weightOf(failure)) failure = error;
      }
    }
    throw failure;
  }

  has(name: string): boolean {
    return !this.system.hasSocketFiles || this.#pathsOf(name).some(this.system.files.exists);
  }

  /**
   * Replaces a socket with an empty file, which refuses connections like a dead socket but can be
   * copied.
   */
  markEnded(name: string): void {
    const { files } = this.system;
    const path = this.#pathsOf(name).find(files.exists) ?? join(this.path, name);
    files.create(`${path}.ended`);
    files.rename(`${path}.ended`, path);
  }

  remove(name: string): void {
    for (const path of this.#pathsOf(name)) tryOrUndefined(() => this.system.files.remove(path));
  }

  /** Whether a previous host has left its socket or the `host.crashed` file behind. */
  get showsCrash(): boolean {
    return this.#names.some((name) => name === hostName || name === crashedName);
  }

  /**
   * Records that the host is exiting with an error. Every release cleans up this file, because its
   * name looks like a draft of the `host` socket.
   */
  markCrash(): void {
    tryOrUndefined(() => this.system.files.create(join(this.path, crashedName)));
  }

  /**
   * Removes a socket and all files named `name.*`. These include drafts: sockets left under their
   * temporary name by a process that was killed while it started listening.
   */
  removeWithDrafts(name: string): void {
    for (const found of this.#names) if (found.split('.')[0] === name) this.remove(found);
  }

  removeIfEmpty(): void {
    for (const place of this.places) tryOrUndefined(() => this.system.files.removeFolder(place));
  }

  #pathsOf(name: string): string[] {
    return this.places.map((place) => join(place, name));
  }

  get #names(): string[] {
    const { files } = this.system;
    const entries = this.places.flatMap((place) => tryOrUndefined(() => files.list(place)) ?? []);
    return [...new Set(entries.map(({ name }) => name))];
  }
}

/**
 * Asks the CLI command that holds the data directory to give it up. Resolves to false if no command
 * holds it.
 */
export async function requestYield(folder: SocketFolder): Promise<boolean> {
  const socket = await folder.connect(yieldName).catch(() => undefined);
  if (socket === undefined) return false;
  const { files, hasSocketFiles } = folder.system;
  for (const place of hasSocketFiles ? [] : folder.places) {
    tryOrUndefined(() => files.create(join(place, askedName)));
  }
  socket.destroy();
  return true;
}

/**
 * Handles a connection to the `yield` socket in the CLI command. Calls `onYieldRequest` if the
 * connection came from `requestYield`.
 */
export function handleYieldRequest(
  folder: SocketFolder,
  socket: Connection,
  onYieldRequest: () => void,
): void {
  const { files, hasSocketFiles } = folder.system;
  if (hasSocketFiles) {
    socket.destroy();
    onYieldRequest();
    return;
  }
  socket.on('error', () => {}).resume();
  socket.unref?.();
  socket.once('close', () => {
    if (folder.places.some((place) => files.exists(join(place, askedName)))) onYieldRequest();
  });
}
