/**
 * Attaches the live views (`balsa dashboard` and `balsa top`) to the cluster in a data directory,
 * which another process is usually running. Also holds two small definitions for other commands
 * that query such a cluster: `CallLimit` and `hasMajority`.
 */

import { counted } from '../base/format/figures.ts';
import { flag, optionError } from '../base/options/options.ts';
import { type Setting, setting } from '../base/options/setting.ts';
import { type Operator, openAsOperator } from '../cluster/shared/operator.ts';
import { AttachedCluster } from '../lab/live/attached-cluster.ts';
import { hasQuorum } from '../raft/quorum.ts';
import type { MembersView } from '../sharing/socket/operator-messages.ts';
import { openDirectory } from './open-directory.ts';

/** The timeout and abort signal of each call to the cluster. */
export interface CallLimit {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

export const controlFlag: Setting<boolean> = setting(
  'allow writes, load generation and fault injection on the cluster in --data-dir',
  flag(false),
);

/** The timeout for attaching. A large store starts slowly, and does not respond until it has. */
const attachMsMax = 30_000;

/** Whether enough voters are running to form a quorum. */
export function hasMajority({ nodes, configuration }: MembersView): boolean {
  const running = nodes.filter(({ state }) => state === 'running').map(({ id }) => id);
  return hasQuorum(configuration, (id) => running.includes(id));
}

export interface ViewFlags {
  readonly nodes: number | undefined;
  readonly seed: number | undefined;
  readonly control: boolean;
}

/** A cluster that a live view is attached to, with signals for when its host process changes. */
export interface View {
  readonly cluster: AttachedCluster;
  /**
   * What the view shows initially: nodes that another process runs, nodes that this command runs,
   * or nodes on a temporary copy of the directory.
   */
  readonly source: 'other' | 'own' | 'copy';
  /** Aborts when the view stops showing that initial source. */
  readonly left: AbortSignal;
  /**
   * Aborts once the view shows a cluster that an application runs. Already aborted if that was the
   * case from the start.
   */
  readonly attached: AbortSignal;
}

/**
 * Attaches to the cluster in `dataDir`, starting its nodes if no process is running them, and then
 * follows whichever process runs the directory later. `--nodes` and `--seed` are meant for a new
 * cluster, so this rejects with `RAFT_INVALID_OPTION` if they conflict with the existing one.
 */
export async function attach(
  dataDir: string,
  { nodes: size, seed, control }: ViewFlags,
  signal: AbortSignal,
): Promise<View> {
  const opening = { timeoutMs: attachMsMax, seed, signal, mayUpgrade: control };
  // Try to connect without hosting first: a view of an application's cluster must not take over the
  // directory when that application exits.
  const first =
    (await openDirectory(dataDir, 'ask', opening)) ??
    (await openDirectory(dataDir, control ? 'hold' : 'read', opening));
  const source = first.isCopy ? 'copy' : first.isHost ? 'own' : 'other';
  const left = new AbortController();
  // Closing the connection makes the view's next poll fail and reconnect. That code awaits the
  // close.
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
  if (!fitsSeed) {
    const message =
      '--seed cannot be used, because another process is already running the cluster in ' +
      `${dataDir}. Omit --seed.`;
    throw optionError('--seed', message);
  }
  const message =
    `--nodes is ${size}, but the cluster in ${dataDir} has ${counted(length, 'node')}. ` +
    'Omit --nodes.';
  throw optionError('--nodes', message);
}
