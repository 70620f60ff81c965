/** What is stored, what is found again, and what a snapshot leaves out. */
import type { Mutant } from '../mutant.js';
import {
  committedInOneMoment,
  partLost,
  partsTwice,
  replacedBeforeRestart,
  tailBeyondSnapshot,
  twoSnapshots,
} from './pinned-logs.js';

export const storage: readonly Mutant[] = [
  {
    id: 'conflict-kept',
    pitfall: 22,
    title: 'a follower keeps its old entries after a conflict in the log',
    seen: 'hashicorp/raft #697, for the tail of the log',
    scenario: replacedBeforeRestart,
    edits: [
      {
        file: 'storage/memory/memory-storage.js',
        find: 'this.#change({ lastIndex: keptIndex + entries.length });',
        replace:
          'this.#change({ lastIndex: Math.max(this.lastIndex, keptIndex + entries.length) });',
      },
      {
        file: 'storage/memory/memory-storage.js',
        find: 'this.#change({ lastIndex: keptIndex });',
        replace: '',
      },
    ],
  },
  {
    id: 'base-term-lost',
    pitfall: 24,
    title: 'the term before the first entry is not kept when the log is trimmed',
    seen: 'openraft 71a290cd; RedisLabs/raft #49',
    edits: [
      {
        file: 'storage/memory/memory-storage.js',
        find: 'termBeforeFirst: this.#index.termAt(last) }',
        replace: 'termBeforeFirst: 0 }',
      },
    ],
  },
  {
    id: 'snapshot-not-restored',
    pitfall: 23,
    title: 'a node that restarts does not load its snapshot',
    seen: 'RedisLabs/raft #49; camunda #15046',
    edits: [
      {
        file: 'replica/boot.js',
        find: 'if (storage.log.snapshotIndex > 0)\n        restoreSnapshot(storage, machine, bounds.restoreBytes);',
        replace: '',
      },
    ],
  },
  {
    id: 'sessions-not-in-snapshot',
    pitfall: 25,
    title: 'sessions are missing from a snapshot',
    seen: 'logcabin 445f383; nats-server 1fae6111c',
    edits: [
      {
        file: 'state-machine/snapshot/state-snapshot.js',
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
    title: 'a snapshot is labelled with the commit index instead of what was applied',
    seen: 'rabbitmq/ra #562; PySyncObj #197',
    scenario: committedInOneMoment,
    edits: [
      {
        file: 'replica/snapshots/checkpoint.js',
        find: '#begin(index, purpose) {',
        replace: '#begin(at, purpose) { const index = Math.max(at, this.#parts.raft.commitIndex);',
      },
    ],
  },
  {
    id: 'snapshot-keeps-conflict',
    pitfall: 22,
    title: 'a snapshot leaves entries in conflict with it behind it',
    seen: 'hashicorp/raft #697; openraft 674e78aa',
    scenario: tailBeyondSnapshot,
    edits: [
      {
        file: 'storage/memory/memory-storage.js',
        find: 'const continues = this.termAt(index) === term;',
        replace: 'const continues = index <= this.lastIndex;',
      },
    ],
  },
  {
    id: 'older-snapshot-installed',
    pitfall: 23,
    title: 'a snapshot that comes late takes the state back',
    seen: 'RedisLabs/raft #49; NuRaft #407; openraft eed681d5; canonical/raft #191',
    scenario: { ...partsTwice, seed: 113 },
    edits: [
      {
        file: 'raft/snapshot.js',
        find: 'if (snapshotIndex <= state.commitIndex) {',
        replace: 'if (snapshotIndex < 0) {',
      },
      // Else what is overtaken is forgotten before it is taken.
      {
        file: 'raft/snapshot.js',
        find: 'if (outbox.snapshotParts.length === 0)',
        replace: '',
      },
    ],
  },
  {
    id: 'snapshot-parts-mixed',
    pitfall: 23,
    title: 'parts of two snapshots are put together',
    seen: 'camunda #15046',
    scenario: twoSnapshots,
    edits: [
      {
        file: 'raft/snapshot.js',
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
    title: 'a snapshot that came is stored, and the old state goes on',
    seen: 'openraft dba24036',
    edits: [
      {
        file: 'replica/applier.js',
        find: 'incoming.reader.finish();',
        replace: ';',
      },
      {
        file: 'replica/applier.js',
        find: 'this.#loading = replaceState(storage, machine, stepBytes);',
        replace: ';',
      },
    ],
  },
  {
    id: 'snapshot-part-lost',
    pitfall: 26,
    title: 'a part of a snapshot that was lost is never sent again',
    seen: 'rabbitmq/ra #619, #641, e1256f81',
    scenario: partLost,
    edits: [
      {
        file: 'raft/snapshot.js',
        find: 'timers.now - sentAt >= options.electionTicksMin',
        replace: 'false',
      },
    ],
  },
  {
    id: 'uncommitted-applied',
    pitfall: 35,
    title: 'entries are applied when they are stored, not when they are committed',
    seen: '@usex/raft; braft #91',
    edits: [
      {
        file: 'replica/applier.js',
        find: 'while (this.#lastApplied < last && bytesLeft > 0) {',
        replace: 'while (this.#lastApplied < storage.log.lastIndex && bytesLeft > 0) {',
      },
      {
        file: 'replica/applier.js',
        find: 'raft.applied(this.#lastApplied);',
        replace: 'raft.applied(Math.min(this.#lastApplied, raft.commitIndex));',
      },
    ],
  },
];
