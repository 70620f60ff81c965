/**
 * Finds the process that runs the cluster of a directory, or becomes that process.
 *
 *     connect to the gateway ── nobody listens ──> lock the folder ── got it ──> open the cluster
 *               ^                                        │ another was first            │
 *               └────────────────────────────────────────┴──────────────────────────────┘
 *
 * The lock of the folder only saves the others the cost of trying. That there are never two hosts
 * follows from the locks of the nodes' directories, which a frozen process keeps.
 */

import { dirname } from 'node:path';
import type { ClientPort } from '../../client/port.js';
import type { Directories } from '../../cluster/directories/layout.js';
import { isRaftError, RaftError } from '../../errors.js';
import { isLocked, lockDirectory } from '../../storage/directory/directory-lock.js';
import { readIdentity } from '../../storage/directory/identity.js';
import { readOnlyFileSystem } from '../../storage/file-system/file-system.js';
import { storageFailure } from '../../storage/storage-error.js';
import { ExponentialBackoff } from '../../time/backoff.js';
import { limitClock, sleep } from '../../time/clock.js';
import { type Hello, storeReplaced, type Welcome } from '../socket/notices.js';
import { askToYield, type SocketFolder } from '../socket/socket-folder.js';
import { HostConnection } from './host-connection.js';

/** A cluster that runs in this process. */
export interface Hosted {
  port(): Promise<ClientPort>;
  close(): Promise<void>;
}

export interface SearchPlan {
  /** Reads the directory of each node anew, because a host may have changed the members. */
  readonly directories: () => Directories;
  readonly folder: SocketFolder;
  /** Opens the cluster here. Absent: it only joins. */
  readonly host: (() => Promise<Hosted>) | undefined;
  /** How long a process that has the directory may stay silent. */
  readonly silenceMsMax: number;
}

export interface SearchOptions {
  readonly hello: Hello;
  /** Ends the search with its reason. */
  readonly signal: AbortSignal;
  /** How long another process may take to open the directory. */
  readonly timeoutMs: number;
  /** How long it leaves a free directory to others. */
  readonly graceMs: number;
}

export interface Found {
  readonly connection: HostConnection;
  readonly welcome: Welcome;
}

/** The time between two attempts grows from the first to the second. */
const pauseMs = { min: 2, max: 20 } as const;

export class HostSearch {
  /** The cluster, while it runs in this process. */
  hosted: Hosted | undefined;
  readonly #plan: SearchPlan;
  #lock: Disposable | undefined;
  /** Why the directory could not be had, and since when a process without a gateway has it. */
  #locked: { readonly error: RaftError; readonly sinceMs: number } | undefined;

  constructor(plan: SearchPlan) {
    this.#plan = plan;
  }

  /** Rejects with a refusal of the host, as opening the cluster does, and with `RAFT_TIMEOUT`. */
  async find({ hello, signal, timeoutMs, graceMs }: SearchOptions): Promise<Found> {
    const { folder, host, silenceMsMax } = this.#plan;
    const beganMs = limitClock.nowMs();
    this.#locked = undefined;
    for (const backoff = new ExponentialBackoff(pauseMs); ; ) {
      signal.throwIfAborted();
      const found = await this.#join(hello, signal);
      if (typeof found === 'object') return found;
      signal.throwIfAborted();
      const isFree = found === 'nobody' && this.hosted === undefined;
      if (isFree && host === undefined) await this.#checkComing();
      const mayOpen = isFree && limitClock.nowMs() - beganMs >= graceMs;
      if (host && mayOpen && (await this.#open(host, hello))) continue;
      this.#checkLocked(silenceMsMax);
      if (limitClock.nowMs() - beganMs >= timeoutMs) throw silent(folder, timeoutMs);
      await sleep(limitClock, backoff.next(), { signal });
    }
  }

  /** Closes the cluster, if it runs here. */
  async release(): Promise<void> {
    const { hosted } = this;
    this.hosted = undefined;
    try {
      await hosted?.close();
    } finally {
      this.#lock?.[Symbol.dispose]();
      this.#lock = undefined;
    }
  }

  async #join(hello: Hello, signal: AbortSignal): Promise<Found | 'nobody' | 'later'> {
    const { folder, silenceMsMax } = this.#plan;
    const connection = await HostConnection.open(folder).catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT' || error.code === 'ECONNREFUSED') return 'nobody' as const;
      if (error.code === 'EAGAIN' || error.code === 'ECONNRESET') return 'later' as const;
      throw storageFailure(error, 'connecting to its host', dirname(folder.path));
    });
    if (typeof connection === 'string') return connection;
    const greeting = connection.greet(hello);
    const until = greeting.catch(() => undefined);
    if (!(await sleep(limitClock, silenceMsMax, { signal, until }))) {
      // This thread may have been busy itself.
      if (!(await sleep(limitClock, pauseMs.max, { signal, until }))) {
        connection.close();
        signal.throwIfAborted();
        throw silent(folder, silenceMsMax);
      }
    }
    try {
      const welcome = await greeting;
      return welcome === undefined ? 'later' : { connection, welcome };
    } catch (error) {
      if (!isRaftError(error) || error.details['isCommand'] !== true) throw error;
      await askToYield(folder);
      return 'later';
    }
  }

  /** Throws unless a process has the directory. Its gateway may not listen yet. */
  async #checkComing(): Promise<void> {
    const { directories, folder } = this.#plan;
    for (const directory of Object.values(directories())) {
      if (!(await isLocked(directory))) continue;
      this.#locked ??= { error: withoutGateway(folder), sinceMs: limitClock.nowMs() };
      return;
    }
    throw nobodyRuns(folder);
  }

  /** False if another process has the directory. */
  async #open(host: () => Promise<Hosted>, { isOperator, clusterId }: Hello): Promise<boolean> {
    const { directories, folder } = this.#plan;
    if (clusterId !== undefined && !Object.values(directories()).some(mayBeOf(clusterId))) {
      throw storeReplaced();
    }
    try {
      this.#lock = await lockDirectory(folder.path);
    } catch (error) {
      if (!isRaftError(error, 'RAFT_STORAGE_LOCKED')) {
        throw storageFailure(error, 'taking it', dirname(folder.path));
      }
      this.#locked = undefined;
      if (!isOperator) await askToYield(folder);
      return false;
    }
    try {
      this.hosted = await host();
      this.#locked = undefined;
      return true;
    } catch (error) {
      await this.release();
      if (!isRaftError(error, 'RAFT_STORAGE_LOCKED')) throw error;
      this.#locked ??= { error, sinceMs: limitClock.nowMs() };
      return false;
    }
  }

  /**
   * A process that is not shared may be starting or closing. One of an earlier release never
   * answers.
   */
  #checkLocked(silenceMsMax: number): void {
    const locked = this.#locked;
    if (locked && limitClock.nowMs() - locked.sinceMs >= silenceMsMax) throw locked.error;
  }
}

/** Whoever opens a damaged directory reports what is wrong with it. */
function mayBeOf(clusterId: string): (directory: string) => boolean {
  return (directory) => {
    try {
      return readIdentity(readOnlyFileSystem, directory)?.clusterId === clusterId;
    } catch {
      return true;
    }
  };
}

function withoutGateway(folder: SocketFolder): RaftError {
  const directory = dirname(folder.path);
  const message =
    `${directory} is in use by a process that has no socket there; ` +
    'it runs an earlier release of balsa, or it is still opening the store';
  return new RaftError('RAFT_STORAGE_LOCKED', message, { details: { directory } });
}

function nobodyRuns(folder: SocketFolder): RaftError {
  const directory = dirname(folder.path);
  return new RaftError('RAFT_NODE_DOWN', `no cluster answers in ${directory}`, {
    details: { directory },
  });
}

function silent(folder: SocketFolder, timeoutMs: number): RaftError {
  const directory = dirname(folder.path);
  const message =
    `the process that has ${directory} did not answer within ${timeoutMs} ms; ` +
    'it is frozen, or it is still opening the store';
  return new RaftError('RAFT_TIMEOUT', message, { details: { directory, timeoutMs } });
}
