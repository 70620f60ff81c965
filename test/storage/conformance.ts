/**
 * Provides `testConformance()`, the test suite that every `Storage` implementation must pass. In
 * the titles, a restart opens what an earlier storage left without closing it, as a node does after
 * a crash. A "pitfall" is a numbered category of bugs in docs/internals/mutation-tests.md.
 */

import test, { type ExecutionContext } from 'ava';
import * as fc from 'fast-check';
import type { Storage } from '../../src/storage/index.ts';
import { loadSnapshot, saveSnapshot } from '../../src/storage/storage.ts';
import { trials } from '../support/seeds.ts';
import { sized } from '../support/soak.ts';
import { makeEntry, observe, perform, StorageModel, steps } from './model.ts';

/** The minimum capacity that the storage under test must have. */
export interface Limits {
  readonly logBytes: number;
  readonly entries: number;
  readonly snapshotBytes: number;
}

/** A directory or shared memory that outlives the storages that are opened on it. */
export interface Place {
  /** Opens a storage, which is empty the first time and later has what the last one left. */
  open(): Storage;
}

/** Creates an empty place. */
export type CreatePlace = (limits: Limits) => Place;

const roomy: Limits = { logBytes: 65_536, entries: 1_024, snapshotBytes: 65_536 };
const tight: Limits = { logBytes: 512, entries: 16, snapshotBytes: 32 };

/** Indexes at 2^31 and 2^32 would overflow 32-bit views, and 2^53 is the limit of a double. */
const farStarts = [2 ** 31 - 3, 2 ** 32 - 3, 2 ** 53 - 10];

export function testConformance(name: string, create: CreatePlace): void {
  const fact = (title: string, check: (t: ExecutionContext, place: Place) => void): void => {
    test(`${name}: ${title}`, (t) => check(t, create(roomy)));
  };
  testHardState(fact);
  testLog(fact);
  testFarIndexes(fact);
  testRefusals(fact);
  testSnapshots(fact);
  testSnapshotParts(fact);
  testOldSnapshots(fact);
  testIncarnations(fact);
  testLimits(name, create);
  testAgainstModel(name, create);
}

type Fact = (title: string, check: (t: ExecutionContext, place: Place) => void) => void;

function testHardState(fact: Fact): void {
  fact('a new storage has term 0, no vote, and an empty log that starts at index 1', (t, place) => {
    const storage = place.open();

    t.deepEqual(observe(storage), new StorageModel().observe());
    t.is(storage.log.termAt(1), undefined);
    t.is(loadSnapshot(storage), undefined);
  });

  fact('term and vote survive a restart (Figure 2; pitfall 1)', (t, place) => {
    place.open().saveHardState({ currentTerm: 7, votedFor: 'n2' });

    t.deepEqual(place.open().log.hardState, { currentTerm: 7, votedFor: 'n2' });
  });

  fact('saving a later term without a vote clears the earlier vote (§5.1)', (t, place) => {
    const storage = place.open();
    storage.saveHardState({ currentTerm: 7, votedFor: 'a-candidate' });

    storage.saveHardState({ currentTerm: 8 });

    t.deepEqual(storage.log.hardState, { currentTerm: 8 });
    t.deepEqual(place.open().log.hardState, { currentTerm: 8 });
  });

  fact(
    'lowering the term, changing a vote within a term, or saving an invalid one throws (§5.2; pitfall 3)',
    (t, place) => {
      const storage = place.open();
      storage.saveHardState({ currentTerm: 7, votedFor: 'n2' });

      for (const broken of [
        { currentTerm: 6 },
        { currentTerm: 7 },
        { currentTerm: 7, votedFor: 'n3' },
        { currentTerm: Number.NaN },
        { currentTerm: 7.5 },
        { currentTerm: 8, votedFor: '' },
      ]) {
        t.throws(() => storage.saveHardState(broken), { code: 'RAFT_BROKEN_INVARIANT' });
      }
      storage.saveHardState({ currentTerm: 7, votedFor: 'n2' });

      t.deepEqual(place.open().log.hardState, { currentTerm: 7, votedFor: 'n2' });
    },
  );
}

function testLog(fact: Fact): void {
  fact('entries are read back as they were appended, including after a restart', (t, place) => {
    const model = new StorageModel();
    const entries = [makeEntry(1, 1, 0), makeEntry(2, 1, 5), makeEntry(3, 4, 1_000)];
    const configuration = { ...makeEntry(4, 4, 9), kind: 'configuration' as const };
    const storage = place.open();

    t.is(storage.append(entries), 'ok');
    t.is(storage.append([configuration]), 'ok');
    model.append([...entries, configuration]);

    t.deepEqual(observe(storage), model.observe());
    t.deepEqual(observe(place.open()), model.observe());
  });

  fact('the storage keeps its own copy of a payload', (t, place) => {
    const storage = place.open();
    const entry = makeEntry(1, 1, 64);
    const before = Buffer.from(entry.payload).toString('hex');
    storage.append([entry]);

    entry.payload.fill(0);

    const { bytes, start, end } = storage.log.payload(1);
    t.is(bytes.toString('hex', start, end), before);
  });

  fact('every payload starts at a multiple of 8', (t, place) => {
    const storage = place.open();
    storage.append([0, 1, 7, 8, 9, 63].map((size, at) => makeEntry(at + 1, 1, size)));
    storage.append([makeEntry(4, 2, 3), makeEntry(5, 2, 11)]);

    for (const { index } of storage.log.headers()) t.is(storage.log.payload(index).start % 8, 0);
  });

  fact(
    'appending at an existing index replaces the log from that index onward (§5.3)',
    (t, place) => {
      const storage = place.open();
      const model = new StorageModel();
      storage.append([makeEntry(1, 1), makeEntry(2, 1, 100), makeEntry(3, 1, 30)]);

      storage.append([makeEntry(2, 2, 8)]);

      model.append([makeEntry(1, 1), makeEntry(2, 2, 8)]);
      t.deepEqual(observe(storage), model.observe());
      t.deepEqual(observe(place.open()), model.observe());
    },
  );

  fact('appending an empty list changes nothing', (t, place) => {
    const storage = place.open();
    storage.append([makeEntry(1, 1)]);

    t.is(storage.append([]), 'ok');
    t.is(storage.log.lastIndex, 1);
  });
}

function testFarIndexes(fact: Fact): void {
  for (const start of farStarts) {
    fact(`a log that starts at index ${start} works correctly (pitfall 44)`, (t, place) => {
      const storage = place.open();
      const model = new StorageModel();
      const snapshot = { index: start, term: 2 ** 33, bytes: new Uint8Array() };
      const entries = [1, 2, 3, 4, 5, 6].map((at) => makeEntry(start + at, 2 ** 33 + at));
      saveSnapshot(storage, snapshot);
      model.saveSnapshot(snapshot);

      storage.append(entries);
      storage.append([makeEntry(start + 5, 2 ** 33 + 9)]);
      saveSnapshot(storage, { ...snapshot, index: start + 3, term: 2 ** 33 + 3 });
      storage.trim(start + 2);

      model.append([...entries.slice(0, 4), makeEntry(start + 5, 2 ** 33 + 9)]);
      model.saveSnapshot({ ...snapshot, index: start + 3, term: 2 ** 33 + 3 });
      model.trim(start + 2);
      t.deepEqual(observe(storage), model.observe());
      t.deepEqual(observe(place.open()), model.observe());
    });
  }
}

function testRefusals(fact: Fact): void {
  fact(
    'an append with a gap, a decreasing term or invalid fields throws and changes nothing',
    (t, place) => {
      const storage = place.open();
      storage.append([makeEntry(1, 3), makeEntry(2, 3)]);
      const before = observe(storage);

      for (const broken of [
        [makeEntry(4, 3)],
        [makeEntry(0, 3)],
        [makeEntry(2.5, 1_000)],
        [makeEntry(Number.NaN, 3)],
        [makeEntry(3, 2)],
        [makeEntry(3, Number.NaN)],
        [makeEntry(3, 3), makeEntry(5, 3)],
        [makeEntry(2, 5), makeEntry(3, 4)],
        [{ ...makeEntry(3, 3, 16), byteLength: 15 }],
      ]) {
        t.throws(() => storage.append(broken), { code: 'RAFT_BROKEN_INVARIANT' });
      }

      t.deepEqual(observe(storage), before);
      t.deepEqual(observe(place.open()), before);
    },
  );

  fact('an entry that a snapshot covers is never truncated (pitfall 13)', (t, place) => {
    const storage = place.open();
    storage.append([makeEntry(1, 1), makeEntry(2, 1), makeEntry(3, 1)]);
    saveSnapshot(storage, { index: 2, term: 1, bytes: new Uint8Array(4) });

    t.throws(() => storage.append([makeEntry(2, 5)]), { code: 'RAFT_BROKEN_INVARIANT' });
    t.is(storage.append([makeEntry(3, 5)]), 'ok');

    t.is(storage.log.termAt(2), 1);
    t.is(storage.log.termAt(3), 5);
  });

  fact('reading the payload of a trimmed or nonexistent entry throws', (t, place) => {
    const storage = place.open();
    storage.append([makeEntry(1, 1), makeEntry(2, 1)]);
    saveSnapshot(storage, { index: 1, term: 1, bytes: new Uint8Array() });
    storage.trim(1);

    for (const index of [0, 1, 3, Number.NaN]) {
      t.throws(() => storage.log.payload(index), { code: 'RAFT_BROKEN_INVARIANT' });
    }
  });
}

function testSnapshots(fact: Fact): void {
  const bytes = Uint8Array.of(1, 2, 3);

  fact('saving a snapshot that matches an entry in the log keeps the log', (t, place) => {
    const storage = place.open();
    storage.append([makeEntry(1, 1), makeEntry(2, 1), makeEntry(3, 2)]);

    t.is(saveSnapshot(storage, { index: 2, term: 1, bytes }), 'ok');

    const reopened = place.open();
    t.deepEqual([reopened.log.snapshotIndex, reopened.log.snapshotTerm], [2, 1]);
    t.deepEqual([reopened.log.firstIndex, reopened.log.lastIndex], [1, 3]);
    t.deepEqual(Uint8Array.from(loadSnapshot(reopened)?.bytes ?? []), bytes);
  });

  fact('a snapshot that conflicts with the log replaces it (§7; pitfall 22)', (t, place) => {
    const storage = place.open();
    storage.append([makeEntry(1, 1), makeEntry(2, 1), makeEntry(3, 1)]);

    saveSnapshot(storage, { index: 2, term: 4, bytes });

    t.deepEqual([storage.log.firstIndex, storage.log.lastIndex, storage.log.termAt(2)], [3, 2, 4]);
    t.is(storage.append([makeEntry(3, 4)]), 'ok');
    t.deepEqual(place.open().log.termAt(3), 4);
  });

  fact(
    'a snapshot beyond the end of the log replaces it, and appends continue after the snapshot (§7)',
    (t, place) => {
      const storage = place.open();
      storage.append([makeEntry(1, 1)]);

      saveSnapshot(storage, { index: 100, term: 3, bytes });
      storage.append([makeEntry(101, 3)]);

      const reopened = place.open();
      t.deepEqual([reopened.log.firstIndex, reopened.log.lastIndex], [101, 101]);
      t.deepEqual([reopened.log.termAt(100), reopened.log.termAt(99)], [3, undefined]);
    },
  );
}

function testSnapshotParts(fact: Fact): void {
  fact(
    'a snapshot that is written in pieces takes effect at finish(), and can be read in parts',
    (t, place) => {
      const storage = place.open();
      storage.append([makeEntry(1, 1), makeEntry(2, 1)]);
      const name = { index: 2, term: 1 };
      const sink = storage.beginSnapshot(name);
      for (const byte of [1, 2, 3, 4]) t.is(sink.write(new Uint8Array(1_000).fill(byte)), 'ok');

      t.is(storage.log.snapshotIndex, 0);
      t.is(storage.snapshots.part(name, 0, 10), undefined);
      t.is(sink.finish(), 'ok');

      t.is(storage.log.snapshotIndex, 2);
      const first = storage.snapshots.part(name, 0, 1_500);
      t.deepEqual([first?.bytes.byteLength, first?.bytes[1_499], first?.isLast], [1_500, 2, false]);
      const last = storage.snapshots.part(name, 1_500, 1_000_000);
      t.deepEqual([last?.bytes.byteLength, last?.bytes[0], last?.isLast], [2_500, 2, true]);
      t.is(storage.snapshots.part({ index: 2, term: 7 }, 0, 10), undefined);
      t.is(loadSnapshot(place.open())?.bytes.byteLength, 4_000);
    },
  );

  fact('starting a snapshot abandons an unfinished one (pitfall 23)', (t, place) => {
    const storage = place.open();
    storage.append([makeEntry(1, 1), makeEntry(2, 1)]);
    const first = storage.beginSnapshot({ index: 1, term: 1 });
    first.write(Uint8Array.of(1));
    const second = storage.beginSnapshot({ index: 2, term: 1 });
    second.write(Uint8Array.of(2));

    t.true(first.isAbandoned);
    t.is(first.write(Uint8Array.of(1)), 'full');
    t.is(first.finish(), 'full');
    t.is(second.finish(), 'ok');
    t.deepEqual([...(loadSnapshot(place.open())?.bytes ?? [])], [2]);
  });
}

function testOldSnapshots(fact: Fact): void {
  const bytes = Uint8Array.of(1, 2, 3);

  fact('a snapshot that is not newer than the current one is ignored (pitfall 23)', (t, place) => {
    const storage = place.open();
    storage.append([makeEntry(1, 1), makeEntry(2, 1), makeEntry(3, 1)]);
    saveSnapshot(storage, { index: 3, term: 1, bytes });

    t.is(saveSnapshot(storage, { index: 2, term: 1, bytes: new Uint8Array() }), 'ok');
    t.is(saveSnapshot(storage, { index: 3, term: 1, bytes: new Uint8Array() }), 'ok');

    t.is(storage.log.snapshotIndex, 3);
    t.deepEqual(Uint8Array.from(loadSnapshot(storage)?.bytes ?? []), bytes);
  });

  fact(
    'a snapshot that is retained with keep() stays readable after newer ones are saved (pitfall 26)',
    (t, place) => {
      const storage = place.open();
      const save = (index: number): void => {
        saveSnapshot(storage, { index, term: 1, bytes: bytes.map((byte) => byte * index) });
        storage.sync(() => {});
      };
      const read = (index: number): number[] | undefined => {
        const part = storage.snapshots.part({ index, term: 1 }, 1, 9);
        return part && [...part.bytes];
      };

      save(1);
      storage.snapshots.keep({ index: 1, term: 1 });
      for (const index of [2, 3, 4, 5]) {
        save(index);
        t.deepEqual(read(1), [2, 3]);
        t.deepEqual(read(index), [2 * index, 3 * index]);
      }
      storage.snapshots.keep(undefined);
      save(6);
      storage.snapshots.keep({ index: 2, term: 1 });

      t.deepEqual([read(1), read(2), read(6)], [undefined, undefined, [12, 18]]);
      t.is(place.open().log.snapshotIndex, 6);
    },
  );

  fact('a snapshot with a higher index but a lower term is rejected', (t, place) => {
    const storage = place.open();
    saveSnapshot(storage, { index: 3, term: 5, bytes });

    t.throws(() => saveSnapshot(storage, { index: 4, term: 4, bytes }), {
      code: 'RAFT_BROKEN_INVARIANT',
    });
    t.is(place.open().log.snapshotIndex, 3);
  });

  fact('trim() does not remove entries that no snapshot covers', (t, place) => {
    const storage = place.open();
    storage.append([makeEntry(1, 1), makeEntry(2, 1), makeEntry(3, 2)]);

    storage.trim(3);
    t.is(storage.log.firstIndex, 1);
    saveSnapshot(storage, { index: 2, term: 1, bytes });
    storage.trim(3);

    const { log } = storage;
    t.deepEqual([log.firstIndex, log.termAt(2), log.termAt(1)], [3, 1, undefined]);
    t.deepEqual(observe(place.open()), observe(storage));
  });
}

function testIncarnations(fact: Fact): void {
  fact('sync() calls its callback exactly once', (t, place) => {
    const storage = place.open();
    storage.append([makeEntry(1, 1)]);
    t.plan(1);

    storage.sync(() => t.pass());
  });

  fact(
    'after close(), every change throws RAFT_STOPPED, and reopening finds the data',
    (t, place) => {
      const storage = place.open();
      storage.append([makeEntry(1, 1)]);
      storage.close();
      storage.close();

      const stopped = { code: 'RAFT_STOPPED' };
      t.throws(() => storage.append([makeEntry(2, 1)]), stopped);
      t.throws(() => storage.saveHardState({ currentTerm: 1 }), stopped);
      t.throws(() => storage.trim(1), stopped);
      const snapshot = { index: 1, term: 1, bytes: new Uint8Array() };
      t.throws(() => saveSnapshot(storage, snapshot), stopped);

      t.is(place.open().log.lastIndex, 1);
    },
  );
}

function testLimits(name: string, create: CreatePlace): void {
  test(`${name}: a full log rejects the whole append, and trimming frees space`, (t) => {
    const place = create(tight);
    const storage = place.open();
    let last = 0;
    while (storage.append([makeEntry(last + 1, 1, 40)]) === 'ok') last++;
    const before = observe(storage);

    const two = [makeEntry(last, 2, 0), makeEntry(last + 1, 2, 40), makeEntry(last + 2, 2, 40)];
    t.is(storage.append(two), 'full');
    t.deepEqual(observe(storage), before);
    t.true(storage.usage.logBytes <= storage.usage.logBytesMax);

    saveSnapshot(storage, { index: last, term: 1, bytes: new Uint8Array() });
    storage.trim(last);
    t.is(storage.usage.entries, 0);
    t.is(storage.append([makeEntry(last + 1, 1, 40)]), 'ok');
    t.is(place.open().log.lastIndex, last + 1);
  });

  test(`${name}: an append can use the space of the entries that it replaces`, (t) => {
    const storage = create(tight).open();
    let last = 0;
    while (storage.append([makeEntry(last + 1, 1, 40)]) === 'ok') last++;

    const replacement = [2, 3, 4].map((index) => makeEntry(index, 2, 40));
    t.true(last >= 4);
    t.is(storage.append(replacement), 'ok');
    t.deepEqual([storage.log.lastIndex, storage.log.termAt(1), storage.log.termAt(4)], [4, 1, 2]);
  });

  test(`${name}: the number of entries in the log is limited, even if they are empty`, (t) => {
    const storage = create(tight).open();
    let last = 0;
    while (storage.append([makeEntry(last + 1, 1, 0)]) === 'ok') last++;

    t.true(last >= tight.entries && last <= storage.usage.entriesMax);
    t.is(storage.usage.entries, last);
    t.is(storage.append([makeEntry(last, 2, 0)]), 'ok');
    t.is(storage.append([makeEntry(last, 3, 0), makeEntry(last + 1, 3, 0)]), 'full');
    t.is(storage.log.termAt(last), 2);
  });

  test(`${name}: an oversized snapshot is rejected, and the old one is kept`, (t) => {
    const place = create(tight);
    const storage = place.open();
    saveSnapshot(storage, { index: 1, term: 1, bytes: Uint8Array.of(9) });
    const bytes = new Uint8Array(storage.usage.snapshotBytesMax + 1);

    t.is(saveSnapshot(storage, { index: 2, term: 1, bytes }), 'full');

    t.is(place.open().log.snapshotIndex, 1);
    t.deepEqual([...(loadSnapshot(storage)?.bytes ?? [])], [9]);
    t.is(storage.usage.snapshotBytes, 1);
  });
}

function testAgainstModel(name: string, create: CreatePlace): void {
  sized(
    `${name}: after random operations and restarts, the storage matches an array-based model @slow`,
    async (t) => {
      const property = fc.property(steps, fc.nat(7), (list, restartEvery) => {
        const place = create(tight);
        const model = new StorageModel();
        let storage = place.open();
        for (const [at, step] of list.entries()) {
          perform(step, storage, model);
          t.deepEqual(observe(storage), model.observe());
          if (at % (restartEvery + 1) === 0) storage = place.open();
        }
        t.deepEqual(observe(place.open()), model.observe());
      });
      await t.notThrowsAsync(fc.assert(property, { numRuns: trials(20, 300) }));
    },
  );
}
