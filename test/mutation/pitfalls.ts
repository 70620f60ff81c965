/** Categories of bugs that Raft implementations are prone to. Mutants refer to them by number. */

export interface Pitfall {
  readonly title: string;
  /** The reason why this pitfall has no mutant. */
  readonly absent?: string;
}

/** Pitfalls are numbered from 1, in the order of this list. */
export const pitfalls: readonly Pitfall[] = [
  { title: 'the term or vote is not yet durable when a node relies on it' },
  { title: 'the term and the vote are not persisted atomically' },
  { title: 'a node clears its vote when it steps down within the same term' },
  { title: 'votes or acknowledgements are tallied with a counter instead of a set of voters' },
  { title: 'responses from removed or unknown nodes count toward a quorum' },
  { title: "a voter skips the check that the candidate's log is up to date, or gets it wrong" },
  { title: "a PreVote changes a node's state, or its response carries the wrong term" },
  {
    title: 'a node that can send but not receive messages keeps increasing the term',
    absent:
      'the bug only delays progress while the link is down, ' +
      'and the simulator requires progress only after faults are healed',
  },
  { title: 'a node ignores messages that it does not expect in its current role' },
  { title: 'a leadership transfer makes a non-voting node the leader' },
  { title: 'a leader commits entries from earlier terms by counting replicas' },
  { title: "a follower truncates entries that match the leader's log" },
  { title: 'a committed entry is truncated' },
  { title: "a follower commits entries that are not known to match the current leader's log" },
  { title: 'a stale response increases or decreases `matchIndex`' },
  { title: 'the quorum is computed incorrectly' },
  {
    title:
      "a follower's or the leader's copy of an entry counts toward the quorum before it is durable",
  },
  { title: 'asynchronous storage operations complete out of order' },
  { title: 'the recorded applied index is ahead of the durable log' },
  { title: 'sending entries in batches leaves gaps, leaks resources, or loses the last entries' },
  { title: 'a lagging follower never catches up' },
  { title: 'log entries that conflict with an installed snapshot are kept' },
  {
    title:
      'installing a snapshot races with appending entries, applying entries, ' +
      'or installing another snapshot',
  },
  { title: 'the entry just before the start of a compacted log is mistaken for a conflict' },
  {
    title:
      'client sessions or the cluster configuration are missing from a snapshot, ' +
      'or stale after it is installed',
  },
  { title: 'a leader stops sending a snapshot before the follower has received all of it' },
  { title: 'a leader starts a membership change before it has committed an entry in its own term' },
  { title: 'membership changes overlap, or are only partly applied' },
  { title: 'a new leader serves reads before it has committed an entry in its own term' },
  { title: 'the leadership confirmation for one read is reused for a later read' },
  { title: 'a leader relies on its lease for longer than is safe' },
  { title: 'the election timers of different nodes fire in lockstep' },
  { title: 'a command is applied twice' },
  { title: 'replicas evict different client sessions' },
  {
    title:
      'a client is told of success before the commit, gets no response, ' +
      "or gets another request's result",
  },
  { title: 'requests that were forwarded to the leader are lost' },
  { title: 'the state machines of different replicas diverge, or share mutable data' },
  { title: 'data is acknowledged before it is synced, or corrupt data is accepted as valid' },
  { title: 'a node keeps running after a disk error' },
  {
    title:
      'an `await` between a check and the write that it guards lets another ' +
      'message change the state',
    absent:
      'the Raft core and the replica never use `await`, which `test/tidy/tidy.test.ts` enforces',
  },
  {
    title:
      "a message to or from a node's previous incarnation arrives after the node has restarted",
    absent:
      'the simulator replaces the ring buffers, which drop such messages, ' +
      'with its own links; `test/actor/` tests the real ones',
  },
  { title: 'a message shares memory with its sender instead of being copied' },
  { title: 'timer ticks pile up or are lost while a node is stalled' },
  {
    title: 'a number overflows 31 or 53 bits',
    absent:
      'no simulation runs long enough; tests in `test/storage/` start near 2^31, ' +
      '2^32 and 2^53 instead',
  },
  { title: 'a watch misses the changes between a read and the start of the watch' },
  { title: "a lease expires according to a single node's local clock" },
  { title: 'a reader of shared memory sees a torn value or the wrong value' },
  { title: 'a reader sees only part of a transaction' },
  { title: 'a reader trusts a deposed leader' },
  { title: 'a write is reported as applied when it was not, or vice versa' },
  { title: "a call reports another request's outcome as its own" },
  { title: 'a waiter that failed, timed out or exited is not cleaned up' },
  { title: 'a key still exists after its expiry time' },
  { title: 'a jump of the wall clock is mistaken for elapsed time' },
  { title: 'operations on keys interfere with locks' },
  { title: 'a lock is not granted in the order in which it was requested' },
  { title: 'a reader sees only part of a change that affects many keys' },
  { title: 'the time for which an operation blocks the event loop grows with the amount of data' },
  { title: 'history that a reader still needs is compacted' },
  { title: 'a full store rejects the deletes that would free space' },
  { title: 'the replicated state depends on an input that is not in the log' },
];
