/**
 * Tests that the write-ahead log detects corruption, and distinguishes it from a torn tail (a final
 * write that a crash interrupted).
 *
 * The log is a sequence of checksummed records in segment files. Each record also marks how much of
 * the log was durable when it was written, and periodic maintenance adds such a mark after the last
 * write.
 */
import test from 'ava';
import * as fc from 'fast-check';
import { Prng } from '../../src/base/prng.ts';
import { SimulatedDisk } from '../../src/lab/sim/disk/simulated-disk.ts';
import { openFileStorage, type Storage } from '../../src/storage/index.ts';
import {
  type RecordPosition,
  recordHeaderBytes,
  recordType,
  scanRecords,
  sealRecord,
} from '../../src/storage/wal/wal-record.ts';
import { segmentHeaderBytes } from '../../src/storage/wal/wal-segment.ts';
import { makeEntry, observe } from './model.ts';

const options = {
  directory: '/node',
  directoryId: 0xfedc_ba98,
  logBytesMax: 65_536,
  entryBytesMax: 256,
  entriesMax: 1_024,
  snapshotBytesMax: 4_096,
  segmentBytes: 2_048,
};

function open(fileSystem: SimulatedDisk): Storage {
  return openFileStorage({ ...options, fileSystem });
}

/** Creates a closed log with several segments, in which every record is marked as durable. */
function closedLog(): { disk: SimulatedDisk; state: string; paths: string[] } {
  const disk = new SimulatedDisk();
  const storage = open(disk);
  for (let index = 1; index <= 40; index++) {
    storage.saveHardState({ currentTerm: index, votedFor: `n${index % 3}` });
    storage.append([makeEntry(index, index, (index * 37) % 200)]);
    storage.sync(() => {});
  }
  const state = JSON.stringify(observe(storage));
  storage.close();
  const paths = disk.list('/node').map((name) => `/node/${name}`);
  return { disk, state, paths: paths.filter((path) => path.endsWith('.wal')).sort() };
}

/** Opens the log, and returns its state or the error code. */
function outcomeOf(disk: SimulatedDisk): string {
  try {
    return JSON.stringify(observe(open(disk)));
  } catch (error) {
    const { code, details } = error as { code: string; details?: { file?: string } };
    return `${code} ${details?.file === undefined ? '' : 'in a file'}`;
  }
}

interface Flip {
  /** The index of the segment file. */
  readonly file: number;
  readonly at: number;
  readonly mask: number;
}

/**
 * Whether the flips are indistinguishable from a torn tail: they damage a record in the newest
 * segment, and every later record that marks it as durable.
 */
function areLikeTorn(bytes: Buffer, sequence: number, flips: readonly Flip[]): boolean {
  const damaged = Buffer.from(bytes);
  for (const { file, at, mask } of flips) {
    if (file === sequence - 1) damaged.writeUInt8(damaged.readUInt8(at) ^ mask, at);
  }
  const records: RecordPosition[] = [];
  const segment = { sequence, directoryId: options.directoryId };
  scanRecords(bytes, segmentHeaderBytes, segment, (place) => records.push(place));
  const isSound = ({ offset, bodyEnd }: RecordPosition): boolean =>
    damaged.compare(bytes, offset, bodyEnd, offset, bodyEnd) === 0;
  const first = records.find((place) => !isSound(place))?.offset;
  if (first === undefined) return false;
  return !records.some((place) => isSound(place) && place.durableOffset > first);
}

test('flipped bits in a durable log are reported as RAFT_STORAGE_CORRUPT, unless they are harmless or look like a torn tail @slow', async (t) => {
  const { disk, state, paths } = closedLog();
  const newest = Buffer.alloc(options.segmentBytes);
  disk.open(paths.at(-1) ?? '', 'existing').read(newest, 0);
  t.true(paths.length > 4);
  let found = 0;
  const flip: fc.Arbitrary<Flip> = fc.record({
    file: fc.nat(paths.length - 1),
    at: fc.nat(2_047),
    mask: fc.integer({ min: 1, max: 255 }),
  });
  const property = fc.property(fc.array(flip, { minLength: 1, maxLength: 3 }), (flips) => {
    const damaged = disk.clone();
    for (const { file, at, mask } of flips) damaged.damage(paths[file] ?? '', at, mask);
    const outcome = outcomeOf(damaged);
    // Flipping unused bits between records does not change the state.
    if (outcome === state) return;
    found += 1;
    if (outcome === 'RAFT_STORAGE_CORRUPT in a file') return;
    const isShorter = outcome.startsWith('{') && flips.length > 1;
    if (!isShorter || !areLikeTorn(newest, paths.length, flips)) throw new Error(outcome);
  });
  // From seed 532465235: damages the last entry and the only marker that shows it was durable.
  const torn = [4, 4].map((file, at) => ({ file, at: [264, 432][at] ?? 0, mask: 1 }));

  await t.notThrowsAsync(fc.assert(property, { numRuns: 1_500, examples: [[torn]] }));
  t.true(found > 300, `${found} found`);
});

test('a truncated or missing segment file is reported as RAFT_STORAGE_CORRUPT', async (t) => {
  const { disk, paths } = closedLog();
  const property = fc.property(fc.nat(paths.length - 1), fc.nat(2_047), (file, size) => {
    const damaged = disk.clone();
    damaged.truncate(paths[file] ?? '', size);
    t.is(outcomeOf(damaged), 'RAFT_STORAGE_CORRUPT in a file');
  });
  await t.notThrowsAsync(fc.assert(property, { numRuns: 200 }));

  for (const path of paths.slice(1)) {
    const damaged = disk.clone();
    damaged.remove(path);
    t.is(outcomeOf(damaged), 'RAFT_STORAGE_CORRUPT in a file', path);
  }
});

test('a misdirected write is detected, because a record is valid only at its own position', (t) => {
  const { disk, paths } = closedLog();
  const [from = '', to = ''] = paths;
  const read = (path: string): Buffer => {
    const bytes = Buffer.alloc(2_048);
    disk.open(path, 'existing').read(bytes, 0);
    return bytes;
  };
  for (const [source, target, at] of [
    [from, to, 512],
    [to, from, 512],
    [from, from, 1_024],
  ] as const) {
    const damaged = disk.clone();
    const file = damaged.open(target, 'existing');
    file.write(read(source).subarray(512, 1_024), at);
    file.sync();
    t.is(outcomeOf(damaged), 'RAFT_STORAGE_CORRUPT in a file');
  }
});

test("a segment from another node's directory is reported as RAFT_STORAGE_CORRUPT", (t) => {
  const { disk, paths } = closedLog();
  const other = new SimulatedDisk();
  const storage = openFileStorage({ ...options, directoryId: 1, fileSystem: other });
  for (let index = 1; index <= 40; index++) storage.append([makeEntry(index, index, 100)]);
  storage.close();
  const bytes = Buffer.alloc(2_048);
  other.open(paths[1] ?? '', 'existing').read(bytes, 0);

  const file = disk.open(paths[1] ?? '', 'existing');
  file.write(bytes, 0);

  t.is(outcomeOf(disk), 'RAFT_STORAGE_CORRUPT in a file');
});

test('a damaged record is discarded as a torn tail if it was not yet durable, and reported as corruption otherwise', (t) => {
  const torn = new SimulatedDisk();
  const storage = open(torn);
  storage.append([makeEntry(1, 1)]);
  storage.sync(() => {});
  storage.append([makeEntry(2, 1, 200)]);
  const film: SimulatedDisk[] = [];
  torn.onChange = () => film.push(torn.clone());
  storage.sync(() => {});
  const [written] = film;
  const at = recordOf(written as SimulatedDisk, 2);

  const wasOnItsWay = written?.clone() as SimulatedDisk;
  wasOnItsWay.damage('/node/0000000001.wal', at, 1);
  t.is(open(wasOnItsWay).log.lastIndex, 1);

  storage.append([makeEntry(3, 1)]);
  storage.sync(() => {});
  torn.damage('/node/0000000001.wal', at, 1);
  const error = t.throws(() => open(torn), { code: 'RAFT_STORAGE_CORRUPT' });
  t.like(error, { details: { file: '/node/0000000001.wal', offset: at - 40 } });
});

test('once maintenance has run, damage to the last write is reported as corruption instead of a torn tail', (t) => {
  const disk = new SimulatedDisk();
  const storage = open(disk);
  storage.append([makeEntry(1, 1)]);
  storage.sync(() => {});
  storage.maintain();

  disk.damage('/node/0000000001.wal', recordOf(disk, 1), 1);

  t.throws(() => open(disk), { code: 'RAFT_STORAGE_CORRUPT' });
});

/** The offset of a byte in the payload of entry `index`. */
function recordOf(disk: SimulatedDisk, index: number): number {
  const bytes = Buffer.alloc(2_048);
  disk.open('/node/0000000001.wal', 'existing').read(bytes, 0);
  const segment = { sequence: 1, directoryId: options.directoryId };
  let at = 0;
  scanRecords(bytes, 32, segment, (place) => {
    const isEntry = place.type === recordType.entry;
    if (isEntry && bytes.readDoubleLE(place.bodyStart) === index) at = place.bodyStart + 16;
  });
  return at;
}

test('records of any length are read back as written, up to the first damaged one', async (t) => {
  const segment = { sequence: 3, directoryId: 99 };
  const property = fc.property(
    fc.array(fc.uint8Array({ maxLength: 60 }), { minLength: 1, maxLength: 12 }),
    fc.nat(),
    (bodies, seed) => {
      const bytes = Buffer.alloc(4_096);
      const places: number[] = [];
      let at = 32;
      for (const body of bodies) {
        bytes.set(body, at + recordHeaderBytes);
        const record = {
          type: recordType.entry,
          bodyBytes: body.length,
          offset: at,
          durableOffset: 0,
        };
        sealRecord(bytes, at, record, segment);
        places.push(at);
        at += recordHeaderBytes + ((body.length + 7) & ~7);
      }
      const read = (): string[] => {
        const found: string[] = [];
        scanRecords(bytes, 32, segment, (place) => {
          found.push(bytes.toString('hex', place.bodyStart, place.bodyEnd));
        });
        return found;
      };
      const written = bodies.map((body) => Buffer.from(body).toString('hex'));
      t.deepEqual(read(), written);

      const flipped = new Prng(seed).int(32, at - 1);
      bytes[flipped] = (bytes[flipped] ?? 0) ^ 0x10;
      const intact = read();
      t.deepEqual(intact, written.slice(0, intact.length));
      t.true(intact.length >= places.filter((start) => start <= flipped).length - 1);
    },
  );
  await t.notThrowsAsync(fc.assert(property, { numRuns: 200 }));
});
