/**
 * The Raft core: the consensus protocol of one node, as a deterministic state machine.
 *
 * The core has no clock, randomness, promises, I/O or dependencies. Every input is a method call on
 * `Raft`, and all output is returned in a `Ready`, a batch of work for the caller. The caller
 * supplies the storage, the transport, the timer and the replicated state machine. The same
 * sequence of calls always produces the same batches, whether the node runs on a real thread or in
 * a simulator. For a tutorial, see docs/guide/raft.md.
 *
 * References such as §5.3 are to the Raft paper, and "dissertation" means Diego Ongaro's PhD
 * thesis.
 *
 * ## The caller's loop
 *
 *     tick(), step(message), propose(payload), readIndex(), …      any number, in any order
 *     while (raft.hasReady()) {
 *       const ready = raft.ready();
 *       1. store    ready.hardState and ready.entries, atomically and in batch order;
 *                   then ready.snapshotParts, calling raft.installed() after the last part
 *       2. send     ready.messages, adding payloads from storage, without waiting for the disk
 *       3. wait     until this batch and all earlier ones are on stable storage; then
 *                     send ready.messagesAfterDurable
 *                     raft.durable(last index stored, its term, ready.batch)
 *       4. apply    the entries up to ready.commitIndex, in chunks of any size; then
 *                     raft.applied(index)
 *       5. respond  to ready.reads once their index is applied,
 *                   and to ready.readsAborted with "try again"
 *     }
 *
 * Steps 4 and 5 may be deferred. While it waits in step 3, the caller may make further calls and
 * take further batches, so several batches can be on their way to disk concurrently.
 *
 * To batch work, handle many messages and proposals before you call `ready()`. AppendEntries
 * messages are created in `ready()`, so all proposals since the previous call can share one
 * message. Consecutive acknowledgements to the same leader are merged into the newest one.
 *
 * All calls must come from one thread, and must not be reentrant.
 *
 * ## What is durable
 *
 * The core considers data durable only after the caller has reported it with `durable()`. Until
 * then, the node does not count its own vote, and its own copy of an entry does not count toward a
 * commit. The caller also holds back `messagesAfterDurable`, which vouch for that data: votes,
 * AppendEntries responses and the node's own vote requests.
 *
 * All other messages may be sent immediately, so a leader replicates entries in parallel with its
 * own disk write (dissertation 10.2.1). You may even send them before step 1, taking the payloads
 * from `ready.entries`.
 *
 * `durable(index, term, batch)` reports that every batch up to `batch` is stored, including its
 * hard state (the term and vote), and that the log is stored up to entry (index, term). The exact
 * rules are:
 *
 * - Without `batch`, the report covers all batches taken so far. This is correct for synchronous
 *   storage. Asynchronous storage must pass the number of the batch that it has completed.
 * - If the log now has a different term at `index`, the entry has been replaced. The core then
 *   ignores the log position, but still accepts the hard state.
 * - Entries that a later, unfinished batch rewrites do not count, even if the index and term match.
 *   An entry can be replaced and then restored (A, B, A) while its first write is still in
 *   progress.
 * - Call `durable()` even after a batch that contains only a hard state. Pass the index and term of
 *   the last stored entry, or 0 and 0 if there is none.
 *
 * The commit index can run ahead of the node's own disk, because a quorum of other nodes is enough
 * to commit. The caller must therefore never persist the state machine further than it has
 * persisted the log.
 *
 * ## Time
 *
 * The core measures time in ticks, and the caller decides how long a tick is. `tick()` advances
 * time by one tick. Instead of ticking periodically, a caller can sleep for `dueTicks`. On waking
 * up, it calls `elapse(ticks)`, handles the messages that have arrived, and then calls `tick(0)`.
 * Random election timeouts come from a function that the caller provides.
 *
 * A node has two clocks. The clock for election and heartbeat timers does not jump forward after
 * the thread has stalled. The clock for read leases counts every tick.
 *
 * While no client is waiting, an idle cluster can become quiescent and stop sending heartbeats
 * (`quiescence.ts`).
 *
 * ## Elections
 *
 * With PreVote, a node checks that it could win before it starts an election, so a node that cannot
 * win never increments the term. With CheckQuorum, a leader steps down when it loses contact with a
 * quorum, and nodes reject vote requests while they are in contact with a leader. A restarted node
 * rejects them for one minimum election timeout, because it may have been in contact with a leader
 * just before it stopped.
 *
 * A new leader starts its term with a no-op entry. Entries from earlier terms are committed
 * together with it, and never before (§5.4.2).
 *
 * ## Replication
 *
 * When a follower rejects an AppendEntries, it names the last index at which the logs may match,
 * and both sides skip whole terms at a time. If `Ready.entries` starts at or before the end of the
 * stored log, it replaces the log from that index on. Committing an entry does not send a message
 * by itself: the new commit index goes out with the next AppendEntries, or in a heartbeat at the
 * next tick.
 *
 * `replicatedByAll` is the index up to which every member has stored the log, so those entries
 * never need to be sent again. The caller may compact any entries that a snapshot covers. A
 * follower that needs compacted entries is sent the snapshot in parts (§7). The core decides which
 * part to send or store. The caller owns the bytes, and must keep the snapshot named by `transfer`
 * until it has been sent.
 *
 * For the best performance, the transport should deliver the `append-entries` and
 * `install-snapshot` messages for each node in order, because the leader treats a reordered message
 * as lost. On a slow link, it should let all other kinds of message overtake these two kinds.
 *
 * ## Members
 *
 * `proposeChange()` adds, promotes, demotes and removes nodes, using joint consensus (dissertation
 * 4.3). A configuration is part of its entry's header, and is in effect for as long as it is the
 * newest one in the log. The caller must store and send it with the header, and save
 * `configurationAt(index)` with each snapshot. `ready.membership` reports each new configuration,
 * and must be handled before step 1.
 *
 * ## Reads
 *
 * `readIndex()` starts a linearizable read on the leader or on a follower. Unless the node stops,
 * each accepted read later appears in exactly one of `reads` and `readsAborted`. Concurrent reads
 * share one round of heartbeats (`reads/read-index.ts`).
 *
 * `leaseReadIndex()` lets a leader serve a read without any messages, but relies on clocks
 * (`reads/lease.ts`). Because the core has no clock, the caller passes the ticks that have elapsed
 * since its last `elapse` or `tick`. Lease reads are safe only if every node passes all elapsed
 * ticks to `elapse` or `tick` before each `step`.
 *
 * ## Errors
 *
 * Expected rejections are return values. The constructor throws a TypeError or RangeError for an
 * invalid option. Anything else that the core throws is an `InvariantError`, after which the node's
 * state cannot be trusted and the node must be stopped.
 */
// Where to find things. The core is one `RaftState` object and the functions that mutate it.
//
//     raft.ts, options.ts       the `Raft` facade and its options
//     state.ts, log.ts          a node's state, and the metadata of its log
//     message.ts, step.ts       input: the message types, and their dispatch to handlers
//     outbox.ts, ready.ts       output: queued messages, and the `Ready` that delivers them
//     roles/, election.ts       follower, candidate and leader, and the rules for voting
//     replication.ts            AppendEntries and commits, with progress.ts (flow control),
//                               retransmission.ts (lost messages) and snapshot.ts
//     compaction.ts             discarding entries that a snapshot covers
//     membership/, quorum.ts    joint consensus, and counting majorities
//     reads/                    ReadIndex and lease reads
//     quiescence.ts             the clocks, and idling without heartbeats
export { InvariantError } from './assert.ts';
export type { Configuration, ConfigurationOptions, RaftMembership } from './configuration.ts';
export {
  type ChangeRefusal,
  type ChangeResult,
  changeConfiguration,
  leaveJoint,
  type MemberChange,
} from './membership/change.ts';
export type { ChangeOptions } from './membership/reconfiguration.ts';
export type * from './message.ts';
export type { RaftOptions, RecoveredLog } from './options.ts';
export { Raft, type TickOptions } from './raft.ts';
export type * from './ready.ts';
