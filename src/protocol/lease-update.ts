/**
 * The binary format in which a node reports the state of a client's lock requests: whether each is
 * waiting, holds its lock, or has ended. A message is a sequence of updates with three numbers
 * each. The _local lease id_ is the number by which the client identifies its request:
 *
 *     | local lease id | fencing token | state |
 *     | f64            | f64           | f64   |
 */
import type { ByteRange } from './bytes.ts';

/** The states of a lock request. A request passes through them in this order, and may skip some. */
export const localLeaseState = { waiting: 0, held: 1, ended: 2 } as const;
export type LocalLeaseState = (typeof localLeaseState)[keyof typeof localLeaseState];

export interface LeaseUpdate {
  /** The id that the client thread assigned to its request. */
  readonly localLeaseId: number;
  readonly token: number;
  readonly state: LocalLeaseState;
}

const updateBytes = 24;

export function writeLeaseUpdates(updates: readonly LeaseUpdate[]): Buffer {
  const bytes = Buffer.allocUnsafe(updateBytes * updates.length);
  for (const [at, { localLeaseId, token, state }] of updates.entries()) {
    bytes.writeDoubleLE(localLeaseId, updateBytes * at);
    bytes.writeDoubleLE(token, updateBytes * at + 8);
    bytes.writeDoubleLE(state, updateBytes * at + 16);
  }
  return bytes;
}

export function* readLeaseUpdates({ bytes, start, end }: ByteRange): Generator<LeaseUpdate> {
  for (let at = start; at + updateBytes <= end; at += updateBytes) {
    const state = bytes.readDoubleLE(at + 16) as LocalLeaseState;
    yield { localLeaseId: bytes.readDoubleLE(at), token: bytes.readDoubleLE(at + 8), state };
  }
}
