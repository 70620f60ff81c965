/**
 * Tests the on-disk log on a full or nearly full disk. The log is divided into segment files, and
 * preallocates the next one (the spare segment). It also keeps a ballast file, which only reserves
 * disk space. It can delete both to make space for a snapshot.
 */

import test from 'ava';
import { Prng } from '../../src/base/prng.ts';
import { SimulatedDisk } from '../../src/lab/sim/disk/simulated-disk.ts';
import { FaultyFileSystem } from '../../src/storage/file-system/faulty.ts';
import type { FileSystem, OpenFile } from '../../src/storage/file-system/file-system.ts';
import { openFileStorage, type Storage } from '../../src/storage/index.ts';
import { saveSnapshot } from '../../src/storage/storage.ts';
import { makeEntry } from './model.ts';

const mebi = 2 ** 20;
const segmentBytes = 4_096;
const nextPath = '/node/next.wal';

/** A disk with a fixed capacity. Only writes that extend a file need space. */
class SmallDisk implements FileSystem {
  readonly disk = new SimulatedDisk();
  bytesMax = Number.POSITIVE_INFINITY;
  /** The number of writes that failed for lack of space. */
  refusals = 0;
  readonly #sizes = new Map<string, number>();
  readonly exists = this.disk.exists.bind(this.disk);
  readonly list = this.disk.list.bind(this.disk);
  readonly makeDirectory = this.disk.makeDirectory.bind(this.disk);
  readonly syncDirectory = this.disk.syncDirectory.bind(this.disk);

  open(path: string, mode: 'existing' | 'create'): OpenFile {
    const file = this.disk.open(path, mode);
    this.#sizes.set(path, file.size());
    return { ...file, write: (bytes, at) => this.#write(file, bytes, at) };
  }

  rename(from: string, to: string): void {
    this.disk.rename(from, to);
    this.#sizes.set(to, this.#sizes.get(from) ?? 0);
    this.#sizes.delete(from);
  }

  remove(path: string): void {
    this.disk.remove(path);
    this.#sizes.delete(path);
  }

  #write(file: OpenFile, bytes: Uint8Array, at: number): void {
    const taken = [...this.#sizes.values()].reduce((sum, size) => sum + size, 0);
    const more = Math.max(0, at + bytes.byteLength - file.size());
    if (taken + more > this.bytesMax) {
      this.refusals += 1;
      // Write part of the data before failing, as an operating system does.
      file.write(bytes.subarray(0, 512), at);
      throw Object.assign(new Error('ENOSPC: no space left on device'), { code: 'ENOSPC' });
    }
    file.write(bytes, at);
    this.#sizes.set(file.path, file.size());
  }
}

function open(fileSystem: FileSystem): Storage {
  return openFileStorage({
    directory: '/node',
    directoryId: 7,
    logBytesMax: 65_536,
    entryBytesMax: 256,
    entriesMax: 1_024,
    snapshotBytesMax: 4_096,
    segmentBytes,
    fileSystem,
  });
}

/**
 * Appends and syncs entries, with a maintenance tick after each. Returns the last acknowledged
 * index.
 */
function fill(storage: Storage, count: number): number {
  let acknowledged = storage.log.lastIndex;
  for (let done = 0; done < count; done++) {
    storage.append([makeEntry(storage.log.lastIndex + 1, 1, 100)]);
    storage.sync(() => {
      acknowledged = storage.log.lastIndex;
    });
    storage.maintain();
  }
  return acknowledged;
}

/** Returns how many entries fit in the first segment. */
function entriesOfOneSegment(): number {
  const small = new SmallDisk();
  const storage = open(small);
  while (!small.exists('/node/0000000002.wal')) fill(storage, 1);
  return storage.log.lastIndex - 1;
}

test('if the next segment does not fit on the disk, the log fails only once the current segment is full', (t) => {
  const small = new SmallDisk();
  const storage = open(small);
  small.bytesMax = 1.5 * segmentBytes;
  let acknowledged = 0;

  const error = t.throws(
    () => {
      for (;;) acknowledged = fill(storage, 1);
    },
    { code: 'RAFT_STORAGE_FAILED' },
  );

  t.like(error, { details: { code: 'ENOSPC' } });
  t.is(acknowledged, entriesOfOneSegment());
  t.is(small.refusals, 2, 'in advance, and when it was needed');
  small.disk.losePower('none', new Prng(1));
  t.is(open(small.disk).log.lastIndex, acknowledged);
});

test('a segment that did not fit leaves no partial file, and is created once there is space', (t) => {
  const small = new SmallDisk();
  const storage = open(small);
  small.bytesMax = 1.5 * segmentBytes;
  fill(storage, 10);
  t.is(small.refusals, 1);
  t.false(small.exists(nextPath));

  small.bytesMax = 4 * segmentBytes;
  for (let tick = 0; tick < 200; tick++) storage.maintain();
  t.true(small.exists(nextPath));

  const acknowledged = fill(storage, 60);
  t.is(acknowledged, 70);
  t.is(small.refusals, 1);
  storage.close();
  t.is(open(small.disk).log.lastIndex, 70);
});

test('after a power loss, a partially written next segment is not treated as part of the log', (t) => {
  const small = new SmallDisk();
  const storage = open(small);
  small.bytesMax = 1.5 * segmentBytes;
  const films: SimulatedDisk[] = [];
  small.disk.onChange = () => films.push(small.disk.clone());
  const acknowledged = fill(storage, 10);

  const torn = films.filter((film) => film.exists(nextPath));
  t.true(torn.length > 0);
  for (const [at, film] of torn.entries()) {
    film.losePower('some', new Prng(at));
    const again = open(film);
    t.true(again.log.lastIndex <= acknowledged);
    t.is(fill(again, 60), again.log.lastIndex);
  }
});

test('when disk space is scarce, a large spare segment is deleted, even if the current segment is almost full', (t) => {
  const disk = new SimulatedDisk();
  const fileSystem = new FaultyFileSystem(disk, () => {});
  const storage = openFileStorage({ directory: '/node', directoryId: 7, fileSystem });
  t.teardown(() => storage.close());
  const maintain = (): void => {
    for (let tick = 0; tick < 20; tick += 1) storage.maintain();
  };
  // The first segment has 2 MiB, and the spare one 4 MiB.
  for (let index = 1; index <= 20; index += 1) {
    const payload = new Uint8Array(100_000);
    storage.append([{ ...makeEntry(index, 1), byteLength: payload.length, payload }]);
  }
  maintain();
  saveSnapshot(storage, { index: 20, term: 1, bytes: new Uint8Array(8) });
  storage.trim(20);
  fileSystem.faults = { freeBytes: 2 * mebi };

  storage.disk.isScarce = true;
  maintain();

  const sizes = disk.list('/node').map((name) => disk.open(`/node/${name}`, 'existing').size());
  t.true(Math.max(...sizes) <= 2 * mebi, `${sizes}`);
});

/** Opens a log with two segments, a spare segment and the ballast file, on a nearly full disk. */
function openScarce(t) {
  const fileSystem = new FaultyFileSystem(new SimulatedDisk(), () => {});
  const storage = openFileStorage({ directory: '/node', directoryId: 7, fileSystem });
  t.teardown(() => storage.close());
  const maintain = (): void => {
    for (let tick = 0; tick < 200; tick += 1) storage.maintain();
  };
  for (let index = 1; index <= 25; index += 1) {
    const payload = new Uint8Array(100_000);
    storage.append([{ ...makeEntry(index, 1), byteLength: payload.length, payload }]);
  }
  storage.disk.isScarce = true;
  maintain();
  return { fileSystem, storage, maintain };
}

for (const [what, snapshotMebi] of [
  ['ballast', 4.75],
  ['spare segment', 6.5],
]) {
  test(`space freed by deleting the ${what} stays available for a snapshot, however long the snapshot takes`, (t) => {
    const { fileSystem, storage, maintain } = openScarce(t);
    fileSystem.faults = { freeBytes: 4 * mebi };
    const bytes = new Uint8Array(snapshotMebi * mebi);

    t.true(storage.disk.makeSpace(bytes.length));
    const sink = storage.beginSnapshot({ index: 25, term: 1 });
    maintain();

    t.deepEqual([sink.write(bytes), sink.finish()], ['ok', 'ok']);
    storage.trim(25);
    fileSystem.faults = { freeBytes: 8 * mebi };
    maintain();
    t.true(fileSystem.exists(nextPath));
  });
}

test('a snapshot from the leader that never finishes does not prevent creating a spare segment', (t) => {
  const { fileSystem, storage, maintain } = openScarce(t);
  fileSystem.faults = { freeBytes: 4 * mebi };
  storage.disk.makeSpace(6.5 * mebi);

  storage.beginSnapshot({ index: 99, term: 1 });
  maintain();

  t.true(fileSystem.exists(nextPath));
});

test('the log can still reserve the space that it needs while a long snapshot is in progress', (t) => {
  const { fileSystem, storage, maintain } = openScarce(t);
  fileSystem.faults = { freeBytes: 4 * mebi };
  storage.disk.makeSpace(6.5 * mebi);

  storage.beginSnapshot({ index: 25, term: 1 });
  fileSystem.faults = { freeBytes: 40 * mebi };
  maintain();

  t.true(storage.disk.reserveLog(2 * mebi));
});
