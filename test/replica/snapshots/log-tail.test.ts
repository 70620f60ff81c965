/**
 * Tests `tailOf()`, which lists the last entries of a node's log with a short description of each.
 */
import test from 'ava';
import { tailOf } from '../../../src/replica/log-tail.ts';
import { createMemory, openMemoryStorage, type Storage } from '../../../src/storage/index.ts';
import { saveSnapshot } from '../../../src/storage/storage.ts';
import { type Batch, type Command, del, payloadOf, register, set } from '../../protocol/batches.ts';

/** Creates a log in term 3 with one entry for each list of batches. */
function storageWith(entries: readonly (readonly Batch[])[]): Storage {
  const storage = openMemoryStorage(createMemory({}));
  for (const [place, batches] of entries.entries()) {
    const { bytes, start, end } = payloadOf(batches);
    const payload = bytes.subarray(start, end);
    const kind = batches.length === 0 ? 'noop' : 'command';
    storage.append([{ index: place + 1, term: 3, kind, byteLength: payload.length, payload }]);
  }
  return storage;
}

const atomic: Command = { kind: 'atomic', key: '' };

test('tailOf() describes each kind of log entry in a few words', (t) => {
  const cases: readonly (readonly [Batch[], string])[] = [
    [[], 'new term'],
    [[], 'no-op'],
    [[{ commands: [] }], 'time'],
    [[{ commands: [register] }], 'new client'],
    [[{ commands: [set('seats/12', 'Ann')] }], 'set seats/12'],
    [[{ commands: [atomic, del('x')] }], 'delete x'],
    [[{ commands: [atomic, set('x', 1), set('y', 1)] }], '2 commands'],
    [[{ commands: [set('x', 1)] }, { commands: [del('x'), del('y')] }], '3 commands'],
    [[{ commands: [set('k'.repeat(100), 1)] }], `set ${'k'.repeat(35)}…`],
  ];

  const { entries } = tailOf(storageWith(cases.map(([batches]) => batches)).log, 100);

  t.deepEqual(
    entries.map(({ text }) => text),
    cases.map(([, text]) => text),
  );
  t.true(entries.every(({ term }) => term === 3));
});

test('tailOf() lists only the requested number of entries, and none that were trimmed', (t) => {
  const storage = storageWith(Array.from({ length: 9 }, () => []));

  const last = tailOf(storage.log, 2);
  saveSnapshot(storage, { index: 8, term: 3, bytes: new Uint8Array() });
  storage.trim(8);
  const rest = tailOf(storage.log, 5);
  const none = tailOf(openMemoryStorage(createMemory({})).log, 5);

  t.deepEqual([last.first, last.entries.length], [8, 2]);
  t.deepEqual([rest.first, rest.entries.length], [9, 1]);
  t.deepEqual(none, { first: 1, entries: [] });
});
