/**
 * Tests snapshot files: recovery when one is truncated, corrupt or from another node, and how they
 * are written, read and deleted. A file consists of checksummed pieces, while callers write and
 * read a snapshot in parts of any size. A "pitfall" is a numbered category of bugs in
 * docs/internals/mutation-tests.md.
 */
import { mock } from 'node:test';
import test from 'ava';
import * as fc from 'fast-check';
import { SimulatedDisk } from '../../src/lab/sim/disk/simulated-disk.ts';
import { openFileStorage, type Storage, verifyLog } from '../../src/storage/index.ts';
import { snapshotPath } from '../../src/storage/snapshot/snapshot-files.ts';
import { loadSnapshot, saveSnapshot } from '../../src/storage/storage.ts';
import { times } from '../support/soak.ts';
import { makeEntry } from './model.ts';

const options = {
  directory: '/node',
  directoryId: 41,
  logBytesMax: 16_384,
  entriesMax: 64,
  entryBytesMax: 64,
  snapshotBytesMax: 64,
  segmentBytes: 1_024,
};
const older = snapshotPath('/node', { index: 20, term: 1 });
const newest = snapshotPath('/node', { index: 30, term: 1 });
/**
 * The size of a snapshot file: the header with the directory id, 60 bytes of state, and a checksum.
 */
const fileBytes = 56 + 60 + 8;

function open(fileSystem: SimulatedDisk, directoryId: number = options.directoryId): Storage {
  return openFileStorage({ ...options, directoryId, fileSystem });
}

/** Returns a disk with 40 entries and two snapshots. */
function write(directoryId: number = options.directoryId): SimulatedDisk {
  const disk = new SimulatedDisk();
  const storage = open(disk, directoryId);
  for (let index = 1; index <= 40; index += 1) storage.append([makeEntry(index, 1, 64)]);
  for (const index of [20, 30]) {
    saveSnapshot(storage, { index, term: 1, bytes: new Uint8Array(60).fill(index) });
    storage.trim(index);
    storage.sync(() => {});
  }
  storage.close();
  return disk;
}

/** Describes the snapshot that a node starts from, or the error that prevents it from starting. */
function beginning(disk: SimulatedDisk): string {
  try {
    const storage = open(disk.clone());
    return `${storage.log.snapshotIndex} with ${loadSnapshot(storage)?.bytes[0]}`;
  } catch (error) {
    const { code, message } = error as Error & { code: string };
    return `${code} ${/\/(\d+)-\d+\.snapshot is corrupt at offset \d+/.exec(message)?.[1]}`;
  }
}

function verified(disk: SimulatedDisk): string {
  try {
    verifyLog('/node', disk);
    return 'sound';
  } catch (error) {
    return (error as Error).message;
  }
}

test('a snapshot that is truncated at any byte is ignored in favor of the previous one (pitfall 2) @slow', (t) => {
  const disk = write();
  t.deepEqual([beginning(disk), verified(disk)], ['30 with 30', 'sound']);

  for (let size = 0; size < fileBytes - 4; size += 1) {
    const cut = disk.clone();
    cut.truncate(newest, size);
    t.is(beginning(cut), '20 with 20', `${size} bytes`);
    t.regex(verified(cut), /0030-0+1\.snapshot is corrupt at offset \d+/);
    cut.truncate(older, size);
    t.regex(beginning(cut), /^RAFT_STORAGE_CORRUPT 0+30$/, `${size} bytes`);
  }
});

test('a snapshot with any checksummed bit flipped is ignored in favor of the previous one (pitfall 38)', async (t) => {
  const disk = write();
  // Each checksum is followed by four bytes of padding.
  const isChecked = (at: number): boolean => at < 44 || (at >= 48 && at < fileBytes - 4);
  const property = fc.property(fc.nat(fileBytes - 5), fc.nat(7), (at, bit) => {
    const flipped = disk.clone();
    flipped.damage(newest, at, 1 << bit);
    return beginning(flipped) === (isChecked(at) ? '20 with 20' : '30 with 30');
  });
  await t.notThrowsAsync(fc.assert(property, { numRuns: times(200, 1_000) }));
});

test('saving a small snapshot allocates no buffer larger than 64 KiB', (t) => {
  const storage = open(write());
  const allocate = mock.method(Buffer, 'allocUnsafeSlow');
  for (const index of [35, 40]) saveSnapshot(storage, { index, term: 1, bytes: Buffer.alloc(60) });
  const lengths = allocate.mock.calls.map((call) => call.arguments[0]);
  allocate.mock.restore();

  t.is(storage.log.snapshotIndex, 40);
  t.deepEqual(
    lengths.filter((length) => length > 2 ** 16),
    [],
  );
});

test('reading many small parts of a snapshot reads each piece from the file only once', (t) => {
  const disk = write();
  let reads = 0;
  const openFile = disk.open.bind(disk);
  disk.open = (...args) => {
    const file = openFile(...args);
    const read: typeof file.read = (...where) => {
      reads += 1;
      return file.read(...where);
    };
    return { ...file, read };
  };
  const { snapshots } = open(disk);
  const byteAt = (offset: number) => snapshots.part({ index: 30, term: 1 }, offset, 1)?.bytes[0];
  byteAt(0);
  reads = 0;

  t.deepEqual([1, 2, 59].map(byteAt), [30, 30, 30]);
  t.is(reads, 0);
});

test("a snapshot from another node's directory is ignored, and verification reports it", (t) => {
  const disk = write();
  const other = write(42);
  using file = other.open(newest, 'existing');
  const bytes = Buffer.alloc(file.size());
  file.read(bytes, 0);

  using target = disk.open(newest, 'create');
  target.write(bytes, 0);
  target.sync();

  t.is(beginning(disk), '20 with 20');
  t.regex(
    verified(disk),
    /0030-0+1\.snapshot is corrupt at offset 0: the snapshot belongs to a different node/,
  );
});

// A killed node has not yet removed the snapshot that its newest one made obsolete.
for (const [end, filesMax] of Object.entries({ closed: 2, killed: 3 })) {
  test(`at most ${filesMax} snapshot files exist, even if the node is ${end} after every snapshot`, (t) => {
    const disk = new SimulatedDisk();
    let most = 0;
    for (let index = 1; index <= 8; index += 1) {
      const storage = open(disk);
      storage.append([makeEntry(index, 1, 64)]);
      storage.sync(() => {});
      saveSnapshot(storage, { index, term: 1, bytes: Uint8Array.of(index) });
      if (end === 'closed') storage.close();
      const names = disk.list('/node').filter((name) => name.endsWith('.snapshot'));
      most = Math.max(most, names.length);
    }

    t.true(most <= filesMax, `${most} snapshots`);
    t.is(open(disk).log.snapshotIndex, 8);
  });
}

test('each piece of a snapshot is synced as soon as it is full, whatever the size of the parts that were written', (t) => {
  const fileSystem = new SimulatedDisk();
  const storage = openFileStorage({ ...options, snapshotBytesMax: 2 ** 22, fileSystem });
  const sync = mock.fn();
  const openFile = fileSystem.open.bind(fileSystem);
  fileSystem.open = (...args) => ({ ...openFile(...args), sync });
  const sink = storage.beginSnapshot({ index: 1, term: 1 });
  const parts = [1, 2, 3].map((byte) => Buffer.alloc(400_000, byte));

  for (const part of parts) sink.write(part);

  t.is(sync.mock.callCount(), 1);
  sink.finish();
  t.true(Buffer.concat(parts).equals(loadSnapshot(storage).bytes));
});
