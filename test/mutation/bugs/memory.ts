/** Bugs in two ways of saving memory: partial snapshots, and keeping old entries only on disk. */
import type { Scenario } from '../../../src/lab/sim/scenario.ts';
import type { Mutant } from '../mutant.ts';
import { apart, base, campaign, crash, small, writes } from '../plan.ts';

const partial: Scenario['options'] = { ...small, partialBytesMin: 100 };

/** No old revisions are kept, and all nodes repeatedly crash together between two checkpoints. */
const allEndAtOnce: Scenario = {
  ...base,
  options: { ...partial, store: { historyBytes: 0 }, checkpointBytes: 2 ** 12 },
  faults: [1_200, 1_900, 2_600].map((at) => crash(at, at + 20, 'n1', 'n2', 'n3')),
  operations: writes({ at: 600, count: 400, everyMs: 6, bytes: 100, keys: 8 }),
  safetyMs: 3_500,
};

/** n3 reconnects after the last write, to a new leader that has a partial snapshot. */
const behindPartialSnapshots: Scenario = {
  ...base,
  options: partial,
  faults: [
    campaign(100, 'n1'),
    apart(1_000, 2_500, ['n3'], ['n1', 'n2']),
    crash(2_400, 2_900, 'n1'),
  ],
  operations: writes({ at: 1_100, count: 200, everyMs: 5, node: 'n1', bytes: 1_000, keys: 4 }),
  safetyMs: 3_000,
};

/** n3 misses many log entries, and some of them are corrupted on the leader's disk. */
const spoiledBehindTheCache: Scenario = {
  ...base,
  options: { ...base.options, checkpointBytes: 2 ** 18, disk: { segmentBytes: 2 ** 17 } },
  faults: [
    campaign(100, 'n1'),
    crash(600, 2_000, 'n3'),
    {
      at: 850,
      until: 900,
      fault: { kind: 'disk', nodes: ['n1'], faults: { seed: 1, flipChance: 1, silentMax: 3 } },
    },
  ],
  operations: writes({ at: 800, count: 100, everyMs: 5, bytes: 1_000 }),
  safetyMs: 2_500,
};

const seen = 'a risk of partial snapshots';

export const memory: readonly Mutant[] = [
  {
    id: 'partial-snapshot-unpinned',
    pitfall: 25,
    title:
      'history compaction frees key versions that a partial snapshot refers to instead of copying',
    seen,
    scenario: allEndAtOnce,
    edits: [
      {
        file: 'state-machine/snapshot/partial-snapshot.ts',
        find: 'history.pin(owner, from);',
        replace: '',
      },
    ],
  },
  {
    id: 'partial-snapshot-sent',
    pitfall: 25,
    title:
      "a leader sends a follower a partial snapshot, which refers to keys in the leader's memory",
    seen,
    scenario: behindPartialSnapshots,
    edits: [
      {
        file: 'storage/memory/memory-storage.ts',
        find: 'this.#bounds.current.isPartial ? undefined :',
        replace: '',
      },
    ],
  },
  {
    id: 'partial-snapshot-stays',
    pitfall: 26,
    title:
      'a leader that receives no writes never takes the full snapshot that a ' +
      'follower is waiting for',
    seen,
    scenario: behindPartialSnapshots,
    edits: [
      {
        file: 'replica/snapshots/partial-checkpoints.ts',
        find: '(this.#newest && this.#isFullSnapshotAwaited)',
        replace: 'false',
      },
    ],
  },
  {
    id: 'old-entry-unchecked',
    pitfall: 38,
    title:
      'a leader reads an old entry back from disk and replicates it without ' +
      'checking it for corruption',
    seen: 'Jepsen, NATS 2.12.1',
    scenario: spoiledBehindTheCache,
    edits: [
      {
        file: 'storage/wal/disk-log.ts',
        find: 'isEntryAt(record, row, directoryId)',
        replace: 'true',
      },
    ],
  },
];
