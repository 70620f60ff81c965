/** Beside an old host, the model allows a move only what docs/compatibility.md says. */
import test from 'ava';
import { storeModel } from './model.js';

/** Each row is a revision: when the observer heard of it, and the keys that came or went. */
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
function allows({ rows, at, moved, hasMore }, hasPre060) {
  const revisions = revisionsOf(rows);
  const model = storeModel({ hasPre060, revisions, endsMs: new Map(), leases: new Map() });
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

for (const [what, caseAt, otherMs] of [
  ['pass over a key that came', passesOver, 50],
  ['take none of the keys that came', takesNone, 50],
  ['miss in hasMore a key that went', seesNoMore, 900],
]) {
  test(`a move may ${what} only with an old host, and only during the call`, (t) => {
    t.true(allows(caseAt(160), true));
    t.false(allows(caseAt(160), false));
    t.false(allows(caseAt(otherMs), true));
  });
}
