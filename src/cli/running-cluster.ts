/** Reaches the cluster that another process runs in a directory. It never opens the directory. */

import { type Operator, openAsOperator } from '../cluster/shared/operator.js';
import { isRaftError } from '../errors.js';
import { AttachedCluster } from '../lab/live/attached-cluster.js';
import { flag, invalidOption } from '../options/options.js';
import { type Setting, setting } from '../options/setting.js';
import { hasQuorum } from '../raft/quorum.js';
import type { MembersView } from '../sharing/socket/operator-messages.js';

export interface Limit {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

export const controlFlag: Setting<boolean> = setting(
  'allow writes, load and faults on the cluster in --data-dir',
  flag(false),
);

/** A large store takes its time to start, and does not answer before. */
export const attachMsMax = 30_000;

/**
 * Resolves to `undefined` if no process has the directory. Rejects with `RAFT_STORAGE_LOCKED` if
 * one has it and offers no socket in time, as an earlier release does, and with `RAFT_TIMEOUT` if
 * that process is frozen.
 */
export async function joinRunning(dataDir: string, limit: Limit): Promise<Operator | undefined> {
  try {
    return await openAsOperator(dataDir, { ...limit, mayHost: false });
  } catch (error) {
    if (!isRaftError(error, 'RAFT_NODE_DOWN')) throw error;
    return undefined;
  }
}

/** For a command that also accepts a directory with no cluster, or with several. */
export function unlessUnknown(error: unknown): undefined {
  if (!isRaftError(error, 'RAFT_INVALID_OPTION')) throw error;
}

/** Whether so many voters run that they can serve. */
export function hasMajority({ nodes, configuration }: MembersView): boolean {
  const running = nodes.filter(({ state }) => state === 'running').map(({ id }) => id);
  return hasQuorum(configuration, (id) => running.includes(id));
}

/**
 * Shows the cluster through `operator`, and through each later process that runs it. Rejects with
 * `RAFT_INVALID_OPTION` if the flags for a new cluster do not fit this one.
 */
export async function attach(
  dataDir: string,
  operator: Operator,
  { size, seed }: { readonly size: number | undefined; readonly seed: number | undefined },
): Promise<AttachedCluster> {
  const connect = (): Promise<Operator> => openAsOperator(dataDir, { mayHost: false });
  const cluster = await AttachedCluster.open(dataDir, operator, connect);
  const { length } = cluster.nodes;
  if (seed === undefined && (size ?? length) === length) return cluster;
  await cluster[Symbol.asyncDispose]();
  throw seed === undefined
    ? invalidOption('--nodes', `is ${size}`, `${length}, as in ${dataDir}`)
    : invalidOption('--seed', `is given for the cluster in ${dataDir}`, 'it only for a new one');
}
