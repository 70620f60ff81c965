/**
 * A client for the command line. It joins the cluster that runs in a directory, shared or not. If
 * none does, it opens the directory itself, until a program wants it.
 */

import type { CodecName } from '../../api/codec.js';
import { isRaftError, RaftError } from '../../base/errors.js';
import { invalidOption } from '../../base/options/options.js';
import type { EventSource } from '../../base/runtime/events.js';
import type { WaitOptions } from '../../base/time/waiting.js';
import type { EmbeddedClient } from '../../client/embedded-client.js';
import type { ClientSetup } from '../../client/setup.js';
import { scriptPath } from '../../replica/node/node-script.js';
import type { Hosted } from '../../sharing/peer/hosted.js';
import { Peer, type PeerOptions, type PeerView } from '../../sharing/peer/peer.js';
import type { HostRun } from '../../sharing/socket/presence.js';
import type { SharedEvent } from '../../status/shared-event.js';
import { actAsOwner } from '../../storage/directory/directory-owner.js';
import { dataFormat, sharedFormat } from '../../storage/format.js';
import { Cluster } from '../cluster.js';
import type { Directories } from '../directories/layout.js';
import { type StoredCluster, storedClusterIn } from '../directories/stored-cluster.js';
import { resolveStored } from '../directories/stored-nodes.js';
import type { ClusterOptions, ResolvedOptions } from '../options.js';
import { thisProcess } from '../this-process.js';
import { hostedOf, sharedDirectoryOf } from './hosting.js';
import { SharedClient } from './shared-client.js';

export interface OperatorOptions {
  /** The time limit of each call. Default 5,000. */
  readonly timeoutMs?: number | undefined;
  /** Whether values are their stored bytes. Default false. */
  readonly isRaw?: boolean;
  /** Whether it opens a directory that nobody runs. Default true. */
  readonly mayHost?: boolean;
  /** Has another process open such a directory, in place of this one. */
  readonly delegate?: () => Promise<void>;
  /** Whether it opens a directory of an earlier release, and so upgrades it. Default false. */
  readonly mayUpgrade?: boolean;
  /** Of a cluster that it opens. */
  readonly seed?: number | undefined;
  /** Ends the wait for a process that has the directory. */
  readonly signal?: AbortSignal;
}

export interface Operator extends AsyncDisposable {
  readonly store: EmbeddedClient & EventSource<SharedEvent>;
  /** The codec of the stored values. */
  readonly codec: CodecName;
  /** Whether the nodes run for this operator now. */
  readonly isHost: boolean;
  /** The process that runs them. One of an earlier release does not say it. */
  readonly hostPid: number | undefined;
  /** False if it could not make its socket. Then a brief program may come and go unseen. */
  readonly hasSign: boolean;
  /** The hosts that it has heard of, also after the last one has ended. */
  hosts(): readonly HostRun[];
  /** Asks the gateway (`sharing/gateway/operator-calls.ts`). Rejects as `GatewayCalls.call` does. */
  call(method: string, args?: unknown[], options?: WaitOptions): Promise<unknown>;
  close(): Promise<void>;
}

/** A program that restarts gets so long to open its directory, before an operator does. */
const graceMs = 1_000;

/**
 * Rejects as `storedClusterIn` does, with `RAFT_NODE_DOWN` if nobody runs the directory and this
 * may not, with `RAFT_TIMEOUT` if its process is frozen, and as `createCluster` does.
 *
 * If it may host, root acts as the owner of the files until the close. If it cannot, it only joins,
 * and rejects with `RAFT_ACCESS_DENIED` for a directory that nobody runs.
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

/** `owner` is disposed after the close. */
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
  const lookAgain = (): StoredCluster => {
    // A program may have run meanwhile, with other limits or more machines.
    const present = storedClusterIn(dataDir);
    checkUpgrade(dataDir, present, options);
    if (operator !== undefined && present.format < dataFormat && !options.mayUpgrade) {
      // The program that it had joined may only be restarting, and an upgrade would lock it out.
      throw new RaftError('RAFT_NODE_DOWN', `no program runs ${dataDir}`);
    }
    return present;
  };
  const host = async (): Promise<Hosted> =>
    await hostForCommand(rawOptionsOf({ ...lookAgain().options, ...given }));
  const haveHosted = async (): Promise<void> => {
    lookAgain();
    await delegate?.();
  };
  const present = (): Directories => resolveStored(stored.options).dataDir ?? {};
  const search = {
    directory: sharedDirectoryOf(resolved.layout?.founders ?? {}, present),
    host: mayHost && !delegate ? host : undefined,
    delegate: mayHost && delegate ? haveHosted : undefined,
  };
  operator = await operatorOf(resolved, search, { ...options, owner });
  return operator;
}

/** Runs directories that nobody else knows, such as a copy. `resolved` is of `rawOptionsOf`. */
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
    hasSign: peer.hasSign,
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

/** The earlier release cannot open an upgraded directory, and an upgrade needs the machines. */
export function checkUpgrade(
  dataDir: string,
  { format, hasMachines }: StoredCluster,
  { mayUpgrade = false }: OperatorOptions,
): void {
  // Scripts that write to such a directory have never needed `--upgrade`.
  if (format >= sharedFormat) return;
  if (hasMachines) {
    const message =
      `${dataDir} is of an earlier release, and has a custom state machine; ` +
      'expected that its program upgrades it first';
    throw new RaftError('RAFT_WRONG_MACHINE', message, { details: { outcome: 'rejected' } });
  }
  if (mayUpgrade) return;
  const found = `names ${dataDir}, which an earlier release has written`;
  const expected = 'that its program upgrades it first, or --upgrade for set, delete and lock';
  throw invalidOption('dataDir', found, expected);
}

/** The options of a cluster whose values are read and written as their stored bytes. */
export function rawOptionsOf(given: ClusterOptions): ResolvedOptions {
  return { ...resolveStored(given), codec: 'bytes', isRaw: true };
}

async function hostForCommand(options: ResolvedOptions): Promise<Hosted> {
  const cluster = await Cluster.open(options, 'command');
  // The election and the replay of the log belong to the start, and not to the time limit of the
  // first call. That call says what is wrong.
  await cluster.count({ lte: '' }, { timeoutMs: options.startTimeoutMs }).catch(() => undefined);
  return await hostedOf(cluster);
}
