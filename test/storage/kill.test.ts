/**
 * Tests that the in-memory storage stays consistent when its thread is killed at any point. All its
 * writes go through `SharedMemory`. After each number, and in the middle of each copy, these tests
 * capture the memory as a killed thread would leave it. A "pitfall" is a numbered category of bugs
 * in docs/internals/mutation-tests.md.
 */

import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import test from 'ava';
import * as fc from 'fast-check';
import { reserveMemory } from '../../src/base/memory/lazy-memory.ts';
import {
  createMemory,
  type MemoryStorageBuffers,
  openMemoryStorage,
  type Storage,
} from '../../src/storage/index.ts';
import { MemoryStorage } from '../../src/storage/memory/memory-storage.ts';
import { type GrowingBytes, SharedMemory } from '../../src/storage/memory/shared-memory.ts';
import { saveSnapshot } from '../../src/storage/storage.ts';
import { makeEntry, observe, perform, type Step, StorageModel, steps } from './model.ts';

class FilmedMemory extends SharedMemory {
  pictures: MemoryStorageBuffers[] = [];

  override write(view: Float64Array, at: number, values: readonly number[]): void {
    for (const [offset, value] of values.entries()) {
      super.write(view, at + offset, [value]);
      this.#film();
    }
  }

  override copy(target: GrowingBytes, at: number, bytes: Uint8Array): void {
    super.copy(target, at, bytes.subarray(0, bytes.byteLength / 2));
    this.#film();
    super.copy(target, at, bytes);
    this.#film();
  }

  override publish(word: number, value: number): void {
    super.publish(word, value);
    this.#film();
  }

  #film(): void {
    this.pictures.push(copyBuffers(this.buffers));
  }
}

const sizes = { logBytesMax: 256, segmentBytes: 64, entryBytesMax: 40, entriesMax: 9 };

function film(): { memory: FilmedMemory; storage: MemoryStorage } {
  const memory = new FilmedMemory(createMemory({ ...sizes, snapshotBytesMax: 32 }));
  return { memory, storage: new MemoryStorage(memory) };
}

function copyBuffers(buffers: MemoryStorageBuffers): MemoryStorageBuffers {
  const copy = (buffer: SharedArrayBuffer): SharedArrayBuffer => {
    const target = reserveMemory(buffer.maxByteLength, buffer.byteLength);
    new Uint8Array(target).set(new Uint8Array(buffer));
    return target;
  };
  const { control, rows, log, snapshots } = buffers;
  return {
    ...buffers,
    control: copy(control),
    rows: copy(rows),
    log: copy(log),
    snapshots: [copy(snapshots[0]), copy(snapshots[1]), copy(snapshots[2])],
  };
}

/** Returns the observable state of a storage as a string. */
function shown(storage: Storage): string {
  return JSON.stringify(observe(storage));
}

/** Asserts that a recovered storage still works: it can take a snapshot, trim and append. */
function assertUsable(storage: Storage): void {
  const term = storage.log.termAt(storage.log.lastIndex) ?? 0;
  const index = storage.log.lastIndex + 1;
  storage.saveHardState({ currentTerm: storage.log.hardState.currentTerm + 1, votedFor: 'n9' });
  saveSnapshot(storage, { index: index - 1, term, bytes: Uint8Array.of(1) });
  storage.trim(index - 1);
  if (storage.append([makeEntry(index, term, 40)]) !== 'ok') throw new Error('no room at all');
  const { bytes, start, end } = storage.log.payload(index);
  const expected = Buffer.from(makeEntry(index, term, 40).payload);
  if (!expected.equals(bytes.subarray(start, end))) throw new Error('wrong bytes');
}

function killAtEveryStore(list: readonly Step[]): number {
  const { memory, storage } = film();
  const model = new StorageModel();
  let deaths = 0;
  for (const step of list) {
    memory.pictures = [];
    const before = JSON.stringify(model.observe());
    const { meanwhile } = perform(step, storage, model);
    const after = JSON.stringify(model.observe());
    const allowed = [before, JSON.stringify(meanwhile.observe()), after];

    let reached = 0;
    for (const picture of memory.pictures) {
      const recovered = openMemoryStorage(picture);
      const state = allowed.indexOf(shown(recovered), reached);
      if (state === -1) throw new Error(`${JSON.stringify(step)} left ${shown(recovered)}`);
      reached = state;
      assertUsable(recovered);
      deaths++;
    }
    if (shown(storage) !== after) throw new Error('the step itself went wrong');
  }
  return deaths;
}

test('a thread killed after any memory write leaves the old log, the new log, or the old one without its conflicting entries @slow', async (t) => {
  let deaths = 0;
  const property = fc.property(steps, (list) => {
    deaths += killAtEveryStore(list);
  });

  await t.notThrowsAsync(fc.assert(property, { numRuns: 100 }));
  t.true(deaths > 5_000, `${deaths} deaths`);
});

test('a thread killed while saving the term and vote leaves either the old pair or the new one (pitfalls 1 and 2)', (t) => {
  const { memory, storage } = film();
  storage.saveHardState({ currentTerm: 4, votedFor: 'n1' });
  memory.pictures = [];

  storage.saveHardState({ currentTerm: 5, votedFor: 'n22' });

  const pairs = memory.pictures.map((picture) => {
    const { currentTerm, votedFor } = openMemoryStorage(picture).log.hardState;
    return `${currentTerm} ${votedFor}`;
  });
  t.deepEqual([...new Set(pairs)], ['4 n1', '5 n22']);
  t.true(pairs.length >= 4);
});

test('a killed thread never leaves a snapshot beyond the end of the log, or a gap between snapshot and log (pitfall 19)', (t) => {
  const { memory, storage } = film();
  storage.append([makeEntry(1, 1), makeEntry(2, 1), makeEntry(3, 1)]);
  memory.pictures = [];

  saveSnapshot(storage, { index: 3, term: 1, bytes: Uint8Array.of(1, 2, 3) });
  storage.trim(3);
  saveSnapshot(storage, { index: 9, term: 2, bytes: Uint8Array.of(4, 5, 6) });
  storage.append([makeEntry(10, 2)]);

  t.true(memory.pictures.length > 10);
  for (const picture of memory.pictures) {
    const { firstIndex, lastIndex, snapshotIndex } = openMemoryStorage(picture).log;
    t.true(firstIndex - 1 <= snapshotIndex && snapshotIndex <= lastIndex);
  }
});

// The tests above assume that a killed thread stops between two writes. This one uses a real
// thread.
test('a worker that is killed while it appends leaves an intact log and its newest vote @slow', async (t) => {
  const buffers = createMemory({ logBytesMax: 65_536, entryBytesMax: 1_024, entriesMax: 64 });
  const progress = new SharedArrayBuffer(4);
  for (let round = 0; round < 8; round++) {
    const worker = new Worker(new URL('./fixtures/append-forever.ts', import.meta.url), {
      workerData: { buffers, progress },
    });
    await once(worker, 'message');
    await worker.terminate();

    const storage = openMemoryStorage(buffers);
    const { currentTerm, votedFor } = storage.log.hardState;
    const savedTerm = new Int32Array(progress)[0] ?? 0;
    t.true(savedTerm >= 500 && (currentTerm === savedTerm || currentTerm === savedTerm + 1));
    t.is(votedFor, `n${currentTerm}`);
    for (const { index, term, byteLength } of storage.log.headers()) {
      const { bytes, start, end } = storage.log.payload(index);
      const { payload } = makeEntry(index, term, byteLength);
      if (!bytes.subarray(start, end).equals(payload)) t.fail(`entry ${index}, round ${round}`);
    }
  }
});
