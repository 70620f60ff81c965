/**
 * Tests the background corruption check, in which each node computes a digest (hash) of its state
 * at the same log index. The digest is computed one piece at a time, so that it delays writes as
 * little as possible.
 *
 * While a check runs, the store must keep the old versions of overwritten keys (its history), so
 * writes are paused if they get too far ahead. Checks repeat at a configured interval.
 */
import test from 'ava';
import { nodeBounds } from '../../src/replica/bounds.ts';
import { DigestCheck } from '../../src/replica/corruption/digest-check.ts';
import { Pace } from '../../src/replica/snapshots/pace.ts';

/** The terms of a log after two elections. Indexes 3 and 4 are the new leaders' no-ops. */
const terms = [0, 1, 1, 2, 3];
const environment = {
  bounds: nodeBounds,
  clock: { run: 'this run' },
  storage: { log: { termAt: (index) => terms[index] } },
  limits: { corruptionCheck: { intervalMs: 1_000, sinceMs: 0 } },
  members: { all: ['n1', 'n2', 'n3'] },
};

/** The indexes that a node reports, if its term is `present[i]` when it applies entry i + 1. */
function reportsOf(present: number[], { pieces }) {
  const indexes = [];
  const raft = { currentTerm: 0, ticks: 0 };
  const pace = new Pace(10);
  const check = new DigestCheck(
    {
      raft,
      machine: {
        *digestingInBackground() {
          yield* Array(pieces);
          return 'digest';
        },
        machines: new Map(),
        records: { history: { bytesWritten: 0 } },
        time: { run: 'the last run' },
      },
      ...environment,
      onDigest: ({ index }) => indexes.push(index),
    },
    pace,
  );
  for (const [at, term] of present.entries()) {
    raft.currentTerm = term;
    check.handleApplied(at + 1);
  }
  for (raft.ticks = 1; check.isRunning; raft.ticks += 1) {
    pace.tick({ ...raft, commitIndex: 0 }, true);
    check.step();
  }
  return indexes;
}

for (const pieces of [0, 5]) {
  test(`a node that missed the first leader's term reports a digest at the same index as the others, with ${pieces} extra pieces`, (t) => {
    t.is(reportsOf([2, 2, 2, 3], { pieces }).at(-1), 4);
    t.deepEqual(reportsOf([3, 3, 3, 3], { pieces }), [4]);
  });
}

test('writes are paused when they have grown the history by more than an eighth of what the check has read', (t) => {
  const history = { bytesWritten: 0 };
  const pace = new Pace(10);
  let piecesLeft = 8_192;
  const machine = {
    *digestingInBackground() {
      while (--piecesLeft > 0) yield;
    },
    machines: new Map(),
    records: { history },
    time: { run: 'the last run' },
  };
  const check = new DigestCheck({ ...environment, machine, raft: { currentTerm: 3 } }, pace);
  check.handleApplied(4);

  while (check.isRunning) {
    if (!check.isBehind) history.bytesWritten += 2 ** 20;
    pace.earnedBytes = 8 * history.bytesWritten;
    check.step();
  }

  // The check has read 64 MiB.
  t.true(history.bytesWritten <= (8 + 4 + 1) * 2 ** 20, `${history.bytesWritten} bytes`);
});

/**
 * Checks a state of 200 pieces on a node that commits 10 entries per tick of 10 ms, and returns how
 * many pieces it has read in each tick.
 */
function piecesPerTick({
  bytesPerTick,
  intervalMs = 5_000,
  estimate = 200,
  entriesPerTick = 10,
  historyShare = 1,
  machines = new Map(),
}) {
  const history = { bytesWritten: 0 };
  const pace = new Pace(10);
  const counts = [0];
  const machine = {
    *digestingInBackground() {
      for (let piece = 1; piece <= 200; piece += 1) {
        counts[counts.length - 1] += 1;
        if (piece < 200) yield;
      }
    },
    byteLength: estimate * nodeBounds.digestPieceBytes,
    machines,
    records: { history },
    time: { run: 'the last run' },
  };
  const limits = { corruptionCheck: { intervalMs, sinceMs: 0 } };
  const raft = { currentTerm: 3 };
  const check = new DigestCheck({ ...environment, limits, machine, raft }, pace);
  const tick = (ticks) => pace.tick({ ticks, commitIndex: entriesPerTick * ticks }, true);
  tick(10);
  check.handleApplied(4);
  for (let ticks = 11; check.isRunning && ticks < 1_000; ticks += 1) {
    counts.push(0);
    tick(ticks);
    history.bytesWritten += historyShare * bytesPerTick;
    pace.earn(bytesPerTick);
    if (check.isBehind) throw new Error('the writes had to wait');
    while (check.step());
  }
  return counts.slice(1);
}

test('a busy node spreads a digest check evenly, and finishes it before writes would have to wait', (t) => {
  // 128 KiB per tick is about 100,000 writes per second, and uses up the 4 MiB allowance in 32
  // ticks.
  const counts = piecesPerTick({ bytesPerTick: 2 ** 17 });

  t.is(counts.length, 28);
  t.is(Math.max(...counts), 8);
});

test('under a light load, a digest check finishes within half a second, or half the interval between checks if that is shorter', (t) => {
  t.is(piecesPerTick({ bytesPerTick: 100 }).length, 50);
  t.is(piecesPerTick({ bytesPerTick: 100, intervalMs: 400 }).length, 20);
});

test('a state that is larger than estimated delays the end of a check by at most half a second', (t) => {
  const idle = piecesPerTick({ bytesPerTick: 0, entriesPerTick: 0 }).length;

  t.true(idle <= 10, 'a node without writes does not spread its check');
  t.true(piecesPerTick({ bytesPerTick: 100, estimate: 0 }).length <= 50 + idle);
});

test("a check is not spread over time if a custom state machine's snapshot could cancel it", (t) => {
  const machines = new Map([['', {}]]);
  // With a custom machine, a piece has 256 KiB, and these writes pay for 32 of them per tick.
  const load = { bytesPerTick: 2 ** 20, historyShare: 0, estimate: 200 * 32, machines };

  t.true(piecesPerTick(load).length <= 7);
});
