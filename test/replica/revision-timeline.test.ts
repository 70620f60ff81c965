/** A timeline names the revision of a past moment, and never a later one. */
import test from 'ava';
import { allocateTimeline, RevisionTimeline } from '../../src/replica/node/revision-timeline.js';

test('the revision of a moment has what the turns before it have applied', (t) => {
  const timeline = new RevisionTimeline(allocateTimeline());
  // The turns at 20 and 30 apply something. The one at 10 does not.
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

test('a timeline that has gone round knows its last moments, and guesses no others @slow', (t) => {
  const timeline = new RevisionTimeline(allocateTimeline());
  for (let turn = 1; turn <= 20_000; turn += 1) {
    timeline.record(turn, turn);
    if (turn > 3_000 && timeline.revisionAt(turn - 3_000, turn) !== turn - 2_999) t.fail(`${turn}`);
  }

  t.is(timeline.revisionAt(10_000, 20_000), 0);
});
