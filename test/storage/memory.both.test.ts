/**
 * Tests the in-memory storage, which keeps a node's log in segments of shared memory, and runs the
 * conformance suite on it. The conformance suite (`conformance.ts`) checks how any storage must
 * save and recover terms, votes, log entries and snapshots. An entry's data is its payload, and an
 * index table has one row that locates each entry. A "pitfall" is a numbered category of bugs in
 * docs/internals/mutation-tests.md.
 */
import test from 'ava';
import { createMemory, openMemoryStorage, type StoredPayload } from '../../src/storage/index.ts';
import { boundsLocation } from '../../src/storage/memory/layout.ts';
import { saveSnapshot } from '../../src/storage/storage.ts';
import { testConformance } from './conformance.ts';
import { makeEntry } from './model.ts';

testConformance('memory', (limits) => {
  const buffers = createMemory({
    logBytesMax: limits.logBytes,
    entriesMax: limits.entries,
    snapshotBytesMax: limits.snapshotBytes,
    entryBytesMax: Math.min(1_024, limits.logBytes / 8),
  });
  return { open: () => openMemoryStorage(buffers) };
});

const mebi = 1_024 * 1_024;

test('memory use depends on the live entries, not on logBytesMax, because free segments are reused', (t) => {
  const buffers = createMemory({ logBytesMax: 64 * mebi });
  const storage = openMemoryStorage(buffers);
  const payload = new Uint8Array(mebi);
  let highest = 0;

  // 256 MiB pass through, never more than 4 MiB of them live.
  for (let index = 1; index <= 256; index++) {
    const entry = { ...makeEntry(index, 1, 0), byteLength: mebi, payload };
    t.is(storage.append([entry]), 'ok');
    highest = Math.max(highest, storage.log.payload(index).end);
    saveSnapshot(storage, { index, term: 1, bytes: new Uint8Array() });
    storage.trim(index - 3);
  }

  t.true(highest <= 8 * mebi, `the highest byte used is ${highest}`);
  t.true(buffers.log.byteLength <= 16 * mebi, 'nothing else is writable');
  t.true(storage.usage.logBytes <= 8 * mebi);
});

test('a payload never spans two segments', (t) => {
  const segmentBytes = 64;
  const storage = openMemoryStorage(
    createMemory({ logBytesMax: 16 * segmentBytes, segmentBytes, entryBytesMax: 60 }),
  );
  for (let index = 1; index <= 12; index++) storage.append([makeEntry(index, 1, 5 * index)]);

  t.is(storage.log.lastIndex, 12);
  for (let index = 1; index <= 12; index++) {
    const { start, end } = storage.log.payload(index);
    t.is(Math.floor(start / segmentBytes), Math.floor((end - 1) / segmentBytes));
  }
});

test('an entry longer than entryBytesMax is rejected', (t) => {
  const storage = openMemoryStorage(createMemory({ entryBytesMax: 100 }));

  t.throws(() => storage.append([makeEntry(1, 1, 101)]), { code: 'RAFT_BROKEN_INVARIANT' });
  t.is(storage.append([makeEntry(1, 1, 100)]), 'ok');
});

test('payload() reuses one result object, which points into the shared memory without copying', (t) => {
  const storage = openMemoryStorage(createMemory());
  storage.append([makeEntry(1, 1, 3), makeEntry(2, 1, 4)]);

  const first: StoredPayload = storage.log.payload(1);
  const second = storage.log.payload(2);

  t.is(first, second);
  t.is(second.end - second.start, 4);
  t.true(second.bytes.buffer instanceof SharedArrayBuffer);
});

test('the term, vote and log bounds are still saved correctly when the counter of their updates passes 2^31 (pitfall 44)', (t) => {
  const buffers = createMemory();
  new Int32Array(buffers.control).fill(2 ** 31 - 3, 0, 2);

  for (let term = 1; term <= 8; term++) {
    const storage = openMemoryStorage(buffers);
    storage.saveHardState({ currentTerm: term, votedFor: `n${term}` });
    storage.append([makeEntry(term, term)]);

    const reopened = openMemoryStorage(buffers);
    t.deepEqual(reopened.log.hardState, { currentTerm: term, votedFor: `n${term}` });
    t.is(reopened.log.lastIndex, term);
  }
});

test('entries get distinct rows in the index table when their indexes pass 2^31 and 2^32 (pitfall 44)', (t) => {
  const entriesMax = 7;
  for (const start of [2 ** 31 - 5, 2 ** 32 - 5]) {
    const storage = openMemoryStorage(createMemory({ entriesMax }));
    saveSnapshot(storage, { index: start, term: 1, bytes: new Uint8Array() });

    for (let at = 1; at <= entriesMax; at++) storage.append([makeEntry(start + at, at)]);

    const indexes = storage.log.headers().map(({ index, term }) => index - term);
    t.deepEqual(indexes, new Array(entriesMax).fill(start));
  }
});

test('a vote for a node id longer than 64 bytes is rejected', (t) => {
  const storage = openMemoryStorage(createMemory());
  storage.saveHardState({ currentTerm: 1, votedFor: 'n'.repeat(64) });

  const tooLong = { currentTerm: 2, votedFor: 'n'.repeat(65) };
  t.throws(() => storage.saveHardState(tooLong), { code: 'RAFT_BROKEN_INVARIANT' });
  t.is(storage.log.hardState.votedFor?.length, 64);
});

test('opening buffers with corrupt index rows or log bounds throws RAFT_STORAGE_CORRUPT', (t) => {
  const create = (): ReturnType<typeof createMemory> => {
    const buffers = createMemory({ entriesMax: 8 });
    openMemoryStorage(buffers).append([makeEntry(1, 1), makeEntry(2, 2), makeEntry(3, 3)]);
    return buffers;
  };
  const corrupt = { code: 'RAFT_STORAGE_CORRUPT' };

  t.is(openMemoryStorage(create()).log.lastIndex, 3);
  for (const cell of [4, 5, 6]) {
    const damaged = create();
    // These cells hold the index, the term and the address in one entry's row.
    new Float64Array(damaged.rows)[cell] = 2 ** 40;
    t.throws(() => openMemoryStorage(damaged), corrupt, `cell ${cell}`);
  }
  for (const [firstIndex, lastIndex, snapshotIndex] of [
    [1, 3, 4],
    [3, 3, 1],
    [-1, 3, 3],
    [1, 9, 9],
  ] as const) {
    const damaged = create();
    const cells = new Float64Array(damaged.control);
    for (const at of [boundsLocation.at, boundsLocation.at + boundsLocation.length]) {
      cells.set([firstIndex, lastIndex, 0, snapshotIndex], at);
    }
    const title = `${firstIndex} to ${lastIndex}, ${snapshotIndex}`;
    const message = /^The node's log is corrupt: it claims to hold/;
    t.throws(() => openMemoryStorage(damaged), { ...corrupt, message }, title);
  }
});

for (const [option, value] of [
  ['logBytesMax', 0],
  ['logBytesMax', 2 * mebi - 1],
  ['logBytesMax', 3 * 1_024 * mebi],
  ['logBytesMax', Number.NaN],
  ['entriesMax', 0],
  ['entriesMax', 1.5],
  ['entriesMax', 2 ** 24 + 1],
  ['entryBytesMax', 7],
  ['entryBytesMax', 257 * mebi],
  ['snapshotBytesMax', -1],
  ['snapshotBytesMax', Number.POSITIVE_INFINITY],
  ['segmentBytes', mebi - 8],
  ['segmentBytes', mebi + 4],
  ['segmentBytes', 256 * mebi],
] as const) {
  test(`createMemory() rejects ${option}: ${value} with RAFT_INVALID_OPTION`, (t) => {
    const error = t.throws(() => createMemory({ [option]: value }), {
      code: 'RAFT_INVALID_OPTION',
    });

    t.like(error, { details: { option } });
  });
}

test('the log consists of at least two whole segments, each large enough for any entry', (t) => {
  for (const options of [
    { logBytesMax: 2 * mebi },
    { logBytesMax: 5_000, entryBytesMax: 100 },
    { logBytesMax: 1_000, entryBytesMax: 496 },
    { entryBytesMax: 64 * mebi },
  ]) {
    const { log, segmentBytes, entryBytesMax } = createMemory(options);

    t.is(log.maxByteLength % segmentBytes, 0);
    t.true(log.maxByteLength >= 2 * segmentBytes);
    t.true(segmentBytes >= entryBytesMax);
  }
});
