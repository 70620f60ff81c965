/** How long the past can be read. */
import test from 'ava';
import { History } from '../../src/store/history.js';
import { TextRecords } from './text-records.js';

const mebi = 2 ** 20;

/** Writes so many bytes of changes to a key, and lets the history move on. */
function write(texts: TextRecords, byteLength: number): void {
  for (let left = byteLength; left > 0; left -= mebi / 16) {
    texts.set('busy', 'v'.repeat(mebi / 16));
    texts.records.forget(0);
  }
}

test('a pinned revision can be read until it is let go, whatever is written meanwhile', (t) => {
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

test('who reads the past a part at a time has 64 MiB of changes for the next part', (t) => {
  const texts = new TextRecords();
  const { history } = texts.records;
  texts.set('k', 'old');
  const { revision } = texts.records;
  texts.set('k', 'new');

  for (let part = 0; part < 3; part += 1) {
    history.note(revision);
    write(texts, 60 * mebi);
    t.true(history.oldest <= revision);
    t.is(texts.get('k', revision), 'old');
  }
  write(texts, 10 * mebi);

  t.true(history.oldest > revision, 'it did not come back');
});

test('a compaction forgets all changes up to its revision, and none after it', (t) => {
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

test('changes are found by their revision, of which one may have several', (t) => {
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

test('a large revision is forgotten a bounded piece at a time', (t) => {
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
