/**
 * Tests that the `Raft` constructor rejects each invalid option with an error that names the
 * problem.
 */
import test from 'ava';
import { Raft, type RaftOptions } from '../../src/raft/index.ts';
import { entryAt } from './harness/node.ts';

const valid: RaftOptions = {
  id: 'n1',
  configuration: { voters: ['n1', 'n2', 'n3'] },
  electionTicksMin: 10,
  electionTicksMax: 20,
  heartbeatTicks: 2,
  drawElectionTicks: (min) => min,
};

test('a Raft node can be created with only the required options', (t) => {
  t.is(new Raft(valid).role, 'follower');
});

const entries = [entryAt(1, 1), entryAt(2, 1)];
const hardState = { currentTerm: 1 };
const log = { snapshotIndex: 0, snapshotTerm: 0, entries };

for (const [what, change, message] of [
  ['a configuration without voters', { configuration: { voters: [] } }, /at least one node/],
  ['a duplicate node id', { configuration: { voters: ['n1', 'n1'] } }, /duplicate node id: n1, n1/],
  ['a non-string node id', { configuration: { voters: [7 as unknown as string] } }, /node ids/],
  [
    'a node that is both a voter and a learner',
    { configuration: { voters: ['n1'], learners: ['n1'] } },
    /n1 cannot be both a voter and a learner/,
  ],
  ['an empty id', { id: '' }, /'id' must be a non-empty string/],
  [
    'a drawElectionTicks that is not a function',
    { drawElectionTicks: 5 as never },
    /'drawElectionTicks' must be a function/,
  ],
  ['heartbeatTicks of 0', { heartbeatTicks: 0 }, /heartbeatTicks must be an integer of at least 1/],
  [
    'a heartbeat interval as long as the election timeout',
    { heartbeatTicks: 10 },
    /electionTicksMin .* at least 11/,
  ],
  [
    'electionTicksMax below electionTicksMin',
    { electionTicksMax: 9 },
    /electionTicksMax .* at least 10, but is 9/,
  ],
  ['a fractional electionTicksMin', { electionTicksMin: 10.5 }, /electionTicksMin/],
  [
    'leaseDriftTicks above the election timeout',
    { leaseDriftTicks: 11 },
    /leaseDriftTicks .* from 0 to 10/,
  ],
  ['inflightEntriesMax of 0', { inflightEntriesMax: 0 }, /inflightEntriesMax/],
  ['inflightBytesMax of NaN', { inflightBytesMax: Number.NaN }, /inflightBytesMax .* but is NaN/],
  ['a negative appendBytesMax', { appendBytesMax: -1 }, /appendBytesMax/],
  ['uncommittedBytesMax of 0', { uncommittedBytesMax: 0 }, /uncommittedBytesMax/],
  ['an infinite readsMax', { readsMax: Number.POSITIVE_INFINITY }, /readsMax/],
  ['a negative incarnation', { incarnation: -1 }, /incarnation/],
  ['a negative term', { hardState: { currentTerm: -1 } }, /hardState.currentTerm/],
  ['log entries with a term above currentTerm', { log }, /term of log entry 1 .* from 0 to 0/],
  [
    'a gap in the log',
    { hardState, log: { ...log, entries: [entryAt(1, 1), entryAt(3, 1)] } },
    /must be consecutive, but found index 3 where 2 was expected/,
  ],
  [
    'log entries with decreasing terms',
    { hardState: { currentTerm: 2 }, log: { ...log, entries: [entryAt(1, 2), entryAt(2, 1)] } },
    /term of log entry 2/,
  ],
  [
    'a gap after the snapshot',
    { hardState, log: { snapshotIndex: 3, snapshotTerm: 1, entries: [entryAt(5, 1)] } },
    /from 1 to 4, but is 5/,
  ],
  [
    'a log that ends before its snapshot',
    { hardState, log: { snapshotIndex: 3, snapshotTerm: 1, entries } },
    /ends at index 2, but must reach 'log.snapshotIndex' \(3\)/,
  ],
  [
    'an applied index beyond the end of the log',
    { hardState, log, applied: 3 },
    /applied .* from 0 to 2, but is 3/,
  ],
] as const) {
  test(`the Raft constructor rejects ${what}`, (t) => {
    const error = t.throws(() => new Raft({ ...valid, ...(change as Partial<RaftOptions>) }));

    t.regex(error?.message ?? '', message);
    t.true(error instanceof TypeError || error instanceof RangeError);
  });
}
