/** Bugs in how the write-ahead log and snapshots are persisted to disk. */
import type { Mutant } from '../mutant.ts';
import {
  failedBeforePowerLoss,
  powerAfterSnapshot,
  powerAgainAndAgain,
  rotInTheMiddle,
} from './pinned-disks.ts';
import { replacedBeforeRestartOnDisk, tailBeyondSnapshotOnDisk } from './pinned-logs.ts';

export const disks: readonly Mutant[] = [
  {
    id: 'log-not-synced',
    pitfall: 38,
    title: 'log writes are treated as durable without calling fdatasync',
    seen: 'Jepsen: NATS 2.12.1; etcd-io/etcd #14143',
    edits: [
      {
        file: 'storage/wal/wal.ts',
        find: 'this.#file.sync();\n    this.#durableTo',
        replace: 'this.#durableTo',
      },
    ],
  },
  {
    id: 'sync-failure-ignored',
    pitfall: 39,
    title: 'a node ignores a failed sync of its log and keeps running',
    seen: 'nats-server 860e23645; the fsync of PostgreSQL in 2018',
    scenario: { ...failedBeforePowerLoss, seed: 2 },
    edits: [
      {
        file: 'storage/wal/wal.ts',
        find: 'this.#file.sync();\n    this.#durableTo',
        replace: 'try { this.#file.sync(); } catch { }\n        this.#durableTo',
      },
    ],
  },
  {
    id: 'write-failure-ignored',
    pitfall: 39,
    title: 'a node ignores a failed write to its log and keeps running',
    seen: 'hashicorp/raft #503; nats-server 860e23645',
    scenario: { ...failedBeforePowerLoss, seed: 2 },
    edits: [
      {
        file: 'storage/wal/wal.ts',
        find: 'this.#file.write(this.#staging.subarray(0, this.#staged), this.#writtenTo);',
        replace:
          'try { this.#file.write(this.#staging.subarray(0, this.#staged), this.#writtenTo); } ' +
          'catch { }',
      },
    ],
  },
  {
    id: 'acknowledged-before-sync',
    pitfall: 17,
    title: 'the storage reports a sync as complete before the sync has started',
    seen: 'etcd-io/etcd #14370; rabbitmq/ra 324d9bc5',
    edits: [
      {
        file: 'storage/file-storage.ts',
        find: 'this.#waiting.push(done);',
        replace: 'done();\n        this.#waiting.push(done);',
      },
    ],
  },
  {
    id: 'vote-record-before-term',
    pitfall: 2,
    title:
      'the term and the vote are synced to disk separately, ' +
      'so a power loss can persist only the vote',
    seen: 'hashicorp/raft #661; willemt/raft #47; ClickHouse #111454',
    edits: [
      {
        file: 'storage/file-storage.ts',
        find: 'this.log.saveHardState(hardState);',
        replace:
          'const old = this.log.hardState.currentTerm;\n' +
          '        this.log.saveHardState(hardState);\n' +
          '        if (hardState.votedFor && hardState.currentTerm > old) {\n' +
          '            const half = { currentTerm: old, votedFor: hardState.votedFor };\n' +
          '            this.#wal.saveHardState(half);\n' +
          '            this.#wal.sync();\n' +
          '        }',
      },
    ],
  },
  {
    id: 'vote-not-logged',
    pitfall: 1,
    title: 'a node keeps its vote in memory and never persists it',
    seen: 'PySyncObj #84, #202; seaweedfs/raft #9',
    edits: [
      {
        file: 'storage/wal/wal-record.ts',
        find: 'Buffer.concat([numbers(currentTerm), Buffer.from(votedFor)])',
        replace: 'numbers(currentTerm)',
      },
    ],
  },
  {
    id: 'corruption-taken-for-torn',
    pitfall: 38,
    title:
      'a corrupt record in the middle of the log is mistaken for a torn write, ' +
      'which truncates the log',
    seen: 'etcd-io/etcd #14143; Jepsen: NATS 2.12.1',
    scenario: rotInTheMiddle,
    edits: [
      {
        file: 'storage/wal/wal-record.ts',
        find: "isClaimed ? 'corrupt' : 'torn'",
        replace: "'torn'",
      },
      // The synced offset in the segment's header would reveal the truncation.
      { file: 'storage/wal/wal-recovery.ts', find: 'end.offset < syncedEnd', replace: 'false' },
    ],
  },
  {
    id: 'checksum-not-compared',
    pitfall: 38,
    title: 'log records are accepted without verifying their checksums',
    seen: 'PySyncObj; a classic mistake',
    edits: [
      {
        file: 'storage/wal/wal-record.ts',
        find: 'if (crc !== bytes.readUInt32LE(offset))',
        replace: 'if (crc < 0)',
      },
    ],
  },
  {
    id: 'torn-tail-left',
    pitfall: 19,
    title: 'recovery does not erase the remains of a torn write after the end of the log',
    seen: 'rabbitmq/ra #562',
    safeguard:
      'a record is valid only at its original position, ' +
      'and only if it directly follows the previous record',
    edits: [
      {
        file: 'storage/wal/wal.ts',
        find: 'file.write(active.bytes.subarray(durableOffset, zeroFrom), durableOffset);',
        replace: '',
      },
      {
        file: 'storage/wal/wal.ts',
        find: 'active.bytes.fill(0, offset, zeroFrom);',
        replace: '',
      },
    ],
  },
  {
    id: 'segment-name-not-synced',
    pitfall: 2,
    title:
      'entries are written to a new log segment without syncing the directory that contains it',
    seen: 'LevelDB and many later systems; willemt/raft #47',
    scenario: powerAgainAndAgain,
    edits: [
      {
        file: 'storage/wal/wal-segment.ts',
        find: 'this.#fs.syncDirectory(this.#directory);\n    return',
        replace: 'return',
      },
    ],
  },
  {
    id: 'snapshot-not-synced',
    pitfall: 38,
    title: 'a snapshot file is renamed to its final name before its contents are synced',
    seen: 'ClickHouse #111454; nats-server, lost stream snapshots',
    edits: [
      {
        file: 'storage/snapshot/piece-file.ts',
        find: 'this.#writeHead();\n    this.#file.sync();',
        replace: 'this.#writeHead();',
      },
    ],
  },
  {
    id: 'snapshot-name-not-synced',
    pitfall: 23,
    title: 'the log relies on a new snapshot file whose directory entry has not been synced',
    seen: 'canonical/raft #191 (the same race in different code)',
    edits: [
      {
        file: 'storage/snapshot/piece-file.ts',
        find: 'this.#fs.syncDirectory(dirname(this.#paths.path));',
        replace: '',
      },
    ],
  },
  {
    id: 'old-files-removed-early',
    pitfall: 26,
    title:
      'old snapshots are deleted before the log durably records the snapshot that replaces them',
    seen: 'rabbitmq/ra #619; PySyncObj #197',
    scenario: { ...powerAfterSnapshot, seed: 11 },
    edits: [
      {
        file: 'storage/file-storage.ts',
        find:
          'this.#fallbackIndex = continues ' +
          '&& !hasShrunk && !this.disk.isScarce ? before : index;',
        replace:
          'this.#fallbackIndex = before;\n' +
          '        for (const name of listSnapshots(this.#fs, this.#options.directory))\n' +
          '            if (name.index < index)\n' +
          '                this.#fs.remove(snapshotPath(this.#options.directory, name));\n' +
          '        this.#fs.syncDirectory(this.#options.directory);',
      },
    ],
  },
  {
    id: 'snapshot-not-logged',
    pitfall: 19,
    title: 'the write-ahead log does not record that a snapshot has replaced its entries',
    seen: 'rabbitmq/ra #562; PySyncObj #197',
    edits: [
      {
        file: 'storage/file-storage.ts',
        find: 'this.#attempt(writingSnapshot, () => this.#logBounds({ continues }));',
        replace: '',
      },
    ],
  },
  {
    id: 'snapshot-keeps-conflict-on-disk',
    pitfall: 22,
    title:
      'after installing a snapshot, a node with disk storage keeps log entries that ' +
      'conflict with the snapshot',
    seen: 'hashicorp/raft #697; openraft 674e78aa',
    scenario: tailBeyondSnapshotOnDisk,
    edits: [
      {
        file: 'storage/file-storage.ts',
        find: 'const continues = this.log.termAt(index) === term;',
        replace: 'const continues = index <= this.log.lastIndex;',
      },
      {
        // The in-memory log tells the on-disk log where to start, and would mask the bug.
        file: 'storage/memory/memory-storage.ts',
        find: 'const continues = this.termAt(index) === term;',
        replace: 'const continues = index <= this.lastIndex;',
      },
    ],
  },
  {
    id: 'truncation-not-replayed',
    pitfall: 12,
    title: 'log entries that were truncated after a conflict reappear when the node restarts',
    seen: 'openraft 9540c904; PySyncObj; nats-server f871570fb',
    scenario: replacedBeforeRestartOnDisk,
    edits: [
      {
        file: 'storage/wal/wal-recovery.ts',
        find: 'this.#lastIndex = index;',
        replace: 'this.#lastIndex = Math.max(index, this.#lastIndex);',
      },
      {
        file: 'storage/wal/wal-recovery.ts',
        find: 'this.#rows.length = index - first;\n    this.#rows.push(row);',
        replace: 'this.#rows[index - first] = row;',
      },
    ],
  },
  {
    id: 'base-term-not-logged',
    pitfall: 24,
    title: 'after a restart, a node has lost the term of the entry that precedes its compacted log',
    seen: 'openraft 71a290cd; RedisLabs/raft #49',
    edits: [
      {
        file: 'storage/wal/wal-record.ts',
        find: 'termBeforeFirst: numberAt(bytes, at + 2 * f64),',
        replace: 'termBeforeFirst: 0,',
      },
    ],
  },
  {
    id: 'lost-directory-begins-anew',
    pitfall: 38,
    title: 'a node whose data directory was lost restarts with empty state and votes in elections',
    seen: 'Jepsen: NATS 2.12.1; etcd-io/etcd #14143',
    edits: [
      {
        file: 'storage/open-log.ts',
        find: 'if (hasRun)',
        replace: 'if (false)',
      },
    ],
  },
];
