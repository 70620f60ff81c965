/**
 * The folder of sockets in a data directory. Only its owner can enter it, and it is there only
 * while somebody uses the directory.
 *
 *     host          the gateway of the running cluster
 *     host.crashed  an empty file in its place, after an exit with an error
 *     @0123…cdef    the sign of life of each client that may hold leases
 *     busy          a process that opens or closes the directory; the others sleep there
 *     yield         a command that has the directory gives it up when somebody connects here
 *
 * If each node has a path of its own, the folder has a place in the directory of each founder. A
 * socket is in the first place that works, and moves on if that disk is lost. Readers look in all.
 *
 * Windows has no sockets in folders. There they are named pipes, whose names follow from the path,
 * and an empty file stands for each. `pipe-key.ts` says who may use that of the gateway.
 */
import { dirname, join } from 'node:path';
import { orNothing } from '../../base/errors.js';
import { listenLastingly } from '../../base/system/lasting-listener.js';
import { nodeSystem } from '../../base/system/node-system.js';
import {
  type Connection,
  codeOf,
  type ListenOptions,
  type Reading,
  type System,
} from '../../base/system/system.js';
import { isPeerOwner } from '../../protocol/frames.js';

export type SocketPlaces = readonly [string, ...string[]];

export const hostName = 'host';
const crashedName = `${hostName}.crashed`;
export const yieldName = 'yield';
/** Every user can connect to a named pipe. So a program that asks there also makes this file. */
const askedName = `${yieldName}.asked`;

/** Somebody who leaves may remove the folder between its making and its first socket. */
const triesMax = 20;
/** What a failed connection says, the weakest first. Any other error leaves open who listens. */
const absences: readonly unknown[] = [
  'EIO',
  'ESTALE',
  'EACCES',
  'ENOTDIR',
  'ENOENT',
  'ECONNREFUSED',
];

/**
 * The places of the folder for the founders with these directories: beside them if they are the
 * folders of one `dataDir`, else in each. Release 0.2.0 knows only the first.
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

/** A name for a peer and its sign. No other one has had it. */
export function newOwner(system: System = nodeSystem): string {
  return `@${system.randomHex(8)}`;
}

export class SocketFolder {
  readonly places: SocketPlaces;
  readonly system: System;
  /** The place in which this process has last made a socket. */
  path: string;

  constructor(places: SocketPlaces, system: System = nodeSystem) {
    this.places = places;
    this.system = system;
    [this.path] = places;
  }

  /** The names of the signs of life. Their processes may have died. */
  get signs(): string[] {
    return this.#names.filter(isPeerOwner);
  }

  /** Whether the folder is there, and this user's. */
  get isOwn(): boolean {
    const { files } = this.system;
    return this.places.some((place) => files.exists(place) && !files.isOfOtherUser?.(place));
  }

  /** As `System.listen`. It makes the folder. If either is removed, it makes them again. */
  async listen(
    name: string,
    onConnection: (socket: Connection) => void,
    options?: ListenOptions,
  ): Promise<Disposable> {
    const { system, places } = this;
    const homeOf = (place: string): string | undefined =>
      orNothing(() => system.files.idOf(dirname(place)));
    const homes = places.map(homeOf);
    // Another directory at one of these paths has another store.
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
    return await listenLastingly(system, { path: () => path, listen, isWanted });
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
        // The next host finds the signs by their files.
        if (!system.hasSocketFiles) orNothing(() => system.files.create(path));
        return listener;
      } catch (error) {
        if (tries === triesMax || !system.files.exists(dirname(dirname(path)))) throw error;
      }
    }
  }

  /** As `System.connect`. */
  async connect(name: string, reading?: Reading): Promise<Connection> {
    const weightOf = (error: unknown): number => absences.indexOf(codeOf(error));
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

  /** Puts an empty file in the place of a socket. It refuses connections, and can be copied. */
  markEnded(name: string): void {
    const { files } = this.system;
    const path = this.#pathsOf(name).find(files.exists) ?? join(this.path, name);
    files.create(`${path}.ended`);
    files.rename(`${path}.ended`, path);
  }

  remove(name: string): void {
    for (const path of this.#pathsOf(name)) orNothing(() => this.system.files.remove(path));
  }

  /** Whether a host has left its socket behind, or the file that stands for it. */
  get showsCrash(): boolean {
    return this.#names.some((name) => name === hostName || name === crashedName);
  }

  /** For a host that exits with an error. Any release removes the file as a draft of the socket. */
  markCrash(): void {
    orNothing(() => this.system.files.create(join(this.path, crashedName)));
  }

  /** Removes what a listener of this name has left, also one that was ended while it began. */
  removeWithDrafts(name: string): void {
    for (const found of this.#names) if (found.split('.')[0] === name) this.remove(found);
  }

  removeIfEmpty(): void {
    for (const place of this.places) orNothing(() => this.system.files.removeFolder(place));
  }

  #pathsOf(name: string): string[] {
    return this.places.map((place) => join(place, name));
  }

  get #names(): string[] {
    const { files } = this.system;
    const entries = this.places.flatMap((place) => orNothing(() => files.list(place)) ?? []);
    return [...new Set(entries.map(({ name }) => name))];
  }
}

/** Asks a command that has the directory to give it up. False if no command has it. */
export async function askToYield(folder: SocketFolder): Promise<boolean> {
  const socket = await folder.connect(yieldName).catch(() => undefined);
  if (socket === undefined) return false;
  const { files, hasSocketFiles } = folder.system;
  for (const place of hasSocketFiles ? [] : folder.places) {
    orNothing(() => files.create(join(place, askedName)));
  }
  socket.destroy();
  return true;
}

/** The side of the command. It calls back if the connection is that of `askToYield`. */
export function handleHostRequest(
  folder: SocketFolder,
  socket: Connection,
  onAsked: () => void,
): void {
  const { files, hasSocketFiles } = folder.system;
  if (hasSocketFiles) {
    socket.destroy();
    onAsked();
    return;
  }
  socket.on('error', () => {}).resume();
  socket.unref?.();
  socket.once('close', () => {
    if (folder.places.some((place) => files.exists(join(place, askedName)))) onAsked();
  });
}
