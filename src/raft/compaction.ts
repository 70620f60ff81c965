/**
 * Log compaction (§7) in the Raft core, which implements the algorithm but does no I/O. The code
 * that drives the core (the _caller_) reports how far it has applied the log and which snapshot it
 * has saved. The caller may then discard the entries that are both applied and in that snapshot.
 * Sending a snapshot to a follower is in `snapshot.ts`.
 */
import { assert } from './assert.ts';
import { compactThrough } from './log.ts';
import { type RaftState, type SnapshotPosition, savedSnapshot } from './state.ts';

export function recordApplied(state: RaftState, index: number): void {
  assert(
    index <= state.commitIndex,
    'The index passed to applied() must not exceed the commit index.',
    'caller',
  );
  assert(index >= state.lastApplied, 'The index passed to applied() must not decrease.', 'caller');
  state.lastApplied = index;
}

/** Records a saved snapshot, unless the node already has a newer one. */
export function recordSnapshot(state: RaftState, { index, term }: SnapshotPosition): void {
  assert(
    index <= state.lastApplied,
    'The snapshot passed to snapshotTaken() must cover only entries that have been applied.',
    'caller',
  );
  if (index > state.snapshot.index) state.snapshot = savedSnapshot(state.log, { index, term });
}

/** Discards the log entries up to and including `index`. */
export function compact(state: RaftState, index: number): void {
  assert(
    index <= state.lastApplied,
    'Log entries must be applied before compact() discards them.',
    'caller',
  );
  assert(
    index <= state.snapshot.index,
    'Log entries must be covered by a snapshot before compact() discards them.',
    'caller',
  );
  compactThrough(state.log, index);
}
