/**
 * Tests the simulator's `FileDisk`, which runs the real write-ahead log on a simulated file system
 * with faults. It compares what a node recovers with a `StorageSummary` of what the node wrote, and
 * reports any unexplained difference as a violation. `SummaryHistory` keeps the summaries of the
 * last few syncs, and `isExpectedError()` tells whether an injected fault explains an error.
 */
import test from 'ava';
import { Prng } from '../../../src/base/prng.ts';
import { FileDisk } from '../../../src/lab/sim/disk/file-disk.ts';
import { StorageSummary, SummaryHistory } from '../../../src/lab/sim/disk/storage-summary.ts';
import type { Storage } from '../../../src/storage/index.ts';
import { testConformance } from '../../storage/conformance.ts';
import { makeEntry } from '../../storage/model.ts';

interface Created {
  readonly disk: FileDisk;
  readonly reports: string[];
  readonly reached: string[];
}

function createDisk(seed = 1): Created {
  const reports: string[] = [];
  const reached: string[] = [];
  const disk = new FileDisk({
    nodeId: 'n1',
    sizes: { logBytesMax: 2 ** 16, entryBytesMax: 512, entriesMax: 256, snapshotBytesMax: 4096 },
    segmentBytes: 4096,
    watch: {
      append: () => {},
      recovered: () => {},
      countCoverage: (what) => reached.push(what),
    },
    prng: new Prng(seed),
    report: (invariant, text) => reports.push(`${invariant}: ${text}`),
  });
  return { disk, reports, reached };
}

function write(storage: Storage, from: number, through: number, term = 1): void {
  for (let index = from; index <= through; index += 1) {
    storage.append([makeEntry(index, term, 16)]);
    storage.sync(() => {});
  }
}

testConformance('a simulated directory', (limits) => {
  const disk = new FileDisk({
    nodeId: 'n1',
    sizes: {
      logBytesMax: limits.logBytes,
      entryBytesMax: limits.logBytes / 8,
      entriesMax: limits.entries,
      snapshotBytesMax: limits.snapshotBytes,
    },
    segmentBytes: 4096,
    watch: { append: () => {}, recovered: () => {}, countCoverage: () => {} },
    prng: new Prng(1),
    report: (_invariant, text) => {
      throw new Error(text);
    },
  });
  let last: Storage | undefined;
  return {
    open: () => {
      // The conformance suite restarts without a sync and expects all data to be there.
      last?.sync(() => {});
      disk.crash();
      last = disk.open();
      return last;
    },
  };
});

test('synced entries survive a power failure at any disk operation', (t) => {
  for (let changes = 1; changes < 60; changes += 1) {
    const { disk, reports } = createDisk(changes);
    const storage = disk.open();
    write(storage, 1, 5);
    disk.armPowerLoss(changes);
    let acknowledged = 5;

    t.throws(
      () => {
        for (let index = 6; ; index += 1) {
          storage.append([makeEntry(index, 1, 16)]);
          storage.sync(() => {
            acknowledged = index;
          });
        }
      },
      { code: 'RAFT_STORAGE_FAILED' },
    );
    t.true(disk.isPowerless);
    disk.crash();

    t.true(disk.open().log.lastIndex >= acknowledged);
    t.deepEqual(reports, []);
  }
});

test('opening a lost directory fails with RAFT_STORAGE_LOST, which isExpectedError() accepts', (t) => {
  const { disk } = createDisk();
  write(disk.open(), 1, 3);
  disk.crash();
  disk.lose();

  const error = t.throws(() => disk.open(), { code: 'RAFT_STORAGE_LOST' });
  t.true(disk.isExpectedError(error));
});

test('a log that is corrupted in the middle fails to open, which is not reported as a violation', (t) => {
  let refused = 0;
  for (let seed = 0; seed < 40; seed += 1) {
    const { disk, reports } = createDisk(seed);
    write(disk.open(), 1, 30);
    disk.crash();
    t.true(disk.rot(new Prng(seed)));
    try {
      t.is(disk.open().log.lastIndex, 30);
    } catch (error) {
      t.true(disk.isExpectedError(error));
      refused += 1;
    }
    t.deepEqual(reports, []);
  }
  t.true(refused > 20, `${refused}`);
});

test('corrupting a log that ends with an unsynced write does not cause a false violation @slow', (t) => {
  for (let seed = 0; seed < 200; seed += 1) {
    const { disk, reports } = createDisk(seed);
    const storage = disk.open();
    write(storage, 1, 3);
    storage.append([makeEntry(4, 1, 16)]);
    disk.crash();
    disk.rot(new Prng(seed));
    try {
      disk.open();
    } catch (error) {
      t.true(disk.isExpectedError(error));
    }
    t.deepEqual(reports, [], `seed ${seed}`);
  }
});

test('isExpectedError() accepts a storage error from a failing disk, but not from a healthy one', (t) => {
  const { disk } = createDisk();
  const storage = disk.open();
  const error = Object.assign(new Error('any'), { code: 'RAFT_STORAGE_FAILED' });
  t.false(disk.isExpectedError(error));

  disk.fail({ errorChance: 1 });
  storage.append([makeEntry(1, 1, 16)]);
  t.throws(() => storage.sync(() => t.fail()), { code: 'RAFT_STORAGE_FAILED' });

  t.true(disk.isExpectedError(error));
});

test('takeStalledMs() returns the time for which the disk stalled, and then resets it', (t) => {
  const { disk } = createDisk();
  const storage = disk.open();
  disk.fail({ stallChance: 1, stallMs: 7 });

  write(storage, 1, 1);

  t.true(disk.takeStalledMs() >= 7);
  t.is(disk.takeStalledMs(), 0);
});

test('SummaryHistory accepts a recovered state from a few syncs ago, but not an older one', (t) => {
  const history = new SummaryHistory();
  for (let index = 1; index <= 9; index += 1) {
    history.write((mirror) => mirror.append([makeEntry(index, 1, 8)]));
    history.endSync();
  }
  const upTo = (lastIndex: number): StorageSummary => {
    const summary = new StorageSummary();
    for (let index = 1; index <= lastIndex; index += 1) summary.append([makeEntry(index, 1, 8)]);
    return summary;
  };

  t.true(history.matchesRecentState(upTo(8), 1));
  t.false(history.matchesRecentState(upTo(7), 1));
  t.true(history.matchesRecentState(upTo(6), 3));
  t.false(history.matchesRecentState(upTo(3), 9));
});

test('differenceFrom() describes the entry or vote in which two summaries differ', (t) => {
  const summary = new StorageSummary();
  summary.saveHardState({ currentTerm: 2, votedFor: 'n1' });
  summary.append([makeEntry(1, 1, 8), makeEntry(2, 2, 8)]);
  const other = StorageSummary.of(summary);
  t.is(summary.differenceFrom(other, false), undefined);

  other.append([makeEntry(2, 1, 8)]);
  t.is(summary.differenceFrom(other, false), 'term 1 for entry 2, not 2');
  other.saveHardState({ currentTerm: 2, votedFor: 'n2' });
  t.regex(
    summary.differenceFrom(other, false) ?? '',
    /a vote for n2 instead of term 2 and a vote for n1/,
  );

  summary.saveSnapshot({ index: 2, term: 2 });
  t.regex(summary.differenceFrom(StorageSummary.of(summary), false) ?? 'none', /none/);
});
