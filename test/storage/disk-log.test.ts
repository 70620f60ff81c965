/**
 * Tests the on-disk log when its older entries are no longer cached in memory and must be read from
 * the segment files that the log is divided into.
 */
import test from 'ava';
import { SimulatedDisk } from '../../src/lab/sim/disk/simulated-disk.ts';
import {
  type FileStorageOptions,
  openFileStorage,
  type Storage,
  saveSnapshot,
} from '../../src/storage/index.ts';
import { segmentPath } from '../../src/storage/wal/wal-segment.ts';
import { makeEntry } from './model.ts';

const directory = '/node';
const sizes = { logBytesMax: 2 ** 18, entryBytesMax: 1_024, segmentBytes: 2 ** 14 };

function opened(options: Partial<FileStorageOptions> = {}) {
  const disk = new SimulatedDisk();
  const open = (): Storage =>
    openFileStorage({ ...sizes, directory, directoryId: 1, fileSystem: disk, ...options });
  return { disk, open, storage: open() };
}

const entryAt = (index: number, term = 1) => makeEntry(index, term, (index * 37) % 1_000);

function append(storage: Storage, count: number, term = 1): void {
  for (let done = 0; done < count; done += 1) {
    storage.append([entryAt(storage.log.lastIndex + 1, term)]);
    storage.sync(() => {});
  }
}

function wrongEntries({ log }: Storage): number[] {
  const wrong = log.headers().filter(({ index, term }) => {
    const { bytes, start, end } = log.payload(index);
    return start % 8 !== 0 || !bytes.subarray(start, end).equals(entryAt(index, term).payload);
  });
  return wrong.map(({ index }) => index);
}

test('old entries are read correctly from their segments, including after a log conflict and a restart', (t) => {
  const { storage, open } = opened();
  append(storage, 200);
  t.deepEqual(wrongEntries(storage), []);

  storage.append([entryAt(120, 2)]);
  append(storage, 100, 2);
  saveSnapshot(storage, { index: 50, term: 1, bytes: Uint8Array.of(1) });
  storage.trim(50);

  t.deepEqual([storage.log.firstIndex, storage.log.lastIndex], [51, 220]);
  t.deepEqual(wrongEntries(storage), []);
  storage.close();
  t.deepEqual(wrongEntries(open()), []);
});

test('an entry stays readable from memory until its write to the file system has completed', (t) => {
  const { storage } = opened({ whenDone: () => {} });

  append(storage, 200);

  t.is(storage.log.lastIndex, 200);
  t.deepEqual(wrongEntries(storage), []);
});

test('reading an old entry that is corrupt on disk throws RAFT_STORAGE_CORRUPT, and so do later appends', (t) => {
  const { storage, disk } = opened();
  append(storage, 200);
  const path = segmentPath(directory, 1);
  using file = disk.open(path, 'existing');
  file.write(Buffer.from('damage'), 8_000);

  const error = t.throws(() => wrongEntries(storage), { code: 'RAFT_STORAGE_CORRUPT' });

  t.true(error.message.includes(path) && error.message.includes('balsa log rebuild'));
  t.throws(() => storage.append([entryAt(201)]), { is: error });
});

test('reading an old entry whose segment file was deleted throws RAFT_STORAGE_LOST', (t) => {
  const { storage, disk } = opened();
  append(storage, 200);

  disk.remove(segmentPath(directory, 1));

  t.throws(() => storage.log.payload(1), { code: 'RAFT_STORAGE_LOST' });
});

test("with the logGrows option, the log's capacity grows with the snapshot size and is kept after a restart", (t) => {
  const rooms = [true, false].map((logGrows) => {
    const { storage, open } = opened({ logGrows });
    saveSnapshot(storage, { index: 1, term: 1, bytes: new Uint8Array(2 ** 20) });
    const { logBytesMax } = storage.usage;
    storage.close();
    return [logBytesMax, open().usage.logBytesMax];
  });

  t.deepEqual(rooms, [
    [2 ** 21, 2 ** 21],
    [2 ** 18, 2 ** 18],
  ]);
});
