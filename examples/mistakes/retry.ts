/** What the programs of this folder do when the store does not answer in time. */
import type { RaftError } from 'balsa';

const passing = [
  'RAFT_TIMEOUT',
  'RAFT_NODE_DOWN',
  'RAFT_NO_QUORUM',
  'RAFT_LEASE_ENDED',
  'RAFT_COMPACTED',
];

/** Whether a call has failed for a reason that passes. A write may have been done all the same. */
export function isPassing(error: unknown): boolean {
  return passing.includes((error as RaftError).code);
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
