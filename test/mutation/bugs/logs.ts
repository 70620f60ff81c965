/** Bugs in log replication and in advancing the commit index. */
import { drawScenario } from '../../../src/lab/sim/swarm/swarm.ts';
import type { Mutant } from '../mutant.ts';
import { acknowledgedBefore, steadyOnSlowDisks } from './pinned.ts';

export const logs: readonly Mutant[] = [
  {
    id: 'figure-8',
    pitfall: 11,
    title: 'a leader commits entries from earlier terms by counting replicas',
    seen: 'logcabin #44; nats-server c8687fc4d; liferaft',
    edits: [
      {
        file: 'raft/replication.ts',
        find: 'index > state.commitIndex && termAt(log, index) === state.currentTerm',
        replace: 'index > state.commitIndex',
      },
    ],
  },
  {
    id: 'truncate-always',
    pitfall: 12,
    title:
      "a follower truncates all entries after `prevLogIndex`, even those that match the leader's",
    seen: 'openraft 9540c904; PySyncObj; nats-server f871570fb',
    edits: [
      {
        file: 'raft/roles/follower.ts',
        find: 'if (index < log.baseIndex || ownTerm === term)',
        replace: 'if (index < log.baseIndex)',
      },
    ],
  },
  {
    id: 'truncate-committed',
    pitfall: 13,
    title: 'a follower truncates all entries after `prevLogIndex`, including committed ones',
    seen: 'willemt/raft 396f7b7; openraft ac3e5a89',
    edits: [
      {
        file: 'raft/roles/follower.ts',
        find: 'if (index < log.baseIndex || ownTerm === term)',
        replace: 'if (index < log.baseIndex)',
      },
      {
        file: 'raft/roles/follower.ts',
        find: 'assert(\n        index > state.commitIndex,',
        replace: 'assert(true,',
      },
    ],
  },
  {
    id: 'no-previous-check',
    title: 'a follower appends entries without checking `prevLogTerm` against its own log',
    seen: 'PySyncObj; @usex/raft',
    edits: [
      {
        file: 'raft/roles/follower.ts',
        find: 'prevLogIndex < log.baseIndex || termAt(log, prevLogIndex) === message.prevLogTerm',
        replace: 'prevLogIndex <= log.lastIndex',
      },
    ],
  },
  {
    id: 'commit-unverified',
    pitfall: 14,
    title:
      'a follower advances its commit index over entries that are not known to ' +
      "match the leader's log",
    seen: 'cowsql/raft 000eacf2; rabbitmq/ra #508; PySyncObj',
    edits: [
      {
        file: 'raft/state.ts',
        find: 'Math.min(leaderCommit, verifiedThrough(state))',
        replace: 'Math.min(leaderCommit, state.log.lastIndex)',
      },
      {
        file: 'raft/replication.ts',
        find: 'const leaderCommit = Math.min(peer.matchIndex, state.commitIndex);\n  peer',
        replace: 'const leaderCommit = state.commitIndex;\n    peer',
      },
    ],
  },
  {
    id: 'old-acknowledgements',
    pitfall: 15,
    title: 'a leader accepts AppendEntries responses from an earlier term',
    seen: 'openraft cecb5de8, fbbf37b1; rabbitmq/ra #637',
    scenario: acknowledgedBefore,
    edits: [
      {
        file: 'raft/step.ts',
        find: 'if (message.term < state.currentTerm)',
        replace:
          "if (message.term < state.currentTerm && message.kind !== 'append-entries-response')",
      },
    ],
  },
  {
    id: 'match-goes-back',
    pitfall: 15,
    title: 'a stale AppendEntries response decreases `matchIndex`',
    seen: 'ongardie/raft.tla #18, #19',
    edits: [
      {
        file: 'raft/replication.ts',
        find: 'if (matchIndex < peer.matchIndex) return;',
        replace: '',
      },
    ],
  },
  {
    id: 'next-below-match',
    pitfall: 20,
    title:
      'a stale AppendEntries rejection moves `nextIndex` back to entries that the ' +
      'follower already acknowledged',
    seen: 'etcd 76f1249',
    edits: [
      {
        file: 'raft/replication.ts',
        find: "if (peer.state === 'replicate') {\n    // The",
        replace: 'if (false) {\n        // The',
      },
      {
        file: 'raft/replication.ts',
        find: 'if (message.prevLogIndex !== peer.nextIndex - 1) return;',
        replace: '',
      },
      {
        file: 'raft/replication.ts',
        find: 'Math.max(Math.min(hint + 1, prevLogIndex), peer.matchIndex + 1)',
        replace: 'Math.max(1, Math.min(hint + 1, prevLogIndex))',
      },
    ],
  },
  {
    id: 'sorted-as-text',
    pitfall: 16,
    title: '`matchIndex` values are sorted as strings, so 10 comes before 9',
    seen: 'MicroRaft c768342 (a different ordering bug)',
    edits: [
      {
        file: 'raft/quorum.ts',
        find: '(values[at - 1] ?? 0) < value',
        replace: 'String(values[at - 1]) < String(value)',
      },
    ],
  },
  {
    id: 'acknowledged-before-disk',
    pitfall: 17,
    title: 'a follower acknowledges entries before persisting them',
    seen: 'etcd-io/etcd #14370; Jepsen: NATS 2.12.1',
    edits: [
      {
        file: 'raft/outbox.ts',
        find: 'const queue = state.outbox.messagesAfterDurable;',
        replace: 'const queue = state.outbox.messages;',
      },
    ],
  },
  {
    id: 'leader-counts-unstored',
    pitfall: 17,
    title: 'a leader counts itself toward the quorum for entries that it has not persisted',
    seen: 'openraft a9f696a9; rabbitmq/ra 324d9bc5',
    edits: [
      {
        file: 'raft/replication.ts',
        find: 'voter === id ? log.stableIndex',
        replace: 'voter === id ? log.lastIndex',
      },
    ],
  },
  {
    id: 'postponed-sync-assumed',
    pitfall: 17,
    title: 'a leader that postpones the sync of its new entries treats them as durable at once',
    seen: 'a risk of responding before the next sync',
    edits: [
      {
        file: 'replica/ready-processor.ts',
        find: 'this.#unsynced = ready;',
        replace: 'this.#raft.durable(this.#raft.lastLogIndex, this.#raft.lastLogTerm);',
      },
    ],
  },
  {
    id: 'held-writes-overwritten',
    title: 'a leader reuses the buffer that still contains the writes that it is holding back',
    seen: 'a risk of holding writes back on a slow disk',
    scenario: steadyOnSlowDisks,
    edits: [
      { file: 'replica/proposals.ts', find: 'if (this.#used > this.#start) return;', replace: '' },
    ],
  },
  {
    id: 'late-sync-confirms-all',
    pitfall: 17,
    title: 'a completed sync also marks the entries that were written after it began as durable',
    seen: 'etcd async_storage_writes_append_aba_race',
    edits: [
      {
        file: 'replica/ready-processor.ts',
        find: 'this.#raft.durable(index, term, batch);',
        replace: 'this.#raft.durable(this.#storage.log.lastIndex, this.#raft.currentTerm);',
      },
    ],
  },
  {
    id: 'acknowledged-by-later-sync',
    pitfall: 18,
    title:
      'a node sends votes and acknowledgements without waiting for the sync ' +
      'that makes them durable',
    seen: 'openraft #1960',
    edits: [
      {
        file: 'replica/ready-processor.ts',
        find: 'this.#storage.sync(() => {\n      if (messagesAfterDurable.length > 0) this.#sender.send(messagesAfterDurable);',
        replace: 'this.#sender.send(messagesAfterDurable);\n        this.#storage.sync(() => {',
      },
    ],
  },
  {
    id: 'no-noop',
    title: 'a new leader appends no no-op entry, so entries from earlier terms stay uncommitted',
    seen: 'the Raft paper, section 8; zmq-raft',
    edits: [
      {
        file: 'raft/roles/transition.ts',
        find: 'append(log, { index: termStartIndex, term: currentTerm,',
        replace: 'void (log, { index: termStartIndex, term: currentTerm,',
      },
    ],
  },
  {
    id: 'lost-tail',
    pitfall: 20,
    title: 'a lost AppendEntries message is never resent unless new entries are written',
    seen: 'etcd 8ecce32, a370b6f',
    scenario: drawScenario(67),
    edits: [
      {
        file: 'raft/retransmission.ts',
        find: 'peer.matchIndex < peer.nextIndex - 1',
        replace: 'false',
      },
    ],
  },
  {
    id: 'stuck-probe',
    pitfall: 21,
    title: 'a leader never resends a lost AppendEntries probe, so the follower never catches up',
    seen: 'openraft #1828, 6d53aa12',
    edits: [
      {
        file: 'raft/retransmission.ts',
        find: '? peer.probeSent :',
        replace: '? false :',
      },
    ],
  },
  {
    id: 'no-way-back',
    pitfall: 21,
    title:
      'a leader does not decrease `nextIndex` after a rejection, so the follower never catches up',
    seen: 'yugabyte-db #32876',
    edits: [
      {
        file: 'raft/replication.ts',
        find: 'Math.max(Math.min(hint + 1, prevLogIndex), peer.matchIndex + 1)',
        replace: 'Math.max(prevLogIndex + 1, peer.matchIndex + 1)',
      },
    ],
  },
  {
    id: 'trimmed-too-far',
    pitfall: 24,
    title: 'log compaction discards entries that no snapshot covers yet',
    seen: 'openraft 71a290cd; MicroRaft d300e13',
    edits: [
      {
        file: 'replica/snapshots/log-space.ts',
        find: 'Math.min(storage.log.snapshotIndex, raft.stableIndex,',
        replace: 'Math.min(raft.stableIndex,',
      },
    ],
  },
  {
    id: 'commit-not-told',
    pitfall: 9,
    title:
      'followers ignore the commit index in heartbeats, ' +
      'and learn of a commit only with the next entry',
    seen: 'rabbitmq/ra #607',
    edits: [
      {
        file: 'raft/roles/follower.ts',
        find: 'advanceCommitTo(state, message.leaderCommit);\n  respondToHeartbeat',
        replace: 'respondToHeartbeat',
      },
    ],
  },
  {
    id: 'proposal-overwritten',
    pitfall: 37,
    title:
      "a proposal's buffer is reused before the proposal is stored, " +
      'so a later proposal overwrites its payload',
    seen: 'sofa-jraft #1246; openraft 1d5cc706',
    edits: [
      {
        file: 'replica/proposer.ts',
        find: 'processReady();',
        replace: '',
      },
    ],
  },
];
