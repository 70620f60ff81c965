/**
 * Finds the process that runs the cluster of a directory, or becomes that process.
 *
 *     connect to the gateway ── nobody ──> is a process busy? ── no ──> lock the folder, and open
 *               ^                                 │ sleep until it is not          │
 *               └─────────────────────────────────┴────────────────────────────────┘
 *
 * The lock of the folder only saves the others the cost of trying. That there are never two hosts
 * follows from the locks of the nodes' directories, which a frozen process keeps.
 */

import { dirname } from 'node:path';
import { isRaftError, RaftError } from '../../base/errors.js';
import type { Connection } from '../../base/system/system.js';
import { ExponentialBackoff } from '../../base/time/backoff.js';
import { type Clock, sleep } from '../../base/time/clock.js';
import { lockDirectory } from '../../storage/owner/lock.js';
import { storageFailure } from '../../storage/storage-error.js';
import { type Hello, storeReplaced, type Welcome } from '../socket/notices.js';
import { isSecret, type PipeKey, readPipeKey, strangeHost } from '../socket/pipe-key.js';
import {
  askToYield,
  handleHostRequest,
  type SocketFolder,
  yieldName,
} from '../socket/socket-folder.js';
import { showBusy, sleepWhileBusy } from './busy-signal.js';
import { HostConnection } from './host-connection.js';
import type { Hosted, SharedDirectory } from './hosted.js';

export interface SearchPlan {
  readonly directory: SharedDirectory;
  /** Opens the cluster here. Absent: it only joins. */
  readonly host: (() => Promise<Hosted>) | undefined;
  /** Without `host`: has another process open the cluster. */
  readonly delegate?: (() => Promise<void>) | undefined;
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

/** Between two attempts, when there is no event to wait for: another release has the directory. */
const pauseMs = { min: 2, max: 100 } as const;
/** Time for a thread that was busy to read its sockets. */
const readingMs = 20;

export class HostSearch {
  /** The cluster, while it runs in this process. */
  hosted: Hosted | undefined;
  /** Called whenever a program wants the directory that an operator has opened here. */
  onAsked: () => void = () => {};
  readonly #plan: SearchPlan;
  readonly #folder: SocketFolder;
  readonly #clock: Clock;
  #lock: Disposable | undefined;
  #yieldListener: Disposable | undefined;
  /** Why the directory could not be had, and since when a process without a gateway has it. */
  #locked: { readonly error: RaftError; readonly sinceMs: number } | undefined;

  constructor(plan: SearchPlan) {
    this.#plan = plan;
    this.#folder = plan.directory.folder;
    this.#clock = this.#folder.system.clock;
  }

  /** Rejects with a refusal of the host, as opening the cluster does, and with `RAFT_TIMEOUT`. */
  async find({ hello, signal, timeoutMs, graceMs }: SearchOptions): Promise<Found> {
    const { silenceMsMax } = this.#plan;
    const [folder, clock] = [this.#folder, this.#clock];
    let sinceMs = clock.nowMs();
    this.#locked = undefined;
    for (const backoff = new ExponentialBackoff(pauseMs); ; ) {
      signal.throwIfAborted();
      const found = await this.#join(hello, signal);
      if (typeof found === 'object') return found;
      if (this.hosted === undefined && (await sleepWhileBusy(folder, signal))) {
        backoff.reset();
      } else if (found === 'nobody' && this.hosted === undefined) {
        signal.throwIfAborted();
        const mayOpen = clock.nowMs() - sinceMs >= graceMs;
        if (await this.#take(hello, { mayOpen })) {
          sinceMs = clock.nowMs();
          continue;
        }
      }
      this.#checkLocked();
      // The gateway of this process has ended for good, or its socket is gone.
      const limitMs = this.hosted === undefined ? timeoutMs : silenceMsMax;
      if (clock.nowMs() - sinceMs >= limitMs) throw silent(folder, limitMs);
      await sleep(clock, backoff.next(), { signal });
    }
  }

  /** Closes the cluster, if it runs here. */
  async release(): Promise<void> {
    const { hosted } = this;
    if (hosted === undefined) return;
    this.hosted = undefined;
    try {
      using _busy = await showBusy(this.#folder);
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

  async #join(hello: Hello, signal: AbortSignal): Promise<Found | 'nobody' | 'later'> {
    const { silenceMsMax } = this.#plan;
    const folder = this.#folder;
    const connection = await HostConnection.open(folder).catch((error) => this.#whyNot(error));
    if (typeof connection === 'string') return connection;
    const key = readPipeKey(folder);
    const greeting = connection.greet({ ...hello, secret: key?.ofClient });
    const until = greeting.catch(() => undefined);
    if (!(await sleep(this.#clock, silenceMsMax, { signal, until }))) {
      if (!(await sleep(this.#clock, readingMs, { signal, until }))) {
        connection.close();
        signal.throwIfAborted();
        throw silent(folder, silenceMsMax);
      }
    }
    try {
      const welcome = await greeting;
      if (welcome === undefined) return 'later';
      if (folder.system.hasSocketFiles || (await this.#isHost(welcome, key))) {
        return { connection, welcome };
      }
      throw strangeHost(folder);
    } catch (error) {
      connection.close();
      // The gateway had not written its key yet.
      if (readPipeKey(folder)?.ofClient !== key?.ofClient) return 'later';
      if (!isRaftError(error) || error.details['isCommand'] !== true) throw error;
      await askToYield(folder);
      return 'later';
    }
  }

  /** What a failed connection to the gateway means. */
  async #whyNot(error: NodeJS.ErrnoException): Promise<'nobody' | 'later'> {
    const folder = this.#folder;
    if (error.code === 'ENOENT' || error.code === 'ECONNREFUSED') return 'nobody';
    if (error.code === 'EAGAIN' || error.code === 'ECONNRESET') return 'later';
    if (error.code !== 'EACCES') {
      throw storageFailure(error, 'connecting to its host', dirname(folder.path));
    }
    // A process that was killed may have left a socket that is read-only, or another user's.
    if (!(await this.#plan.directory.isInUse())) return 'nobody';
    throw denied(folder, error);
  }

  /** Whether the process behind a named pipe has the directory. Release 0.2.0 has no key. */
  async #isHost({ secret }: Welcome, key: PipeKey | undefined): Promise<boolean> {
    return key ? isSecret(secret, key.ofHost) : await this.#plan.directory.isInUse();
  }

  /** True if the cluster runs now. Throws if nobody has the directory, and this peer only joins. */
  async #take(hello: Hello, { mayOpen }: { readonly mayOpen: boolean }): Promise<boolean> {
    const { directory, host, delegate } = this.#plan;
    if (host !== undefined) return mayOpen && (await this.#open(host, hello));
    if (await directory.isInUse()) {
      // Its gateway may not listen yet.
      this.#locked ??= { error: withoutGateway(this.#folder), sinceMs: this.#clock.nowMs() };
      return false;
    }
    if (delegate === undefined) throw nobodyRuns(this.#folder);
    this.#locked = undefined;
    if (mayOpen) await delegate();
    return mayOpen;
  }

  /** False if another process has the directory. */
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
        throw storageFailure(error, 'taking it', dirname(folder.path));
      }
      this.#locked = undefined;
      if (!isOperator) await askToYield(folder);
      return false;
    }
    try {
      using _busy = await showBusy(folder);
      checkCluster();
      // That of a command that was killed.
      folder.removeWithDrafts(yieldName);
      // It listens for as long as it has a lock, so that no program is refused in between.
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
    handleHostRequest(this.#folder, socket, () => this.onAsked());
  };

  /**
   * A process that is not shared may be starting or closing. One of an earlier release never
   * answers.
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
    `${directory} is in use by a process that has no socket there; ` +
    'it runs an earlier release of balsa, or it is still opening the store';
  return new RaftError('RAFT_STORAGE_LOCKED', message, { details: { directory } });
}

function denied(folder: SocketFolder, cause: unknown): RaftError {
  const directory = dirname(folder.path);
  const message =
    `${directory} is in use by a process whose socket this user may not write to; ` +
    'expected the user of that process, or root';
  const details = { outcome: 'rejected', directory } as const;
  return new RaftError('RAFT_ACCESS_DENIED', message, { cause, details });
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
