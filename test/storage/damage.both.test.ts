/**
 * Tests recovery from random damage to a node's files, against the model in `model.ts`. The storage
 * must either open with everything that it had synced, or refuse to open and change no file.
 */
import * as fc from 'fast-check';
import { isRaftError } from '../../src/base/errors.ts';
import { Prng } from '../../src/base/prng.ts';
import { SimulatedDisk } from '../../src/lab/sim/disk/simulated-disk.ts';
import { openFileStorage, type Storage } from '../../src/storage/index.ts';
import { saveSnapshot } from '../../src/storage/storage.ts';
import { verifyLog } from '../../src/storage/wal/log-inspection.ts';
import { seedsOf } from '../support/seeds.ts';
import { sized, test } from '../support/soak.ts';
import { makeEntry, type Observation, observe, perform, StorageModel, steps } from './model.ts';

const directory = '/node';
const options = {
  ...{ directory, directoryId: 7, segmentBytes: 1_024 },
  ...{ logBytesMax: 512, entriesMax: 16, entryBytesMax: 64, snapshotBytesMax: 64 },
};
/** The layout of a segment's header (`wal-segment.ts`). */
const [syncedEndAt, headerBytes] = [28, 32];

function open(fileSystem: SimulatedDisk, mustExist = false): Storage {
  return openFileStorage({ ...options, fileSystem, mustExist });
}

function pathsOf(disk: SimulatedDisk, kind: 'wal' | 'snapshot'): string[] {
  return disk.paths.filter((path) => new RegExp(`\\d\\.${kind}$`).test(path)).sort();
}

function bytesOf(disk: SimulatedDisk, path: string): Buffer {
  const file = disk.open(path, 'existing');
  const bytes = Buffer.alloc(file.size());
  file.read(bytes, 0);
  return bytes;
}

function filesOf(disk: SimulatedDisk): string[] {
  return disk.paths.sort().map((path) => `${path} ${bytesOf(disk, path).toString('hex')}`);
}

function fill(disk: SimulatedDisk, path: string, byte: number, start: number, end?: number): void {
  disk.open(path, 'existing').write(bytesOf(disk, path).fill(byte, start, end), 0);
}

/** Ways to damage a file. `at` is a random offset within its data. */
const damages: Record<string, (disk: SimulatedDisk, path: string, at: number) => void> = {
  'zero the tail of': (disk, path, at) => fill(disk, path, 0, at),
  'overwrite the tail of': (disk, path, at) => fill(disk, path, 0xff, at),
  zero: (disk, path) => fill(disk, path, 0, 0),
  truncate: (disk, path, at) => disk.truncate(path, at),
  empty: (disk, path) => disk.truncate(path, 0),
  'flip a bit in': (disk, path, at) => disk.damage(path, at, 16),
  remove: (disk, path) => disk.remove(path),
};
const likelyDamages = [...Object.keys(damages), 'zero the tail of', 'zero the tail of', 'remove'];

/** Damages one to three files, mostly the newest ones. Returns what it did. */
function damage(disk: SimulatedDisk, prng: Prng): string[] {
  return Array.from({ length: prng.pick([1, 1, 2, 3]) }, () => {
    const paths = pathsOf(disk, prng.pick(['wal', 'wal', 'snapshot'] as const));
    if (paths.length === 0) return 'nothing';
    const path = prng.chance(0.7) ? paths[paths.length - 1] : prng.pick(paths);
    const name = prng.pick(likelyDamages);
    const last = Math.max(0, bytesOf(disk, path).findLastIndex(Boolean));
    // Damage that begins exactly at `syncedEnd` would also erase the only evidence of itself.
    const drawn = prng.int(0, last);
    const at = drawn >= syncedEndAt && drawn < headerBytes ? headerBytes : drawn;
    damages[name](disk, path, Math.min(at, last));
    return `${name} ${path} at ${at}`;
  });
}

/** Runs random steps, and then closes the storage or kills it once it is idle. */
async function usedDisk(seed: number, end: 'closed' | 'killed') {
  const disk = new SimulatedDisk();
  const model = new StorageModel();
  const storage = open(disk);
  for (const step of (await fc.sample(steps, { seed, numRuns: 2 })).flat()) {
    perform(step, storage, model);
    storage.sync(() => {});
  }
  if (end === 'closed') storage.close();
  else storage.maintain();
  return { disk, model };
}

/** Opens the storage. Returns `undefined` if it refuses, after checking that no file has changed. */
function reopen(disk: SimulatedDisk): Storage | undefined {
  const before = filesOf(disk);
  try {
    return open(disk, true);
  } catch (error) {
    const codes = ['RAFT_STORAGE_CORRUPT', 'RAFT_STORAGE_LOST'] as const;
    if (!codes.some((code) => isRaftError(error, code))) throw error;
    if (`${filesOf(disk)}` !== `${before}`) throw new Error('a refused open changed a file');
    return undefined;
  }
}

/** Whether `found` is the state `wanted`, possibly with an older snapshot and a longer log. */
function isComplete(found: Observation, wanted: Observation): boolean {
  const indexOf = ({ snapshot }: Observation): number => Number.parseInt(snapshot, 10);
  return (
    JSON.stringify(found.hardState) === JSON.stringify(wanted.hardState) &&
    found.lastIndex === wanted.lastIndex &&
    wanted.entries.every((entry) => found.entries.includes(entry)) &&
    (found.snapshot === wanted.snapshot || indexOf(found) < indexOf(wanted))
  );
}

for (const end of ['closed', 'killed'] as const) {
  sized(`a ${end} storage with damaged files opens complete, or changes nothing`, async (t) => {
    const counts = { opened: 0, refused: 0 };
    for (const seed of seedsOf('damaged logs', { quick: 30, full: 4_000 })) {
      const { disk, model } = await usedDisk(seed, end);
      const story = `seed ${seed}: ${damage(disk, new Prng(seed)).join(', ')}`;

      const storage = reopen(disk);

      counts[storage ? 'opened' : 'refused'] += 1;
      if (storage === undefined) continue;
      storage.close();
      t.true(isComplete(observe(open(disk)), model.observe()), story);
    }
    t.true(counts.opened > 0 && counts.refused > 0, JSON.stringify(counts));
  });
}

sized('a log without `syncedEnd` that has lost its tail keeps its newest snapshot', async (t) => {
  for (const seed of seedsOf('damaged logs', { quick: 30, full: 4_000 })) {
    const { disk, model } = await usedDisk(seed, 'closed');
    const segments = pathsOf(disk, 'wal');
    for (const path of segments) fill(disk, path, 0, syncedEndAt, headerBytes);
    const newest = segments[segments.length - 1];
    const end = bytesOf(disk, newest).findLastIndex(Boolean);
    fill(disk, newest, 0, new Prng(seed).int(headerBytes, end));

    const storage = reopen(disk);

    if (storage === undefined) continue;
    storage.close();
    t.is(observe(open(disk)).snapshot, model.observe().snapshot, `seed ${seed}`);
  }
});

test('after a crash before a received snapshot is recorded, the node starts from it in its term', (t) => {
  const disk = new SimulatedDisk();
  const storage = open(disk);
  storage.saveHardState({ currentTerm: 1, votedFor: 'n2' });
  storage.append([makeEntry(1, 1), makeEntry(2, 1)]);
  saveSnapshot(storage, { index: 9, term: 3, bytes: Uint8Array.of(9) });
  disk.losePower('none', new Prng(1));

  t.notThrows(() => verifyLog(directory, disk));
  const recovered = open(disk);
  recovered.append([makeEntry(10, 3)]);
  recovered.close();

  const state = { hardState: { currentTerm: 3 }, firstIndex: 10, lastIndex: 10 };
  t.like(observe(open(disk)), { ...state, snapshot: '9 3 09' });
});

test('a directory with a snapshot but no log never gets a new log', (t) => {
  const disk = new SimulatedDisk();
  const storage = open(disk);
  saveSnapshot(storage, { index: 9, term: 3, bytes: Uint8Array.of(9) });
  storage.close();
  for (const path of pathsOf(disk, 'wal')) disk.remove(path);

  t.throws(() => open(disk), { code: 'RAFT_STORAGE_LOST' });
});

test('the newest segment is missed even if a crash interrupted the switch to it', (t) => {
  const disk = new SimulatedDisk();
  const storage = open(disk);
  storage.append([makeEntry(1, 1)]);
  let crashed: SimulatedDisk | undefined;
  disk.onChange = () => {
    if (pathsOf(disk, 'wal').length === 2) crashed ??= disk.clone();
  };
  for (let currentTerm = 1; crashed === undefined; currentTerm += 1) {
    storage.saveHardState({ currentTerm });
  }
  const recovered = open(crashed);
  recovered.append([makeEntry(2, 1)]);
  recovered.close();

  crashed.remove(pathsOf(crashed, 'wal')[1]);

  t.is(reopen(crashed), undefined);
});
