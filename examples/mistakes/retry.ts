/** What the programs of this folder do when the store does not answer in time. */
import type { RaftError } from 'balsa';

/** Whether a call has failed for a reason that passes. A write may have been done all the same. */
export function isPassing(error: unknown): boolean {
  const { code } = error as RaftError;
  return (
    code === 'RAFT_TIMEOUT' ||
    code === 'RAFT_NODE_DOWN' ||
    code === 'RAFT_NO_QUORUM' ||
    code === 'RAFT_LEASE_ENDED' ||
    code === 'RAFT_COMPACTED'
  );
}

/** Calls until the call succeeds. */
export async function retry<T>(call: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (!isPassing(error)) throw error;
    }
  }
}
