/** Bugs in storing and restoring the log, and in taking, sending and installing snapshots. */
import type { Mutant } from '../mutant.ts';
import {
  committedInOneMoment,
  partLost,
  partsTwice,
  replacedBeforeRestart,
  tailBeyondSnapshot,
  twoSnapshots,
} from './pinned-logs.ts';

export const storage: readonly Mutant[] = [
  {
    id: 'conflict-kept',
    pitfall: 22,
    title:
      'after a log conflict, a follower keeps its old entries beyond those that ' +
      'the leader overwrote',
    seen: 'hashicorp/raft #697 (adapted to the tail of the log)',
    scenario: replacedBeforeRestart,
    edits: [
      {
        file: 'storage/memory/memory-storage.ts',
        find: 'this.#change({ lastIndex: keptIndex + entries.length });',
        replace:
          'this.#change({ lastIndex: Math.max(this.lastIndex, keptIndex + entries.length) });',
      },
      {
        file: 'storage/memory/memory-storage.ts',
        find: 'this.#change({ lastIndex: keptIndex });',
        replace: '',
      },
    ],
  },
  {
    id: 'base-term-lost',
    pitfall: 24,
    title: 'log compaction loses the term of the last discarded entry',
    seen: 'openraft 71a290cd; RedisLabs/raft #49',
    edits: [
      {
        file: 'storage/memory/memory-storage.ts',
        find: 'termBeforeFirst: this.#index.termAt(last) }',
        replace: 'termBeforeFirst: 0 }',
      },
    ],
  },
  {
    id: 'snapshot-not-restored',
    pitfall: 23,
    title: 'a restarting node does not load its snapshot',
    seen: 'RedisLabs/raft #49; camunda #15046',
    edits: [
      {
        file: 'replica/boot.ts',
        find: 'if (storage.log.snapshotIndex > 0) restoreSnapshot(storage, machine, bounds.restoreBytes);',
        replace: '',
      },
    ],
  },
  {
    id: 'sessions-not-in-snapshot',
    pitfall: 25,
    title: 'a snapshot does not include the client sessions',
    seen: 'logcabin 445f383; nats-server 1fae6111c',
    edits: [
      {
        file: 'state-machine/snapshot/state-snapshot.ts',
        find: 'const { lastClientId, snapshot: rows } = state.sessions;',
        replace:
          'const { lastClientId } = state.sessions; ' +
          'const rows = Object.assign([], { rowCount: 0 });',
      },
    ],
  },
  {
    id: 'stale-snapshot-index',
    pitfall: 19,
    title: 'a snapshot is labeled with the commit index instead of the last applied index',
    seen: 'rabbitmq/ra #562; PySyncObj #197',
    scenario: committedInOneMoment,
    edits: [
      {
        file: 'replica/snapshots/checkpoint.ts',
        find: "#begin(index: number, purpose: 'checkpoint' | 'export'): void {",
        replace: '#begin(at, purpose) { const index = Math.max(at, this.#parts.raft.commitIndex);',
      },
    ],
  },
  {
    id: 'snapshot-keeps-conflict',
    pitfall: 22,
    title: 'after installing a snapshot, a node keeps log entries that conflict with the snapshot',
    seen: 'hashicorp/raft #697; openraft 674e78aa',
    scenario: tailBeyondSnapshot,
    edits: [
      {
        file: 'storage/memory/memory-storage.ts',
        find: 'const continues = this.termAt(index) === term;',
        replace: 'const continues = index <= this.lastIndex;',
      },
    ],
  },
  {
    id: 'older-snapshot-installed',
    pitfall: 23,
    title: 'a follower installs a delayed, outdated snapshot, which rolls back its state',
    seen: 'RedisLabs/raft #49; NuRaft #407; openraft eed681d5; canonical/raft #191',
    scenario: { ...partsTwice, seed: 113 },
    edits: [
      {
        file: 'raft/snapshot.ts',
        find: 'if (snapshotIndex <= state.commitIndex) {',
        replace: 'if (snapshotIndex < 0) {',
      },
      // Without this edit, superseded parts are discarded before they are collected.
      {
        file: 'raft/snapshot.ts',
        find: 'if (outbox.snapshotParts.length === 0)',
        replace: '',
      },
    ],
  },
  {
    id: 'snapshot-parts-mixed',
    pitfall: 23,
    title: 'a follower assembles a snapshot from chunks of two different snapshots',
    seen: 'camunda #15046',
    scenario: twoSnapshots,
    edits: [
      {
        file: 'raft/snapshot.ts',
        find:
          'known?.from === message.from && ' +
          'known.index === snapshotIndex && known.term === snapshotTerm',
        replace: 'known !== undefined',
      },
    ],
  },
  {
    id: 'snapshot-state-left',
    pitfall: 25,
    title: 'a follower stores a received snapshot but does not load it into its state machine',
    seen: 'openraft dba24036',
    edits: [
      {
        file: 'replica/applier.ts',
        find: 'incoming.reader.finish();',
        replace: ';',
      },
      {
        file: 'replica/applier.ts',
        find: 'this.#loading = replaceState(storage, machine, stepBytes);',
        replace: ';',
      },
    ],
  },
  {
    id: 'snapshot-part-lost',
    pitfall: 26,
    title: 'a leader never resends a lost snapshot chunk',
    seen: 'rabbitmq/ra #619, #641, e1256f81',
    scenario: partLost,
    edits: [
      {
        file: 'raft/snapshot.ts',
        find: 'timers.now - sentAt >= options.electionTicksMin',
        replace: 'false',
      },
    ],
  },
  {
    id: 'uncommitted-applied',
    pitfall: 35,
    title: 'a node applies entries as soon as they are stored, before they are committed',
    seen: '@usex/raft; braft #91',
    edits: [
      {
        file: 'replica/applier.ts',
        find: 'while (this.lastApplied < last && bytesLeft > 0) {',
        replace: 'while (this.lastApplied < storage.log.lastIndex && bytesLeft > 0) {',
      },
      {
        file: 'replica/applier.ts',
        find: 'raft.applied(this.lastApplied);',
        replace: 'raft.applied(Math.min(this.lastApplied, raft.commitIndex));',
      },
    ],
  },
];
