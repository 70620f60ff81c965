/**
 * Opens the store in a data directory for a CLI command. The result is an `Operator`: a client that
 * can also inspect and change the cluster.
 *
 * If a process is already running the cluster, shared or not, the command connects to that
 * process's socket server, the gateway. Otherwise the command becomes the host, which means that it
 * runs the nodes itself, and gives the directory up as soon as an application wants it. The
 * cluster's options are reconstructed from the directory.
 */

import type { CodecName } from '../../api/codec.ts';
import { isRaftError, RaftError } from '../../base/errors.ts';
import { optionError } from '../../base/options/options.ts';
import type { EventSource } from '../../base/runtime/events.ts';
import type { WaitOptions } from '../../base/time/waiting.ts';
import type { EmbeddedClient } from '../../client/embedded-client.ts';
import type { ClientSetup } from '../../client/setup.ts';
import { scriptPath } from '../../replica/node/node-script.ts';
import type { Hosted } from '../../sharing/peer/hosted.ts';
import { Peer } from '../../sharing/peer/peer.ts';
import type { PeerOptions, PeerView } from '../../sharing/peer/peer-options.ts';
import type { HostRun } from '../../sharing/socket/presence.ts';
import type { SharedEvent } from '../../status/shared-event.ts';
import { actAsOwner } from '../../storage/directory/directory-owner.ts';
import { dataFormat, sharedFormat } from '../../storage/format.ts';
import { Cluster } from '../cluster.ts';
import type { Directories } from '../directories/layout.ts';
import { type StoredCluster, storedClusterIn } from '../directories/stored-cluster.ts';
import { resolveStored } from '../directories/stored-nodes.ts';
import type { ResolvedOptions } from '../options.ts';
import type { ClusterOptions } from '../public-options.ts';
import { thisProcess } from '../this-process.ts';
import { hostedOf, sharedDirectoryOf } from './hosting.ts';
import { SharedClient } from './shared-client.ts';

export interface OperatorOptions {
  /** The timeout of each call. Default 5,000. */
  readonly timeoutMs?: number | undefined;
  /** Whether values are read and written as their raw stored bytes. Default false. */
  readonly isRaw?: boolean;
  /** Whether to open the directory if no process is running the cluster. Default true. */
  readonly mayHost?: boolean;
  /** Makes another process open the directory, instead of this one. */
  readonly delegate?: () => Promise<void>;
  /** Whether to open, and thereby upgrade, a directory from an earlier release. Default false. */
  readonly mayUpgrade?: boolean;
  /** The seed of the cluster, if this process opens it. */
  readonly seed?: number | undefined;
  /** Aborts the wait for a process that holds the directory. */
  readonly signal?: AbortSignal | undefined;
}

export interface Operator extends AsyncDisposable {
  readonly store: EmbeddedClient & EventSource<SharedEvent>;
  /** The codec of the stored values. */
  readonly codec: CodecName;
  /** Whether this process is currently running the nodes. */
  readonly isHost: boolean;
  /** The pid of the process that runs the nodes. */
  readonly hostPid: number;
  /**
   * False if the operator could not create its liveness socket, which shows other processes that it
   * is using the store. A short-lived application may then start and exit unnoticed.
   */
  readonly hasLivenessSocket: boolean;
  /**
   * Returns the hosts that the operator has learned of. Still available after the last one has
   * exited.
   */
  hosts(): readonly HostRun[];
  /**
   * Calls a method of the gateway (`sharing/gateway/operator-calls.ts`). Rejects as
   * `GatewayCalls.call` does.
   */
  call(method: string, args?: unknown[], options?: WaitOptions): Promise<unknown>;
  close(): Promise<void>;
}

/**
 * How long a restarting application has to reopen its directory before an operator takes it over.
 */
const graceMs = 1_000;

/**
 * Joins or opens the cluster in `dataDir`. Rejects as `storedClusterIn` and `createCluster` do,
 * with `RAFT_NODE_DOWN` if no process runs the cluster and this one may not, and with
 * `RAFT_TIMEOUT` if the running process is frozen.
 *
 * If hosting is allowed, a root process acts as the owner of the files until it closes. A process
 * that cannot act as the owner only joins, and rejects with `RAFT_ACCESS_DENIED` if no process runs
 * the cluster.
 */
export async function openAsOperator(
  dataDir: string,
  options: OperatorOptions = {},
): Promise<Operator> {
  const { mayHost = true } = options;
  const stored = storedClusterIn(dataDir);
  if (!mayHost || stored.isPartial) {
    return await open(dataDir, stored, { ...options, mayHost: false });
  }
  checkUpgrade(dataDir, stored, options);
  if (options.delegate !== undefined) return await open(dataDir, stored, options);
  let owner: Disposable;
  try {
    owner = actAsOwner(stored.directory, [scriptPath()]);
  } catch (denial) {
    return await open(dataDir, stored, { ...options, mayHost: false }).catch((error: unknown) => {
      throw isRaftError(error, 'RAFT_NODE_DOWN') ? denial : error;
    });
  }
  try {
    return await open(dataDir, stored, options, owner);
  } catch (error) {
    owner[Symbol.dispose]();
    throw error;
  }
}

/**
 * Connects the operator. `owner` undoes `actAsOwner`, and is disposed after the operator closes.
 */
async function open(
  dataDir: string,
  stored: StoredCluster,
  options: OperatorOptions,
  owner?: Disposable,
): Promise<Operator> {
  const { timeoutMs, seed, mayHost = true, delegate } = options;
  const given = {
    ...(timeoutMs !== undefined && { requestTimeoutMs: timeoutMs }),
    ...(seed !== undefined && { seed }),
  };
  const resolved = resolveStored({ ...stored.options, ...given });
  let operator: Operator | undefined;
  const reread = (): StoredCluster => {
    // Read the directory again: an application may have run in the meantime, with other limits or
    // more state machines.
    const present = storedClusterIn(dataDir);
    checkUpgrade(dataDir, present, options);
    if (operator !== undefined && present.format < dataFormat && !options.mayUpgrade) {
      // The application that this operator had joined may only be restarting, and an upgrade would
      // lock it out.
      throw new RaftError(
        'RAFT_NODE_DOWN',
        `The application that was running the cluster in ${dataDir} has stopped. Start it ` +
          'again.',
      );
    }
    return present;
  };
  const host = async (): Promise<Hosted> =>
    await hostForCommand(rawOptionsOf({ ...reread().options, ...given }));
  const delegateHosting = async (): Promise<void> => {
    reread();
    await delegate?.();
  };
  const present = (): Directories => resolveStored(stored.options).dataDir ?? {};
  const search = {
    directory: sharedDirectoryOf(resolved.layout?.founders ?? {}, present),
    host: mayHost && !delegate ? host : undefined,
    delegate: mayHost && delegate ? delegateHosting : undefined,
  };
  operator = await operatorOf(resolved, search, { ...options, owner });
  return operator;
}

/**
 * Opens directories that no other process knows about, such as a temporary copy. `resolved` must
 * come from `rawOptionsOf`.
 */
export function openPrivately(
  resolved: ResolvedOptions,
  options: Pick<OperatorOptions, 'isRaw' | 'signal'>,
): Promise<Operator> {
  const { dataDir = {} } = resolved;
  const directory = sharedDirectoryOf(dataDir, () => dataDir);
  return operatorOf(resolved, { directory, host: () => hostForCommand(resolved) }, options);
}

async function operatorOf(
  { requestTimeoutMs, startTimeoutMs }: ResolvedOptions,
  search: Pick<PeerOptions<SharedClient>, 'directory' | 'host' | 'delegate'>,
  { isRaw, signal, owner }: OperatorOptions & { readonly owner?: Disposable | undefined },
): Promise<Operator> {
  const plan = {
    ...search,
    createStore: (setup: ClientSetup, view: PeerView) => new SharedClient(setup, view),
    isOperator: true,
    process: thisProcess(),
    settings: {},
    options: { requestTimeoutMs, ...(isRaw && { codec: 'bytes' as const }) },
    requestTimeoutMs,
    startTimeoutMs,
    graceMs,
  };
  const peer = await Peer.open(plan, signal);
  const { store, codec, calls } = peer;
  const close = (): Promise<void> => store.close().finally(() => owner?.[Symbol.dispose]());
  return {
    store,
    codec,
    hasLivenessSocket: peer.hasLivenessSocket,
    get isHost() {
      return store.isHost;
    },
    get hostPid() {
      return peer.hostPid;
    },
    hosts: () => peer.hosts,
    call: (method, args = [], wait = {}) =>
      calls.call(method, args, { ...wait, timeoutMs: wait.timeoutMs ?? requestTimeoutMs }),
    close,
    [Symbol.asyncDispose]: close,
  };
}

/**
 * Throws if opening the directory would upgrade its data format and that is not allowed. The
 * earlier release cannot open an upgraded directory, and an upgrade needs the custom state
 * machines, which a command does not have.
 */
export function checkUpgrade(
  dataDir: string,
  { format, hasMachines }: StoredCluster,
  { mayUpgrade = false }: OperatorOptions,
): void {
  // From `sharedFormat` on, a command upgrades the directory just as the application would.
  if (format >= sharedFormat) return;
  if (hasMachines) {
    const message =
      `${dataDir} was written by an earlier version of balsa and uses a custom state ` +
      'machine, so this command cannot upgrade it. Open it with your application and this ' +
      'version of balsa first.';
    throw new RaftError('RAFT_WRONG_MACHINE', message, { details: { outcome: 'rejected' } });
  }
  if (mayUpgrade) return;
  throw optionError(
    'dataDir',
    `${dataDir} was written by an earlier version of balsa and must be upgraded first. Open it ` +
      'with your application and this version of balsa, or pass --upgrade to "balsa set", "balsa ' +
      'delete" or "balsa lock".',
  );
}

/**
 * Resolves the options for a cluster whose values are read and written as their raw stored bytes.
 */
export function rawOptionsOf(given: ClusterOptions): ResolvedOptions {
  return { ...resolveStored(given), codec: 'bytes', isRaw: true };
}

async function hostForCommand(options: ResolvedOptions): Promise<Hosted> {
  const cluster = await Cluster.open(options, 'command');
  // Wait for the election and the log replay here, with a read of an empty key range, so that they
  // do not count against the first call's timeout. Errors are ignored, because that call reports
  // them.
  await cluster.count({ lte: '' }, { timeoutMs: options.startTimeoutMs }).catch(() => undefined);
  return await hostedOf(cluster);
}
