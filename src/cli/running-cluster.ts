/** What commands ask of a cluster that another process runs in a directory. */

import { flag, invalidOption } from '../base/options/options.js';
import { type Setting, setting } from '../base/options/setting.js';
import { type Operator, openAsOperator } from '../cluster/shared/operator.js';
import { AttachedCluster } from '../lab/live/attached-cluster.js';
import { hasQuorum } from '../raft/quorum.js';
import type { MembersView } from '../sharing/socket/operator-messages.js';
import { openDirectory } from './open-directory.js';

export interface Limit {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

export const controlFlag: Setting<boolean> = setting(
  'allow writes, load and faults on the cluster in --data-dir',
  flag(false),
);

/** A large store takes its time to start, and does not answer before. */
const attachMsMax = 30_000;

/** Whether so many voters run that they can serve. */
export function hasMajority({ nodes, configuration }: MembersView): boolean {
  const running = nodes.filter(({ state }) => state === 'running').map(({ id }) => id);
  return hasQuorum(configuration, (id) => running.includes(id));
}

export interface ViewFlags {
  readonly nodes: number | undefined;
  readonly seed: number | undefined;
  readonly control: boolean;
}

export interface View {
  readonly cluster: AttachedCluster;
  /** What it shows first: the nodes of another process, those of this command, or a copy. */
  readonly source: 'other' | 'own' | 'copy';
  /** Aborts when it shows these no longer. */
  readonly left: AbortSignal;
  /** Aborts when the cluster is that of a program, which may be from the start. */
  readonly attached: AbortSignal;
}

/**
 * Shows the cluster in a directory, and then each later process that runs it. Rejects with
 * `RAFT_INVALID_OPTION` if the flags for a new cluster do not fit this one.
 */
export async function attach(
  dataDir: string,
  { nodes: size, seed, control }: ViewFlags,
  signal: AbortSignal,
): Promise<View> {
  const opening = { timeoutMs: attachMsMax, seed, signal, mayUpgrade: control };
  // A view of a program must not run the directory when that program ends.
  const first =
    (await openDirectory(dataDir, 'ask', opening)) ??
    (await openDirectory(dataDir, control ? 'hold' : 'read', opening));
  const source = first.isCopy ? 'copy' : first.isHost ? 'own' : 'other';
  const left = new AbortController();
  // The next look then fails, and connects anew. The close is awaited there.
  const leave = (): void => void first.close().catch(() => {});
  first.store.on('host-lost', () => {
    left.abort();
    leave();
  });
  first.outdated?.().addEventListener('abort', leave);
  const connect = (): Promise<Operator> => {
    left.abort();
    return openAsOperator(dataDir, { mayHost: false });
  };
  const cluster = await AttachedCluster.open(dataDir, first, connect);
  const { length } = cluster.nodes;
  const fitsSeed = seed === undefined || source !== 'other';
  const attached = source === 'other' ? AbortSignal.abort() : left.signal;
  if (fitsSeed && (size ?? length) === length)
    return { cluster, source, left: left.signal, attached };
  await cluster[Symbol.asyncDispose]();
  throw fitsSeed
    ? invalidOption('--nodes', `is ${size}`, `${length}, as in ${dataDir}`)
    : invalidOption('--seed', `is given for the cluster in ${dataDir}`, 'it only for a new one');
}
