/**
 * Tests `RevisionTimeline`, a ring buffer that maps a past time to the store's revision at that
 * time. It must never return a later revision. A node records its revision at the start of each
 * iteration of its event loop.
 */
import test from 'ava';
import { allocateTimeline, RevisionTimeline } from '../../src/replica/node/revision-timeline.ts';

test('revisionAt() includes the changes of every loop iteration that had started by that time', (t) => {
  const timeline = new RevisionTimeline(allocateTimeline());
  // The iterations at 20 and 30 ms apply changes, but the one at 10 ms does not.
  for (const [nowMs, revision] of [
    [10, 1],
    [20, 1],
    [30, 5],
    [40, 9],
  ])
    timeline.record(nowMs, revision);

  const found = [15, 20, 29, 30, 39, 40].map((atMs) => timeline.revisionAt(atMs, 12));

  t.deepEqual(found, [0, 5, 5, 9, 9, 12]);
});

test('after the ring buffer wraps around, revisionAt() is exact for recent times and returns 0 for older ones @slow', (t) => {
  const timeline = new RevisionTimeline(allocateTimeline());
  for (let turn = 1; turn <= 20_000; turn += 1) {
    timeline.record(turn, turn);
    if (turn > 3_000 && timeline.revisionAt(turn - 3_000, turn) !== turn - 2_999) t.fail(`${turn}`);
  }

  t.is(timeline.revisionAt(10_000, 20_000), 0);
});
