/**
 * Tests `ClusterHistory`, with which the simulator detects violations of Raft's safety properties.
 * Section numbers refer to the Raft paper.
 */
import test from 'ava';
import { ClusterHistory } from '../../../src/lab/sim/checks/cluster-history.ts';
import type { Entry } from '../../../src/raft/index.ts';
import { createMemory, openMemoryStorage, type Storage } from '../../../src/storage/index.ts';

interface Books {
  readonly ledger: ClusterHistory;
  readonly broken: string[];
}

function open(): Books {
  const broken: string[] = [];
  return { ledger: new ClusterHistory((invariant) => broken.push(invariant)), broken };
}

function entry(index: number, term: number, text = 'x'): Entry {
  const payload = Buffer.from(text);
  return { index, term, kind: 'command', byteLength: payload.length, payload };
}

/** Creates a node's log, whose appends are also reported to the `ClusterHistory`. */
function log(
  { ledger: clusterHistory }: Books,
  nodeId: string,
): { append(entries: Entry[]): void } & Storage {
  const storage = openMemoryStorage(
    createMemory({
      logBytesMax: 8192,
      entryBytesMax: 1024,
      entriesMax: 64,
      snapshotBytesMax: 64,
    }),
  );
  const append = storage.append.bind(storage);
  return Object.assign(storage, {
    append(entries: Entry[]) {
      clusterHistory.append(nodeId, entries, storage.log);
      return append(entries);
    },
  });
}

test('two leaders in one term are reported as a violation (§5.2)', (t) => {
  const books = open();
  const one = log(books, 'n1');

  books.ledger.lead('n1', 3, one.log);
  books.ledger.lead('n1', 3, one.log);
  books.ledger.lead('n2', 4, one.log);
  t.deepEqual(books.broken, []);
  books.ledger.lead('n2', 3, one.log);

  t.deepEqual(books.broken, ['one leader per term']);
  t.is(books.ledger.elections, 2);
});

test('different entries with the same index and term violate log matching (§5.3)', (t) => {
  const books = open();

  log(books, 'n1').append([entry(1, 1), entry(2, 1, 'a')]);
  log(books, 'n2').append([entry(1, 1), entry(2, 1, 'a')]);
  t.deepEqual(books.broken, []);
  log(books, 'n3').append([entry(1, 1), entry(2, 1, 'b')]);

  t.deepEqual(books.broken, ['log matching']);
});

test('matching entries that follow different entries violate log matching (§5.3)', (t) => {
  const books = open();

  log(books, 'n1').append([entry(1, 1), entry(2, 3)]);
  log(books, 'n2').append([entry(1, 2), entry(2, 3)]);

  t.deepEqual(books.broken, ['log matching']);
});

test('a leader that lacks a committed entry violates leader completeness (§5.4)', (t) => {
  const books = open();
  const full = log(books, 'n1');
  const short = log(books, 'n2');
  full.append([entry(1, 1), entry(2, 1)]);
  short.append([entry(1, 1)]);
  books.ledger.commit('n1', { index: 2, term: 1 }, 1);

  books.ledger.lead('n1', 2, full.log);
  t.deepEqual(books.broken, []);
  books.ledger.lead('n2', 3, short.log);

  t.deepEqual(books.broken, ['leader completeness']);
});

test('a leader of an older term may lack an entry that was committed in a newer term', (t) => {
  const books = open();
  const short = log(books, 'n2');
  log(books, 'n1').append([entry(1, 5)]);
  books.ledger.commit('n1', { index: 1, term: 5 }, 5);

  books.ledger.lead('n2', 4, short.log);

  t.deepEqual(books.broken, []);
});

test('committing two different entries at the same index is reported as a violation', (t) => {
  const books = open();
  log(books, 'n1').append([entry(1, 1)]);
  log(books, 'n2').append([entry(1, 2)]);

  books.ledger.commit('n1', { index: 1, term: 1 }, 1);
  books.ledger.commit('n2', { index: 1, term: 2 }, 2);

  t.deepEqual(books.broken, ['a committed entry never changes']);
  t.is(books.ledger.committedTerm(1), 1);
});

test('overwriting a committed entry is reported as a violation, but overwriting an uncommitted one is not', (t) => {
  const books = open();
  const one = log(books, 'n1');
  one.append([entry(1, 1), entry(2, 1), entry(3, 1)]);
  books.ledger.commit('n1', { index: 2, term: 1 }, 1);

  one.append([entry(3, 2)]);
  t.deepEqual(books.broken, []);
  one.append([entry(2, 3)]);

  t.deepEqual(books.broken, ['a committed entry never changes']);
});

test('a delayed overwrite from a term before the entry was committed is not a violation (seed 400034)', (t) => {
  const books = open();
  const away = log(books, 'n1');
  away.append([entry(1, 6), entry(2, 6)]);
  books.ledger.commit('n2', { index: 1, term: 6 }, 6);
  books.ledger.commit('n2', { index: 2, term: 6 }, 9);

  away.append([entry(2, 7)]);
  t.deepEqual(books.broken, [], 'the leader of term 7 had no need to have entry 2');
  away.append([entry(1, 7)]);

  t.deepEqual(books.broken, ['a committed entry never changes']);
});

test('truncating a committed entry by appending its predecessor again is reported as a violation', (t) => {
  const books = open();
  const one = log(books, 'n1');
  one.append([entry(1, 1), entry(2, 1)]);
  books.ledger.commit('n1', { index: 2, term: 1 }, 9);

  one.append([entry(1, 1)]);

  t.deepEqual(books.broken, ['a committed entry never changes']);
});

test('voting for two candidates in one term is reported as a violation (§5.2)', (t) => {
  const { ledger: clusterHistory, broken } = open();

  clusterHistory.vote('n1', 'n2', 7);
  clusterHistory.vote('n1', 'n2', 7);
  clusterHistory.vote('n1', 'n3', 8);
  t.deepEqual(broken, []);
  clusterHistory.vote('n1', 'n3', 7);

  t.deepEqual(broken, ['one vote per term']);
});

test('different states after applying the same index violate state machine safety (§5.4.3)', (t) => {
  const { ledger: clusterHistory, broken } = open();

  clusterHistory.apply('n1', 4, 'aa');
  clusterHistory.apply('n2', 4, 'aa');
  clusterHistory.apply('n2', 8, 'bb');
  t.deepEqual(broken, []);
  clusterHistory.apply('n3', 4, 'bb');

  t.deepEqual(broken, ['state machine safety']);
});
