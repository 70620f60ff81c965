/**
 * Finds the host of a shared store (the process that runs the cluster in its data directory) and
 * connects to its gateway, the socket server for other processes. If there is no host, this process
 * can become the host by opening the cluster.
 *
 *     connect to the gateway ── none ──> is a process busy? ── no ──> take the lock, and open
 *               ^                               │ yes: wait for it               │
 *               └───────────────────────────────┴────────────────────────────────┘
 *
 * A process is busy while it opens or closes the directory (`busy-signal.ts`). The lock in the
 * diagram is on the socket directory, and only saves other processes the cost of trying. What
 * prevents two hosts is the locks on the nodes' directories, which even a frozen process keeps.
 *
 * A CLI command (an operator) can host a directory that no application is using. It then listens on
 * the `yield` socket, where an application asks it to hand the directory over.
 */

import { dirname } from 'node:path';
import { isRaftError, RaftError } from '../../base/errors.ts';
import type { Connection } from '../../base/system/system.ts';
import { ExponentialBackoff } from '../../base/time/backoff.ts';
import { type Clock, sleep } from '../../base/time/clock.ts';
import { lockDirectory } from '../../storage/owner/lock.ts';
import { storageFailure } from '../../storage/storage-error.ts';
import { type Hello, storeReplaced, type Welcome } from '../socket/notices.ts';
import { isSecret, readPipeKey, unauthenticatedHost } from '../socket/pipe-key.ts';
import {
  handleYieldRequest,
  requestYield,
  type SocketFolder,
  yieldName,
} from '../socket/socket-folder.ts';
import { signalBusy, sleepWhileBusy } from './busy-signal.ts';
import { HostConnection } from './host-connection.ts';
import type { Hosted, SharedDirectory } from './hosted.ts';

export interface SearchPlan {
  readonly directory: SharedDirectory;
  /** Opens the cluster in this process. If `undefined`, this process never becomes the host. */
  readonly host: (() => Promise<Hosted>) | undefined;
  /** Makes another process open the cluster. Used only if there is no `host`. */
  readonly delegate?: (() => Promise<void>) | undefined;
  /** How long to wait for a response from a process that holds the directory. */
  readonly silenceMsMax: number;
}

export interface SearchOptions {
  readonly hello: Hello;
  /** Aborts the search, which then rejects with the signal's reason. */
  readonly signal: AbortSignal;
  /** How long another process may take to open the directory. */
  readonly timeoutMs: number;
  /**
   * How long to wait before opening an unused directory, so that other processes get the first
   * chance.
   */
  readonly graceMs: number;
}

export interface Found {
  readonly connection: HostConnection;
  readonly welcome: Welcome;
}

/** The backoff between attempts when there is no event to wait for. */
const pauseMs = { min: 2, max: 100 } as const;
/**
 * Extra time after the handshake times out, so that this thread can read its socket if it was
 * blocked.
 */
const readingMs = 20;

export class HostSearch {
  /** The cluster, while it runs in this process. */
  hosted: Hosted | undefined;
  /**
   * Called whenever an application asks for the directory that this process has opened as an
   * operator.
   */
  onYieldRequest: () => void = () => {};
  readonly #plan: SearchPlan;
  readonly #folder: SocketFolder;
  readonly #clock: Clock;
  #lock: Disposable | undefined;
  #yieldListener: Disposable | undefined;
  /**
   * Set while a process without a gateway holds the directory: the error to report, and when that
   * was first seen.
   */
  #locked: { readonly error: RaftError; readonly sinceMs: number } | undefined;

  constructor(plan: SearchPlan) {
    this.#plan = plan;
    this.#folder = plan.directory.folder;
    this.#clock = this.#folder.system.clock;
  }

  /**
   * Connects to the host, opening the cluster first if necessary. Rejects if the host rejects this
   * client, if opening the cluster fails, or with `RAFT_TIMEOUT`.
   */
  async find({ hello, signal, timeoutMs, graceMs }: SearchOptions): Promise<Found> {
    const { silenceMsMax } = this.#plan;
    const [folder, clock] = [this.#folder, this.#clock];
    let sinceMs = clock.nowMs();
    this.#locked = undefined;
    for (const backoff = new ExponentialBackoff(pauseMs); ;) {
      signal.throwIfAborted();
      const found = await this.#join(hello, signal);
      if (typeof found === 'object') return found;
      if (this.hosted === undefined && (await sleepWhileBusy(folder, signal))) {
        backoff.reset();
      } else if (found === 'nobody' && this.hosted === undefined) {
        signal.throwIfAborted();
        const mayOpen = clock.nowMs() - sinceMs >= graceMs;
        if (await this.#startHost(hello, { mayOpen })) {
          sinceMs = clock.nowMs();
          continue;
        }
      }
      this.#checkLocked();
      // If this process is the host, its gateway has failed permanently or its socket is gone, so
      // use the limit for an unresponsive host.
      const limitMs = this.hosted === undefined ? timeoutMs : silenceMsMax;
      if (clock.nowMs() - sinceMs >= limitMs) throw hostTimedOut(folder, limitMs);
      await sleep(clock, backoff.next(), { signal });
    }
  }

  /** Closes the cluster if it runs in this process, and releases the lock. */
  async release(): Promise<void> {
    const { hosted } = this;
    if (hosted === undefined) return;
    this.hosted = undefined;
    try {
      using _busy = await signalBusy(this.#folder);
      await hosted.close();
    } finally {
      this.#unlock();
    }
  }

  #unlock(): void {
    if (this.#yieldListener) this.#folder.removeWithDrafts(yieldName);
    this.#yieldListener?.[Symbol.dispose]();
    this.#yieldListener = undefined;
    this.#lock?.[Symbol.dispose]();
    this.#lock = undefined;
  }

  /**
   * Tries to connect to the gateway and complete the handshake. Resolves to 'nobody' if nothing is
   * listening, and to 'later' after a transient failure.
   */
  async #join(hello: Hello, signal: AbortSignal): Promise<Found | 'nobody' | 'later'> {
    const { silenceMsMax } = this.#plan;
    const folder = this.#folder;
    const connection = await HostConnection.open(folder).catch((error) =>
      this.#classifyConnectError(error),
    );
    if (typeof connection === 'string') return connection;
    const key = readPipeKey(folder);
    const greeting = connection.handshake({ ...hello, secret: key?.ofClient });
    const until = greeting.catch(() => undefined);
    if (!(await sleep(this.#clock, silenceMsMax, { signal, until }))) {
      if (!(await sleep(this.#clock, readingMs, { signal, until }))) {
        connection.close();
        signal.throwIfAborted();
        throw hostTimedOut(folder, silenceMsMax);
      }
    }
    try {
      const welcome = await greeting;
      if (welcome === undefined) return 'later';
      if (folder.system.hasSocketFiles || (key && isSecret(welcome.secret, key.ofHost))) {
        return { connection, welcome };
      }
      throw unauthenticatedHost(folder);
    } catch (error) {
      connection.close();
      // The pipe key has changed, so the gateway had not written it yet when it was read.
      if (readPipeKey(folder)?.ofClient !== key?.ofClient) return 'later';
      if (!isRaftError(error) || error.details['isCommand'] !== true) throw error;
      await requestYield(folder);
      return 'later';
    }
  }

  /** Classifies an error from connecting to the gateway, or throws if it is fatal. */
  async #classifyConnectError(error: NodeJS.ErrnoException): Promise<'nobody' | 'later'> {
    const folder = this.#folder;
    if (error.code === 'ENOENT' || error.code === 'ECONNREFUSED') return 'nobody';
    if (error.code === 'EAGAIN' || error.code === 'ECONNRESET') return 'later';
    if (error.code !== 'EACCES') {
      throw storageFailure(
        error,
        'connecting to the process that hosts the store',
        dirname(folder.path),
      );
    }
    // A killed process may have left a socket that is read-only or belongs to another user.
    if (!(await this.#plan.directory.isInUse())) return 'nobody';
    throw denied(folder, error);
  }

  /**
   * Opens the cluster, here or through `delegate`, and resolves to true if that was done. Throws if
   * no process holds the directory and this one can only join.
   */
  async #startHost(hello: Hello, { mayOpen }: { readonly mayOpen: boolean }): Promise<boolean> {
    const { directory, host, delegate } = this.#plan;
    if (host !== undefined) return mayOpen && (await this.#open(host, hello));
    if (await directory.isInUse()) {
      // The holder's gateway may not be listening yet.
      this.#locked ??= { error: withoutGateway(this.#folder), sinceMs: this.#clock.nowMs() };
      return false;
    }
    if (delegate === undefined) throw noHost(this.#folder);
    this.#locked = undefined;
    if (mayOpen) await delegate();
    return mayOpen;
  }

  /**
   * Opens the cluster in this process. Resolves to false if another process holds the directory.
   */
  async #open(host: () => Promise<Hosted>, { isOperator, clusterId }: Hello): Promise<boolean> {
    const { directory } = this.#plan;
    const folder = this.#folder;
    const checkCluster = (): void => {
      if (clusterId !== undefined && !directory.mayHold(clusterId)) throw storeReplaced();
    };
    try {
      this.#lock = await lockDirectory(folder.path, folder.system);
    } catch (error) {
      if (!isRaftError(error, 'RAFT_STORAGE_LOCKED') || error.details['isUnproven']) {
        checkCluster();
        throw storageFailure(error, 'locking the directory', dirname(folder.path));
      }
      this.#locked = undefined;
      if (!isOperator) await requestYield(folder);
      return false;
    }
    try {
      using _busy = await signalBusy(folder);
      checkCluster();
      // Remove the socket that a killed CLI command may have left.
      folder.removeWithDrafts(yieldName);
      // An operator listens for as long as it holds any lock, so that there is no moment in which
      // an application would be rejected.
      if (isOperator)
        this.#yieldListener = await folder.listen(yieldName, this.#handleProgramConnection);
      this.hosted = await host();
      this.#locked = undefined;
      return true;
    } catch (error) {
      this.#unlock();
      if (!isRaftError(error, 'RAFT_STORAGE_LOCKED') || error.details['isUnproven']) throw error;
      this.#locked ??= { error, sinceMs: this.#clock.nowMs() };
      return false;
    }
  }

  readonly #handleProgramConnection = (socket: Connection): void => {
    handleYieldRequest(this.#folder, socket, () => this.onYieldRequest());
  };

  /**
   * Throws once a process without a gateway has held the directory for `silenceMsMax`. The wait
   * allows for a non-shared process that is starting or closing.
   */
  #checkLocked(): void {
    const locked = this.#locked;
    if (locked === undefined) return;
    if (this.#clock.nowMs() - locked.sinceMs >= this.#plan.silenceMsMax) throw locked.error;
  }
}

function withoutGateway(folder: SocketFolder): RaftError {
  const directory = dirname(folder.path);
  const message =
    `${directory} is in use by a process that does not accept connections. That process is either ` +
    'still opening the store or running an older balsa release. Try again later, or stop it.';
  return new RaftError('RAFT_STORAGE_LOCKED', message, { details: { directory } });
}

function denied(folder: SocketFolder, cause: unknown): RaftError {
  const directory = dirname(folder.path);
  const message =
    `${directory} is in use by another process, and the current user has no permission to connect ` +
    'to its socket. Run as the same user as that process, or as root.';
  const details = { outcome: 'rejected', directory } as const;
  return new RaftError('RAFT_ACCESS_DENIED', message, { cause, details });
}

function noHost(folder: SocketFolder): RaftError {
  const directory = dirname(folder.path);
  const message =
    `No running cluster was found in ${directory}. Check the path, or start the application ` +
    'that uses it.';
  return new RaftError('RAFT_NODE_DOWN', message, { details: { directory } });
}

function hostTimedOut(folder: SocketFolder, timeoutMs: number): RaftError {
  const directory = dirname(folder.path);
  const message =
    `The process that hosts the store in ${directory} did not respond within ${timeoutMs} ms. ` +
    'It is either frozen or still opening the store. Try again later, or restart that process.';
  return new RaftError('RAFT_TIMEOUT', message, { details: { directory, timeoutMs } });
}
