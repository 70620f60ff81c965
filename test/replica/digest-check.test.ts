/** At which entries a node computes the digest of its state. */
import test from 'ava';
import { nodeBounds } from '../../src/replica/bounds.js';
import { DigestCheck } from '../../src/replica/corruption/digest-check.js';
import { Pace } from '../../src/replica/snapshots/pace.js';

/** The log of a start with two elections: index 3 and 4 are the no-ops of their leaders. */
const terms = [0, 1, 1, 2, 3];
const surroundings = {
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
      ...surroundings,
      onDigest: ({ index }) => indexes.push(index),
    },
    pace,
  );
  for (const [at, term] of present.entries()) {
    raft.currentTerm = term;
    check.applied(at + 1);
  }
  for (raft.ticks = 1; check.isRunning; raft.ticks += 1) {
    pace.tick({ ...raft, commitIndex: 0 }, true);
    check.step();
  }
  return indexes;
}

for (const pieces of [0, 5]) {
  test(`a node that missed the first leader meets the others, with ${pieces} further pieces`, (t) => {
    t.is(reportsOf([2, 2, 2, 3], { pieces }).at(-1), 4);
    t.deepEqual(reportsOf([3, 3, 3, 3], { pieces }), [4]);
  });
}

test('writes wait for a check that lets the history grow by more than an eighth of it', (t) => {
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
  const check = new DigestCheck({ ...surroundings, machine, raft: { currentTerm: 3 } }, pace);
  check.applied(4);

  while (check.isRunning) {
    if (!check.isBehind) history.bytesWritten += 2 ** 20;
    pace.earnedBytes = 8 * history.bytesWritten;
    check.step();
  }

  // It has read 64 MiB.
  t.true(history.bytesWritten <= (8 + 4 + 1) * 2 ** 20, `${history.bytesWritten} bytes`);
});
