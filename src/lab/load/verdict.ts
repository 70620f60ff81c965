/** Whether a cluster has kept its word: every acknowledged write is there, all nodes agree. */

import { isRaftError } from '../../base/errors.js';
import { untilAborted } from '../../base/time/call-deadline.js';
import type { Cluster } from '../../cluster/cluster.js';
import { type Verification, verifyLoad, type WriteRecord } from './write-record.js';

export interface LoadVerdict extends Omit<Verification, 'samples'> {
  readonly digestsEqual: boolean;
  /** What is wrong. Absent: nothing is. */
  readonly problem?: string;
}

/** The methods of `Cluster` that the verification uses. */
export interface VerifiedCluster extends Pick<Cluster, 'getMany'> {
  waitForConverged(options: { signal: AbortSignal; timeoutMs: number }): Promise<unknown>;
}

/** Each node reads its whole store for the digest, and all share the cores. */
const compareMsMax = 300_000;

/** Reads everything back and compares all nodes. The loads must have ended. */
export async function verifyRun(
  cluster: VerifiedCluster,
  writeRecords: readonly WriteRecord[],
  signal: AbortSignal,
): Promise<LoadVerdict> {
  const { samples, ...found } = await verifyLoad(cluster, writeRecords, signal);
  const disagreement = await findDisagreement(cluster, signal);
  const isVoid = found.acknowledged === 0 && found.rejected + found.unknown > 0;
  const problem = [
    ...(isVoid ? ['no write was acknowledged, so nothing was verified'] : []),
    ...(samples.length > 0 ? [`wrong values at ${samples.join(', ')}`] : []),
    ...(disagreement === undefined ? [] : [disagreement]),
  ].join('; ');
  return {
    ...found,
    digestsEqual: disagreement === undefined,
    ...(problem === '' ? {} : { problem }),
  };
}

/** How the nodes differ, or why that cannot be told; `undefined` if they are equal. */
async function findDisagreement(
  cluster: VerifiedCluster,
  signal: AbortSignal,
): Promise<string | undefined> {
  try {
    await untilAborted(cluster.waitForConverged({ signal, timeoutMs: compareMsMax }), signal);
    return undefined;
  } catch (error) {
    if (isRaftError(error, 'RAFT_BROKEN_INVARIANT') || isRaftError(error, 'RAFT_TIMEOUT')) {
      return error.message;
    }
    throw error;
  }
}
