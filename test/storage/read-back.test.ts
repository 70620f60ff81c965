/**
 * Tests `Storage.verify()`, which checks in small steps that a running node's files can still be
 * read and written. A segment is one of the files that the log is divided into. Trimming deletes
 * the log entries that a snapshot covers.
 */
import test from 'ava';
import { SimulatedDisk } from '../../src/lab/sim/disk/simulated-disk.ts';
import { FaultyFileSystem } from '../../src/storage/file-system/faulty.ts';
import { openFileStorage, type Storage, saveSnapshot } from '../../src/storage/index.ts';
import { RowReader, recoverState } from '../../src/storage/recovery.ts';
import { verifyLog } from '../../src/storage/wal/log-inspection.ts';
import { segmentPath } from '../../src/storage/wal/wal-segment.ts';

const directory = '/node';

function append(storage: Storage, count: number, byteLength: number): void {
  for (let left = count; left > 0; left -= 1) {
    const index = storage.log.lastIndex + 1;
    const payload = Buffer.alloc(byteLength, index);
    storage.append([{ index, term: 1, kind: 'command', byteLength, payload }]);
  }
  storage.sync(() => {});
}

function filled({ segmentBytes = 2_048, count = 12, byteLength = 300 } = {}) {
  const disk = new SimulatedDisk();
  const fileSystem = new FaultyFileSystem(disk, () => {});
  const sizes = { segmentBytes, entryBytesMax: byteLength };
  const storage = openFileStorage({ ...sizes, directory, directoryId: 7, fileSystem });
  storage.saveHardState({ currentTerm: 1 });
  append(storage, count, byteLength);
  saveSnapshot(storage, { index: 2, term: 1, bytes: Buffer.alloc(100, 1) });
  storage.sync(() => {});
  return { disk, fileSystem, storage };
}

function fails(work: () => unknown): boolean {
  try {
    work();
    return false;
  } catch (error) {
    if (error.code === 'RAFT_STORAGE_CORRUPT') return true;
    throw error;
  }
}

test('verify() detects every flipped bit that would make the next startup fail', (t) => {
  const { disk, storage } = filled();
  let found = 0;

  for (const name of disk.list(directory).filter((one) => one !== 'next.wal')) {
    const path = `${directory}/${name}`;
    for (let at = 0; at < Math.min(1_200, disk.open(path, 'existing').size()); at += 37) {
      disk.damage(path, at, 1);
      const isDamage = fails(() => verifyLog(directory, disk));
      if (isDamage)
        t.true(
          fails(() => [...storage.verify()]),
          `${name} at ${at}`,
        );
      found += Number(isDamage);
      disk.damage(path, at, 1);
    }
  }

  t.true(found > 50);
  t.notThrows(() => [...storage.verify()]);
});

test('verify() reads in small steps, and tolerates appends and trims between them', (t) => {
  const { storage } = filled({ segmentBytes: 2 ** 20, count: 12, byteLength: 200_000 });
  const steps = [...storage.verify()].length;

  for (const _ of storage.verify()) {
    append(storage, 3, 200_000);
    const index = storage.log.lastIndex;
    saveSnapshot(storage, { index, term: 1, bytes: Buffer.alloc(100, 1) });
    storage.trim(index);
  }

  t.true(steps >= 12);
});

test('a file that is deleted and zeroed while verify() reads it is not reported as corrupt', (t) => {
  const sizes = { segmentBytes: 2 ** 20, count: 12, byteLength: 200_000 };
  const { disk, storage } = filled(sizes);
  const steps = storage.verify();
  for (let step = 0; step < 6; step += 1) steps.next();
  const files = disk.list(directory).map((name) => disk.open(`${directory}/${name}`, 'existing'));

  for (let round = 0; round < 3; round += 1) {
    append(storage, 6, 200_000);
    const index = storage.log.lastIndex;
    saveSnapshot(storage, { index, term: 1, bytes: Buffer.alloc(100, 1) });
    storage.trim(index);
    storage.sync(() => {});
  }
  const removed = files.filter(({ path }) => !disk.exists(path) && !path.endsWith('next.wal'));
  for (const file of removed) file.write(Buffer.alloc(file.size()), 0);

  t.true(removed.length >= 3);
  t.notThrows(() => [...steps]);
});

test('a snapshot is no longer readable once its deletion was requested, even if the file still exists', (t) => {
  const { fileSystem, storage } = filled();
  fileSystem.remove = () => {};

  for (const index of [3, 4]) saveSnapshot(storage, { index, term: 1, bytes: Buffer.alloc(9) });
  storage.sync(() => {});

  const lengths = [2, 3, 4].map((index) => storage.snapshots.part({ index, term: 1 }, 0, 99));
  t.deepEqual(
    lengths.map((part) => part?.bytes.length),
    [undefined, 9, 9],
  );
});

test('verify() throws RAFT_STORAGE_FAILED if the disk rejects writes', (t) => {
  const { fileSystem, storage } = filled();
  fileSystem.faults = { fullChance: 1 };

  t.throws(() => [...storage.verify()], { code: 'RAFT_STORAGE_FAILED' });
});

test('reading an entry throws RAFT_STORAGE_CORRUPT if its segment was truncated after recovery', (t) => {
  const { disk, storage } = filled();
  storage.close();
  const { wal } = recoverState(disk, directory);
  const [row] = wal.rows;
  const read = (): Buffer => {
    using reader = new RowReader(disk, directory, wal);
    return reader.read(row);
  };
  t.deepEqual(read(), Buffer.alloc(300, row.index));

  const path = segmentPath(directory, row.sequence);
  disk.remove(path);
  using file = disk.open(path, 'create');
  file.write(Buffer.alloc(row.start + 1), 0);

  t.throws(read, { code: 'RAFT_STORAGE_CORRUPT' });
});
