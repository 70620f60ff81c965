/**
 * Tests the reference model against which randomized tests check a store's results. The model must
 * reject a `move()` whose result does not match the keys at its commit. `move()` renames the first
 * keys under a prefix, and its result's `hasMore` tells whether others remain.
 */
import test from 'ava';
import { storeModel } from './model.ts';

/**
 * Each row is a revision: when the observer received it, and the keys that were added or deleted.
 */
function revisionsOf(rows) {
  let keys = new Map();
  return [[0], ...rows].map(([atMs, ...names], revision) => {
    keys = new Map(keys);
    for (const key of names) {
      const entry = { key, value: 1, version: 1, createRevision: revision, revision };
      if (!keys.delete(key)) keys.set(key, entry);
    }
    return { revision, atMs, keys, changes: names.map((key) => ({ key })) };
  });
}

/** The move lasts from 100 to 200 ms, and commits after the revision `at`. */
function allows({ rows, at, moved, hasMore }) {
  const revisions = revisionsOf(rows);
  const model = storeModel({ revisions, endsMs: new Map(), leases: new Map() });
  const { revision, keys } = revisions[moved.length > 0 ? at + 1 : at];
  const result = { succeeded: true, revision, moved: moved.map((key) => keys.get(key)), hasMore };
  const steps = [{ method: 'move', args: [{ prefix: 'a/', limit: 2 }, 'b/'] }];
  const outcome = { kind: 'ok', beginMs: 100, endMs: 200, result };
  const made = { call: { method: 'atomic', args: [], steps, options: {} }, sentMs: 100, outcome };
  return model.step({ ...model.initial, at }, { made }, { sinceMs: 100, untilMs: 200 }).length > 0;
}

const passesOver = (cameMs) => ({
  rows: [
    [10, 'a/2'],
    [cameMs, 'a/1'],
    [190, 'a/2', 'b/2'],
  ],
  at: 2,
  moved: ['b/2'],
  hasMore: true,
});
const takesNone = (cameMs) => ({ rows: [[cameMs, 'a/1']], at: 1, moved: [], hasMore: true });
const seesNoMore = (wentMs) => ({
  rows: [
    [10, 'a/1', 'a/2'],
    [150, 'a/1', 'b/1'],
    [wentMs, 'a/2'],
  ],
  at: 1,
  moved: ['b/1'],
  hasMore: false,
});

test('the model accepts a move that takes the keys that exist at its commit', (t) => {
  const rows = [
    [10, 'a/2'],
    [190, 'a/2', 'b/2'],
  ];

  t.true(allows({ rows, at: 1, moved: ['b/2'], hasMore: false }));
});

for (const [what, caseAt] of [
  ['skips a key that was added', passesOver],
  ['takes none of the keys that were added', takesNone],
  ['omits from hasMore a key that was deleted', seesNoMore],
]) {
  test(`the model rejects a move that ${what} during the call`, (t) => {
    t.false(allows(caseAt(160)));
  });
}
