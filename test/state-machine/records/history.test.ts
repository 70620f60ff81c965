/**
 * Tests how long the store keeps old revisions (its history), until compaction discards them. A pin
 * keeps a revision unconditionally, while a hold keeps it only up to `historyBytesMax`.
 */
import test from 'ava';
import { History } from '../../../src/state-machine/keys/history.ts';
import { TextRecords } from '../text-records.ts';

const mebi = 2 ** 20;

/** Writes `byteLength` bytes of changes to one key, and trims the history after each. */
function write(texts: TextRecords, byteLength: number): void {
  for (let left = byteLength; left > 0; left -= mebi / 16) {
    texts.set('busy', 'v'.repeat(mebi / 16));
    texts.records.forget(0);
  }
}

test('a pinned revision stays readable until it is unpinned, however much is written meanwhile @slow', (t) => {
  const texts = new TextRecords();
  const { history } = texts.records;
  texts.set('k', 'old');
  const pinned = texts.records.revision;
  const owner = {};
  history.pin(owner, pinned);
  texts.delete('k');

  write(texts, 100 * mebi);
  texts.compact();

  t.is(texts.get('k', pinned), 'old');
  t.deepEqual(texts.all(pinned), [['k', 'old']]);
  t.is(history.oldest, pinned);

  history.unpin(owner);
  texts.records.forget(0);

  t.true(history.oldest > pinned);
  t.true(texts.memory.count * 2 ** 16 < 10 * mebi, `${texts.memory.count} pages`);
});

test('a held revision stays readable up to historyBytesMax, and releasing the hold shrinks the history', (t) => {
  const texts = new TextRecords();
  const { history } = texts.records;
  history.limits = { historyBytes: mebi, historyBytesMax: 8 * mebi };
  texts.set('k', 'old');
  const { revision } = texts.records;
  history.held = revision;
  texts.set('k', 'new');

  write(texts, 7 * mebi);
  t.is(texts.get('k', revision), 'old');
  write(texts, 2 * mebi);
  t.true(history.oldest > revision);
  t.true(history.byteLength > 7 * mebi && history.byteLength < 8.1 * mebi);

  t.false(history.hasMore);
  history.held = Number.POSITIVE_INFINITY;
  t.true(history.hasMore);
  texts.records.forget(0);
  t.true(history.byteLength <= mebi);
});

test('a hold keeps a single revision even if it is larger than historyBytesMax', (t) => {
  const history = new History(1);
  history.limits = { historyBytes: 0, historyBytesMax: 1_000 };
  history.held = 1;
  history.add(2, 0, 0, 0, 36);
  for (let change = 0; change < 5_000; change += 1) history.add(3, change, 0, 0, 36);
  history.add(4, 0, 0, 0, 36);

  t.deepEqual(history.forget(0), [0, 0]);
  t.is(history.keyOf(4_001), 4_000);
});

test('a deleted value counts toward the size of the history', (t) => {
  const texts = new TextRecords();
  texts.set('k', 'v'.repeat(mebi));
  texts.compact();

  texts.delete('k');

  t.true(texts.records.history.byteLength > mebi);
});

test('compaction discards all changes up to its revision, and none after it', (t) => {
  const texts = new TextRecords();
  for (const value of ['1', '2', '3', '4']) texts.set('k', value);
  texts.set('other', 'x');

  // The empty store has revision 1.
  texts.records.forget(4);

  const { history } = texts.records;
  t.deepEqual([history.oldest, history.end - history.first], [4, 2]);
  t.deepEqual(
    [4, 5].map((revision) => texts.get('k', revision)),
    ['3', '4'],
  );
});

test('after() and before() locate changes by revision, even if a revision has several changes', (t) => {
  const history = new History(1);
  for (const revision of [2, 3, 3, 3, 7]) history.add(revision, 10 * revision, 0, 0, 36);

  const keysAfter = (revision: number): number[] => {
    const first = history.after(revision);
    return Array.from({ length: history.end - first }, (_, at) => history.keyOf(first + at));
  };

  t.deepEqual(keysAfter(1), [20, 30, 30, 30, 70]);
  t.deepEqual(keysAfter(2), [30, 30, 30, 70]);
  t.deepEqual(keysAfter(3), [70]);
  t.deepEqual(keysAfter(7), []);
  // Each change counts 100 bytes here, and a revision is never divided.
  t.deepEqual(
    [0, 99, 100, 250, 400, 500].map((bytes) => history.before(bytes)),
    [7, 7, 3, 3, 2, 1],
  );
});

test('a large revision is discarded a limited number of changes at a time', (t) => {
  const history = new History(1);
  for (let change = 0; change < 25; change += 1) history.add(2, change, 0, 0, 36);
  history.add(3, 0, 0, 0, 36);

  const pieces = [1, 2, 3].map(() => [...history.forget(2, 10), history.hasMore, history.oldest]);

  t.deepEqual(pieces, [
    [0, 10, true, 2],
    [10, 20, true, 2],
    [20, 25, false, 2],
  ]);
});
