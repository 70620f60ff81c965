/**
 * A client for the command line. It joins the cluster that runs in a directory, shared or not. If
 * none does, it opens the directory itself, until a program wants it.
 */
import type { CodecName } from '../api/codec.js';
import type { EmbeddedClient } from '../client/embedded-client.js';
import { Cluster } from '../cluster/cluster.js';
import { withStoredNodes } from '../cluster/directories/stored-nodes.js';
import { type ClusterOptions, resolveOptions } from '../cluster/options.js';
import { RaftError } from '../errors.js';
import { SocketFolder, socketFolderOf, yieldName } from '../socket/socket-folder.js';
import type { WaitOptions } from '../waiting.js';
import type { Hosted } from './host-search.js';
import { Peer } from './peer.js';

export interface OperatorOptions {
  /** The time limit of each call. Default 5,000. */
  readonly timeoutMs?: number | undefined;
  /** Whether values are their stored bytes. Default false. */
  readonly isRaw?: boolean;
  /** Whether it opens a directory that nobody runs. Default true. */
  readonly mayHost?: boolean;
}

export interface Operator extends AsyncDisposable {
  readonly store: EmbeddedClient;
  /** The codec of the stored values. */
  readonly codec: CodecName;
  /** Whether the nodes run in this process now. */
  readonly isHost: boolean;
  /** Asks the gateway (`gateway/operator-calls.ts`). Rejects as `GatewayCalls.call` does. */
  call(method: string, args?: unknown[], options?: WaitOptions): Promise<unknown>;
  close(): Promise<void>;
}

/** A program that restarts gets so long to open its directory, before an operator does. */
const graceMs = 1_000;

/**
 * Rejects with `RAFT_INVALID_OPTION` if the directory has no store, with `RAFT_NODE_DOWN` if nobody
 * runs it and this may not, with `RAFT_TIMEOUT` if its process is frozen, and as `createCluster`
 * does.
 */
export async function openAsOperator(
  dataDir: string,
  { timeoutMs, isRaw = false, mayHost = true }: OperatorOptions = {},
): Promise<Operator> {
  const given = withStoredNodes({ dataDir, ...(timeoutMs && { requestTimeoutMs: timeoutMs }) });
  const { dataDir: directories = {}, requestTimeoutMs, startTimeoutMs } = resolveOptions(given);
  if (given.nodes === undefined) {
    throw new RaftError('RAFT_INVALID_OPTION', `${dataDir} has no store; expected a dataDir`, {
      details: { option: 'dataDir', directory: dataDir },
    });
  }
  let peer: Peer | undefined;
  const host = (): Promise<Hosted> =>
    hostUntilAsked({ ...given, dataDir: directories }, () => peer?.yield());
  peer = await Peer.open({
    directories,
    host: mayHost ? host : undefined,
    isOperator: true,
    settings: {},
    options: { requestTimeoutMs, ...(isRaw && { codec: 'bytes' }) },
    requestTimeoutMs,
    startTimeoutMs,
    graceMs,
  });
  const { store, codec, calls } = peer;
  return {
    store,
    codec,
    get isHost() {
      return store.isHost;
    },
    call: (method, args = [], options = {}) =>
      calls.call(method, args, { ...options, timeoutMs: options.timeoutMs ?? requestTimeoutMs }),
    close: () => store.close(),
    [Symbol.asyncDispose]: () => store.close(),
  };
}

/** `onAsked` is called whenever a program wants the directory. */
async function hostUntilAsked(given: ClusterOptions, onAsked: () => void): Promise<Hosted> {
  const options = resolveOptions(given);
  const folder = new SocketFolder(socketFolderOf(options.dataDir ?? {}));
  // It listens for as long as it has a lock, so that no program is refused in between.
  const listener = await folder.listen(yieldName, (socket) => {
    socket.destroy();
    onAsked();
  });
  const stopListening = (): void => {
    folder.remove(yieldName);
    listener[Symbol.dispose]();
  };
  try {
    const cluster = await Cluster.open({ ...options, codec: 'bytes', isRaw: true }, 'command');
    return { port: () => cluster.port(), close: () => cluster.close().finally(stopListening) };
  } catch (error) {
    stopListening();
    throw error;
  }
}
