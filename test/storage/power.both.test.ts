/**
 * Tests that the on-disk storage keeps all synced data after a power loss at any write. After each
 * change to a simulated disk, the power is cut with none, all or some of the unsynced sectors
 * surviving.
 *
 * A torn write is one that only partly reached the disk. The storage keeps the previous snapshot as
 * a fallback. A configuration entry records a change of the cluster's members. A "pitfall" is a
 * numbered category of bugs in docs/internals/mutation-tests.md.
 */

import test from 'ava';
import * as fc from 'fast-check';
import { Prng } from '../../src/base/prng.ts';
import { SimulatedDisk, type Survival } from '../../src/lab/sim/disk/simulated-disk.ts';
import { openFileStorage, type Storage } from '../../src/storage/index.ts';
import { loadSnapshot, saveSnapshot } from '../../src/storage/storage.ts';
import { failedSeeds } from '../support/failed-seeds.ts';
import { propertySeed, seedsOf } from '../support/seeds.ts';
import { times } from '../support/soak.ts';
import {
  endlessStorage,
  makeEntry,
  observe,
  perform,
  type Step,
  StorageModel,
  steps,
} from './model.ts';

const options = {
  directory: '/node',
  directoryId: 41,
  logBytesMax: 512,
  entriesMax: 16,
  entryBytesMax: 64,
  snapshotBytesMax: 64,
  segmentBytes: 1_024,
};

function open(fileSystem: SimulatedDisk): Storage {
  return openFileStorage({ ...options, fileSystem });
}

/** The states that recovery may find: the one at the last sync, or any later one. */
class Expected {
  allowed: string[] = [];

  durable(model: StorageModel): void {
    this.allowed = [JSON.stringify(model.observe())];
  }

  may(model: StorageModel): void {
    this.allowed.push(JSON.stringify(model.observe()));
  }
}

/** An append is written entry by entry, so each prefix of it is a possible state. */
function allowPrefixes(expected: Expected, before: StorageModel, after: StorageModel): void {
  for (let index = before.firstIndex; index < after.lastIndex; index++) {
    const part = after.copy();
    if (index >= after.firstIndex) part.truncate(index);
    expected.may(part);
  }
  expected.may(after);
}

interface Cut {
  readonly disk: SimulatedDisk;
  readonly allowed: readonly string[];
}

/**
 * Performs the steps with a sync after every `syncEvery` steps, and copies the disk at each change.
 */
function film(list: readonly Step[], syncEvery: number): Cut[] {
  const disk = new SimulatedDisk();
  let storage = open(disk);
  const model = new StorageModel();
  const expected = new Expected();
  expected.durable(model);
  const cuts: Cut[] = [];
  disk.onChange = () => cuts.push({ disk: disk.clone(), allowed: [...expected.allowed] });
  for (const [at, step] of list.entries()) {
    const after = model.copy();
    // Compute the possible states first, because the disk changes in the middle of the step.
    const rehearsal = rehearse(step, model);
    allowPrefixes(expected, model, rehearsal);
    if (step.kind === 'snapshot') expected.may(rehearsal.inTermOfSnapshot());
    perform(step, storage, after);
    Object.assign(model, after);
    expected.may(model);
    if (at % syncEvery === 0) {
      storage.sync(() => {});
      expected.durable(model);
      storage.maintain();
    }
    if (at % 7 === 6) {
      storage.close();
      expected.durable(model);
      storage = open(disk);
    }
  }
  return cuts;
}

/** Returns the model after the step, assuming that the storage has enough space. */
function rehearse(step: Step, model: StorageModel): StorageModel {
  const copy = model.copy();
  perform(step, endlessStorage, copy);
  return copy;
}

function assertFound({ disk, allowed }: Cut, survival: Survival, seed: number): void {
  disk.losePower(survival, new Prng(seed));
  const found = JSON.stringify(observe(open(disk)));
  if (allowed.includes(found)) return;
  throw new Error(`${survival}: found ${found}\nallowed ${allowed.join('\n')}`);
}

for (const survival of ['none', 'all', 'some'] as const) {
  test(`synced data survives a power loss at any write, when ${survival} of the unsynced sectors are kept @slow`, async (t) => {
    let cutsSeen = 0;
    const property = fc.property(
      steps,
      fc.integer({ min: 1, max: 3 }),
      fc.nat(),
      (list, every, seed) => {
        for (const cut of film(list, every)) {
          assertFound({ ...cut, disk: cut.disk.clone() }, survival, seed);
          cutsSeen += 1;
        }
      },
    );

    for (const seed of [
      propertySeed(),
      ...failedSeeds['power cuts'].slice(0, times(0, Infinity)),
    ]) {
      await t.notThrowsAsync(fc.assert(property, { seed, numRuns: times(8, 60) }));
    }
    t.true(cutsSeen > times(20, 1_000), `${cutsSeen} cuts`);
  });
}

test('a second power loss during recovery loses nothing more', (t) => {
  const disk = new SimulatedDisk();
  const storage = open(disk);
  storage.saveHardState({ currentTerm: 3, votedFor: 'n2' });
  storage.append([makeEntry(1, 1), makeEntry(2, 2), makeEntry(3, 3)]);
  storage.sync(() => {});
  storage.append([makeEntry(4, 3, 64), makeEntry(5, 3, 64)]);
  storage.sync(() => {});
  const before = JSON.stringify(observe(storage));
  storage.append([makeEntry(6, 3, 64)]);
  storage.maintain();

  for (const seed of seedsOf('torn tails', { quick: 15, full: 40, first: 0 })) {
    const first = disk.clone();
    first.losePower('some', new Prng(seed));
    const cuts: SimulatedDisk[] = [];
    first.onChange = () => cuts.push(first.clone());
    open(first);
    for (const cut of cuts) {
      cut.losePower('some', new Prng(seed + 1));
      t.is(JSON.stringify(observe(open(cut))), before);
    }
  }
});

test('records after a torn write never reappear, even if a new record ends exactly where they start', (t) => {
  const large = { ...options, entryBytesMax: 1_024, logBytesMax: 16_384, segmentBytes: 16_384 };
  let torn = 0;
  for (const seed of seedsOf('torn tails', { quick: 60, full: 120, first: 0 })) {
    const fileSystem = new SimulatedDisk();
    const storage = openFileStorage({ ...large, fileSystem, syncPolicy: 'none' });
    storage.append([makeEntry(1, 1)]);
    storage.saveHardState({ currentTerm: 1 });
    storage.sync(() => {});
    // Written together and never synced: the second may survive without the first.
    storage.append([makeEntry(2, 1, 600), makeEntry(3, 1, 600)]);
    storage.sync(() => {});
    fileSystem.losePower('some', new Prng(seed));
    const recovered = openFileStorage({ ...large, fileSystem });
    if (recovered.log.lastIndex !== 1) continue;
    torn += 1;
    recovered.append([makeEntry(2, 9, 600)]);
    recovered.sync(() => {});

    const again = openFileStorage({ ...large, fileSystem });
    t.deepEqual([again.log.lastIndex, again.log.termAt(2)], [2, 9]);
  }
  t.true(torn > 10, `${torn} torn tails`);
});

test("a configuration entry and everything before it are durable, even with syncPolicy 'none'", (t) => {
  const fileSystem = new SimulatedDisk();
  const storage = openFileStorage({ ...options, fileSystem, syncPolicy: 'none' });
  storage.saveHardState({ currentTerm: 1 });
  storage.sync(() => {});

  storage.append([makeEntry(1, 1), { ...makeEntry(2, 1), kind: 'configuration' }]);
  storage.sync(() => {});
  fileSystem.losePower('none', new Prng(1));

  t.is(openFileStorage({ ...options, fileSystem }).log.lastIndex, 2);
});

test('old files are deleted only after the record that makes them obsolete is durable (pitfall 19)', (t) => {
  const roomy = { ...options, logBytesMax: 16_384, entriesMax: 64 };
  const disk = new SimulatedDisk();
  const storage = openFileStorage({ ...roomy, fileSystem: disk });
  for (let index = 1; index <= 40; index++) storage.append([makeEntry(index, 1, 64)]);
  for (const index of [10, 20]) {
    saveSnapshot(storage, { index, term: 1, bytes: Uint8Array.of(index) });
    storage.sync(() => {});
  }
  const filesBefore = disk.list('/node').length;
  const cuts: SimulatedDisk[] = [];
  disk.onChange = () => cuts.push(disk.clone());

  storage.trim(20);
  storage.append([makeEntry(41, 1)]);
  storage.sync(() => {});
  saveSnapshot(storage, { index: 30, term: 1, bytes: Uint8Array.of(30) });
  storage.trim(30);
  storage.sync(() => {});

  t.true(disk.list('/node').length < filesBefore);
  t.is(storage.log.firstIndex, 31);
  for (const [at, cut] of cuts.entries()) {
    for (const survival of ['none', 'all', 'some'] as const) {
      const left = cut.clone();
      left.losePower(survival, new Prng(at));
      const found = openFileStorage({ ...roomy, fileSystem: left });
      t.true(found.log.lastIndex >= 40 && found.log.firstIndex - 1 <= found.log.snapshotIndex);
    }
  }
});

for (const syncPolicy of ['always', 'none'] as const) {
  test(`an idle storage deletes obsolete files, and a power loss meanwhile keeps the fallback snapshot usable (${syncPolicy})`, (t) => {
    const roomy = { ...options, logBytesMax: 16_384, entriesMax: 64, syncPolicy };
    const disk = new SimulatedDisk();
    const storage = openFileStorage({ ...roomy, fileSystem: disk });
    const save = (index: number): void => {
      saveSnapshot(storage, { index, term: 1, bytes: new Uint8Array(60).fill(index) });
      storage.trim(index);
    };
    const filesOf = (of: SimulatedDisk, kind: RegExp): string[] =>
      of.list('/node').filter((name) => kind.test(name));
    for (let index = 1; index <= 60; index++) storage.append([makeEntry(index, 1, 64)]);
    for (const index of [10, 40]) save(index);
    storage.sync(() => {});
    save(55);
    const segments = filesOf(disk, /^\d+\.wal$/).length;
    const cuts: SimulatedDisk[] = [];
    disk.onChange = () => cuts.push(disk.clone());

    storage.maintain();

    t.is(filesOf(disk, /\.snap/).length, 2);
    t.true(filesOf(disk, /^\d+\.wal$/).length < segments);
    for (const [at, cut] of [...cuts, disk].entries()) {
      for (const survival of ['none', 'all', 'some'] as const) {
        const left = cut.clone();
        left.losePower(survival, new Prng(at));
        const damaged = left.clone();
        damaged.damage(
          `/node/${filesOf(damaged, /\.snap/)
            .sort()
            .at(-1)}`,
          40,
          1,
        );

        t.is(openFileStorage({ ...roomy, fileSystem: left }).log.lastIndex, 60);
        const { log } = openFileStorage({ ...roomy, fileSystem: damaged });
        t.deepEqual([log.snapshotIndex, log.lastIndex], [40, 60]);
        t.true(log.firstIndex <= 41);
      }
    }
  });
}

test('if the newest snapshot is corrupt, recovery uses the previous one and the log, and fails if both are corrupt', (t) => {
  const roomy = { ...options, logBytesMax: 16_384, entriesMax: 64 };
  const disk = new SimulatedDisk();
  const storage = openFileStorage({ ...roomy, fileSystem: disk });
  for (let index = 1; index <= 40; index++) storage.append([makeEntry(index, 1, 64)]);
  for (const index of [10, 20, 30]) {
    saveSnapshot(storage, { index, term: 1, bytes: new Uint8Array(60).fill(index) });
    storage.trim(index);
    storage.sync(() => {});
  }
  storage.close();
  const snapshots = disk
    .list('/node')
    .filter((name) => name.endsWith('.snapshot'))
    .sort();
  t.is(snapshots.length, 2);

  disk.damage(`/node/${snapshots[1]}`, 70, 4);

  for (let opened = 0; opened < 2; opened++) {
    const found = openFileStorage({ ...roomy, fileSystem: disk });
    t.deepEqual([found.log.snapshotIndex, found.log.firstIndex, found.log.lastIndex], [20, 21, 40]);
    t.deepEqual(loadSnapshot(found)?.bytes[0], 20);
    t.is(found.log.payload(21).end - found.log.payload(21).start, 64);
  }
  disk.damage(`/node/${snapshots[0]}`, 70, 4);
  const error = t.throws(() => openFileStorage({ ...roomy, fileSystem: disk }), {
    code: 'RAFT_STORAGE_CORRUPT',
  });
  t.regex(
    error?.message ?? '',
    /snapshot is corrupt at offset \d+: this part of the snapshot is damaged/,
  );
});

test('a power loss while voting keeps a matching term and vote, and never loses an acknowledged vote (pitfalls 1, 2)', (t) => {
  const disk = new SimulatedDisk();
  const storage = open(disk);
  storage.saveHardState({ currentTerm: 4, votedFor: 'n1' });
  storage.sync(() => {});
  let isTold = false;
  const cuts: { disk: SimulatedDisk; isTold: boolean }[] = [];
  disk.onChange = () => cuts.push({ disk: disk.clone(), isTold });

  for (const votedFor of [
    'n2',
    'n3',
    'a node with a name that takes more than one sector',
  ] as const) {
    storage.saveHardState({ currentTerm: storage.log.hardState.currentTerm + 1, votedFor });
  }
  storage.sync(() => {
    isTold = true;
    disk.onChange();
  });

  const found = new Set<string>();
  for (const [at, cut] of cuts.entries()) {
    for (const survival of ['none', 'all', 'some'] as const) {
      const left = cut.disk.clone();
      left.losePower(survival, new Prng(at));
      const { currentTerm, votedFor } = open(left).log.hardState;
      found.add(`${currentTerm} ${votedFor}`);
      if (cut.isTold) t.is(currentTerm, 7);
    }
  }
  const last = '7 a node with a name that takes more than one sector';
  t.true(found.has('4 n1') && found.has(last));
  for (const pair of found) t.true(['4 n1', '5 n2', '6 n3', last].includes(pair), pair);
});

for (const [syncPolicy, lostMsMax] of [
  ['always', 0],
  ['interval', 100 + 10],
  ['none', Number.POSITIVE_INFINITY],
] as const) {
  test(`with syncPolicy '${syncPolicy}', a power loss loses at most ${lostMsMax} ms of writes, and never a vote`, (t) => {
    const disk = new SimulatedDisk();
    let nowMs = 0;
    const policy = { syncPolicy, intervalMs: 100, nowMs: () => nowMs };
    const roomy = { ...options, logBytesMax: 2 ** 20, entriesMax: 4_096, segmentBytes: 2 ** 16 };
    const storage = openFileStorage({ ...roomy, ...policy, fileSystem: disk });
    let lostMost = 0;
    for (let index = 1; nowMs < 1_500; index += 1) {
      if (index % 40 === 1) storage.saveHardState({ currentTerm: index, votedFor: 'n1' });
      storage.append([makeEntry(index, 1)]);
      let isAcknowledged = false;
      storage.sync(() => {
        isAcknowledged = true;
      });
      t.true(isAcknowledged);
      const left = disk.clone();
      left.losePower('none', new Prng(index));
      const found = openFileStorage({ ...roomy, fileSystem: left });
      t.deepEqual(found.log.hardState, storage.log.hardState);
      lostMost = Math.max(lostMost, (index - found.log.lastIndex) * 10);
      nowMs += 10;
      storage.maintain();
    }

    t.true(lostMost <= lostMsMax, `${lostMost} ms`);
    if (syncPolicy !== 'always') t.true(lostMost > 50, `${lostMost} ms`);
  });
}

test('a power loss at any write while the storage shrinks its files before closing loses nothing @slow', (t) => {
  const { segmentBytes: _, ...growing } = options;
  const disk = new SimulatedDisk();
  const storage = openFileStorage({ ...growing, fileSystem: disk });
  storage.saveHardState({ currentTerm: 2, votedFor: 'n2' });
  for (const index of [1, 2]) {
    storage.append([makeEntry(index, index)]);
    saveSnapshot(storage, { index, term: index, bytes: new Uint8Array([index]) });
  }
  storage.trim(2);
  storage.sync(() => {});
  const before = JSON.stringify(observe(storage));
  const cuts: SimulatedDisk[] = [];
  disk.onChange = () => cuts.push(disk.clone());

  storage.shrink?.({ keepsFallback: false });
  storage.close();

  t.deepEqual(disk.list('/node').sort(), [
    '0000000000000002-0000000000000002.snapshot',
    '0000000002.wal',
  ]);
  for (const [at, cut] of cuts.entries()) {
    for (const survival of ['none', 'all', 'some'] as const) {
      const fileSystem = cut.clone();
      fileSystem.losePower(survival, new Prng(propertySeed() + at));
      t.is(JSON.stringify(observe(openFileStorage({ ...growing, fileSystem }))), before);
    }
  }
});
