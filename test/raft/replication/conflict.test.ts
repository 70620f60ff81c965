/**
 * Tests how a follower's conflicting log entries are detected and replaced by the leader's. An
 * entry is "verified" once it is known to match the current leader's log. A probe is an
 * AppendEntries with which the leader searches for the last index at which the two logs match.
 * Names in parentheses are similar tests in other projects. A "pitfall" is a numbered category of
 * bugs in docs/internals/mutation-tests.md.
 */
import test from 'ava';
import type { MessageOf } from '../../../src/raft/index.ts';
import { append, appended, heartbeat, heartbeatResponse, only } from '../harness/messages.ts';
import { TestNetwork } from '../harness/network.ts';
import type { TestNode } from '../harness/node.ts';
import { follower, leader, progressOf } from '../harness/roles.ts';

const basic = { preVote: false, checkQuorum: false };

/** Returns the node's response to a single AppendEntries. */
function responseOf(node: TestNode): MessageOf<'append-entries-response'> {
  const [response] = only(node.sent(), 'append-entries-response');
  if (response === undefined) throw new Error('no answer');
  return response;
}

test('the leader in Figure 7 of the Raft paper makes all logs equal to its own (etcd TestLeaderSyncFollowerLog)', (t) => {
  const logs: Record<string, number[]> = {
    n1: [1, 1, 1, 4, 4, 5, 5, 6, 6, 6],
    n2: [1, 1, 1, 4, 4, 5, 5, 6, 6],
    n3: [1, 1, 1, 4],
    n4: [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6],
    n5: [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7],
    n6: [1, 1, 1, 4, 4, 4, 4],
    n7: [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3],
  };
  const each = (id: string) => ({ terms: logs[id] ?? [], hardState: { currentTerm: 8 } });
  const net = new TestNetwork({ ...basic, size: 7, each });

  // The invariants check after each delivery that matchIndex was verified.
  net.elect('n1');
  net.propose('n1', 'x');
  net.tick();

  for (const node of net.nodes.values()) {
    t.deepEqual(node.terms, [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 9, 9]);
  }
});

test('a new leader overwrites an uncommitted entry that has a later term than its own (etcd TestLeaderElectionOverwriteNewerLogs)', (t) => {
  const states: Record<string, [number[], number]> = {
    n1: [[1], 1],
    n2: [[1], 1],
    n3: [[2], 2],
    n4: [[], 2],
    n5: [[], 2],
  };
  const each = (id: string) => {
    const [terms = [], currentTerm = 0] = states[id] ?? [];
    return { terms, hardState: { currentTerm, ...(id > 'n2' ? { votedFor: 'n3' } : {}) } };
  };
  const net = new TestNetwork({ ...basic, size: 5, each });

  net.at('n1', (node) => node.campaign());
  net.settle();
  t.not(net.node('n1').raft.role, 'leader');
  t.is(net.node('n1').raft.currentTerm, 2);
  net.elect('n1');

  t.is(net.node('n1').raft.currentTerm, 3);
  for (const node of net.nodes.values()) t.deepEqual(node.terms, [1, 3]);
});

for (const { what, prev, terms, expected } of [
  { what: 'with no entries, at the end of the log,', prev: [2, 2], terms: [], expected: [1, 2] },
  { what: 'with no entries, in mid-log,', prev: [1, 1], terms: [], expected: [1, 2] },
  { what: 'with no entries, at index 0,', prev: [0, 0], terms: [], expected: [1, 2] },
  { what: 'with a new entry', prev: [2, 2], terms: [3], expected: [1, 2, 3] },
  { what: 'that repeats the whole log', prev: [0, 0], terms: [1, 2], expected: [1, 2] },
  { what: 'that repeats a prefix', prev: [0, 0], terms: [1], expected: [1, 2] },
  { what: 'with old and new entries', prev: [0, 0], terms: [1, 2, 3], expected: [1, 2, 3] },
  { what: 'that conflicts at the end', prev: [1, 1], terms: [3], expected: [1, 3] },
  { what: 'that conflicts at index 1', prev: [0, 0], terms: [3, 3], expected: [3, 3] },
  { what: 'with a shorter, conflicting log', prev: [0, 0], terms: [3], expected: [3] },
] as const) {
  test(`AppendEntries ${what} deletes entries only from the first conflict onward (etcd TestFollowerAppendEntries)`, (t) => {
    const node = follower({ terms: [1, 2], hardState: { currentTerm: 3 } });

    node.step(append({ term: 3, prev, terms }));

    t.deepEqual(node.terms, [...expected]);
    t.deepEqual(responseOf(node).matchIndex, prev[0] + terms.length);
  });
}

test('a heartbeat or an empty AppendEntries does not truncate the log (willemt …_heartbeat_does_not_overwrite_logs)', (t) => {
  const node = follower({ terms: [1, 2] });

  node.step(heartbeat({ term: 3 }), append({ term: 3, prev: [1, 1] }));

  t.deepEqual(node.terms, [1, 2]);
});

test('pitfall 13: a conflict with a committed entry throws an InvariantError (willemt …_commited_entries)', (t) => {
  const node = follower({ terms: [1, 1, 1] });
  node.step(append({ term: 1, prev: [3, 1], leaderCommit: 2 }));

  const error = t.throws(() => node.step(append({ term: 2, prev: [1, 1], terms: [2] })));

  t.is(error?.name, 'InvariantError');
  t.deepEqual(node.terms, [1, 1, 1]);
});

for (let prevLogIndex = 0; prevLogIndex <= 6; prevLogIndex += 1) {
  for (const prevLogTerm of [0, 1, 2, 3]) {
    test(`pitfall 13: AppendEntries with prevLogIndex ${prevLogIndex} and prevLogTerm ${prevLogTerm} removes no committed entry`, (t) => {
      const node = follower({ terms: [1, 1, 2, 2], hardState: { currentTerm: 3 } });
      node.step(append({ term: 3, prev: [4, 2], leaderCommit: 3 }));

      try {
        node.step(append({ term: 3, prev: [prevLogIndex, prevLogTerm], terms: [3, 3] }));
      } catch (error) {
        t.is((error as Error).name, 'InvariantError');
      }

      t.deepEqual(node.terms.slice(0, 3), [1, 1, 2]);
    });
  }
}

test('pitfall 12: an older AppendEntries that arrives after a newer one deletes nothing (openraft 9540c904)', (t) => {
  const node = follower();

  node.step(append({ term: 1, terms: [1, 1, 1] }));
  node.step(append({ term: 1, terms: [1] }), append({ term: 1, prev: [1, 1] }));

  t.deepEqual(node.terms, [1, 1, 1]);
  node.crash();
  node.restart();
  t.deepEqual(node.terms, [1, 1, 1]);
});

/** Cases from etcd's test: two logs, and the indexes that are probed until the logs match. */
for (const { what, mine, theirs, probes } of [
  {
    what: 'the follower has many conflicting entries of one term',
    mine: [1, 2, 2, 4, 4, 4, 4],
    theirs: [1, 2, 2, 3, 3, 3, 3, 3],
    probes: [7, 3],
  },
  {
    what: "the leader's conflicting entries span several terms",
    mine: [1, 2, 2, 3, 4, 4, 4, 5],
    theirs: [1, 2, 2, 3, 3, 3, 3, 3, 3, 3],
    probes: [8, 4],
  },
  {
    what: "the leader's log ends in many entries of a newer term",
    mine: [1, 1, 1, 5, 5, 5, 5, 5],
    theirs: [1, 1, 1, 1],
    probes: [8, 3],
  },
  {
    what: 'the follower has a longer suffix from an old term',
    mine: [1, 3, 4],
    theirs: [1, 2, 2, 2, 2, 2],
    probes: [3, 1],
  },
  { what: 'the follower lags', mine: [1, 1, 1, 1], theirs: [1, 1], probes: [4, 2] },
  { what: "the follower's log is empty", mine: [1, 2, 3], theirs: [], probes: [3, 0] },
  {
    what: 'the logs have nothing in common',
    mine: [2, 2, 2, 2, 2],
    theirs: [1, 1, 1, 1, 1, 1],
    probes: [5, 0],
  },
  {
    what: 'the terms of the two logs interleave',
    mine: [1, 1, 3, 3, 5, 5],
    theirs: [1, 1, 2, 2, 4, 4],
    probes: [6, 4, 2],
  },
  { what: 'the logs are equal', mine: [1, 2, 3], theirs: [1, 2, 3], probes: [3] },
]) {
  test(`the leader finds the matching index in ${probes.length} probe(s) when ${what} (etcd TestFastLogRejection)`, (t) => {
    const node = leader({ terms: mine, term: 9, voters: ['n1', 'n2'] });
    const other = follower({ id: 'n2', terms: theirs, hardState: { currentTerm: 8 } });
    const tried: number[] = [];
    let toOther = [
      append({ term: 9, from: 'n1', to: 'n2', prev: [mine.length, mine.at(-1) ?? 0] }),
    ];

    while (toOther.length > 0) {
      tried.push(...toOther.map(({ prevLogIndex }) => prevLogIndex));
      other.step(...toOther);
      const responses = only(other.sent(), 'append-entries-response');
      for (const { success, lastLogIndex, conflictIndex = 0, conflictTerm = 0 } of responses) {
        if (success) continue;
        t.is(lastLogIndex, other.raft.lastLogIndex);
        t.is(other.raft.termAt(conflictIndex), conflictTerm);
      }
      node.step(...responses);
      toOther = only(node.sent(), 'append-entries').filter(() => responses.some((a) => !a.success));
    }

    t.deepEqual(tried, probes);
    t.deepEqual(other.terms, node.terms.slice(0, other.terms.length));
  });
}

test('a follower accepts AppendEntries whose prevLogIndex it has already compacted (etcd TestFastLogRejection)', (t) => {
  const node = follower({ base: { index: 5, term: 3 }, terms: [3], hardState: { currentTerm: 4 } });

  node.step(append({ term: 4, prev: [3, 2], terms: [2, 3, 3, 4] }));

  t.deepEqual(node.terms, [3, 4]);
  t.is(responseOf(node).matchIndex, 7);
});

test('when messages are reordered, a stale rejection does not lower nextIndex (etcd …ReorderedMessage)', (t) => {
  const node = leader({ voters: ['n1', 'n2'] });
  node.step(appended({ term: 1, matchIndex: 1 }));
  node.propose('x');
  node.propose('y');
  const other = follower({ id: 'n2', terms: [1] });
  const [first, second] = only(node.sent(), 'append-entries');
  if (first === undefined || second === undefined) throw new Error('two appends are expected');

  other.step(second, first);
  const [refusal, success] = only(other.sent(), 'append-entries-response');
  if (refusal === undefined || success === undefined) throw new Error('two answers are expected');
  t.deepEqual([refusal.success, success.success], [false, true]);
  node.step(success);
  node.raft.reportUnreachable('n2');
  node.step(refusal);

  const { matchIndex, nextIndex, state } = progressOf(node, 'n2');
  t.deepEqual([matchIndex, nextIndex, state], [2, 3, 'probe']);
  node.tick(2);
  node.step(heartbeatResponse({ term: 1 }));
  t.is(only(node.sent(), 'append-entries')[0]?.prevLogIndex, 2);
});

test('a duplicate or late rejection does not cause a second probe (etcd)', (t) => {
  const node = leader({ terms: [1, 1, 1, 1, 1, 1], term: 2, voters: ['n1', 'n2'] });
  const refusal = { term: 2, success: false, conflictTerm: 1 };

  node.step(appended({ ...refusal, prevLogIndex: 6, conflictIndex: 4 }));
  t.is(only(node.sent(), 'append-entries')[0]?.prevLogIndex, 4);
  node.step(appended({ ...refusal, prevLogIndex: 6, conflictIndex: 2 }));

  t.deepEqual(only(node.sent(), 'append-entries'), []);
  t.is(progressOf(node, 'n2').nextIndex, 5);
});

test('a rejection of entries that have since been verified is ignored (openraft t99_issue_1500)', (t) => {
  const node = leader({ terms: [1, 1] });
  node.step(appended({ term: 2, matchIndex: 3 }));

  node.step(appended({ term: 2, success: false, prevLogIndex: 2, conflictIndex: 0 }));

  const { nextIndex, state } = progressOf(node, 'n2');
  t.deepEqual([nextIndex, state], [4, 'replicate']);
});

for (const [what, message] of [
  ['an empty AppendEntries', append({ term: 3, prev: [1, 1], leaderCommit: 9 })],
  ['a heartbeat', heartbeat({ term: 3, leaderCommit: 9 })],
] as const) {
  test(`${what} with a high leaderCommit does not commit unverified entries (etcd TestHandleMsgApp)`, (t) => {
    const node = follower({ terms: [1, 2, 2, 2] });
    node.step(append({ term: 3, prev: [1, 1] }));

    node.step(message);

    t.is(node.raft.commitIndex, 1);
    t.deepEqual(node.terms, [1, 2, 2, 2]);
  });
}

test("a new leader's heartbeat does not commit unverified entries from the previous leader (ra follower_aer)", (t) => {
  const node = follower();
  node.step(append({ term: 1, from: 'n3', terms: [1, 1, 1] }));

  node.step(heartbeat({ term: 2, leaderCommit: 3 }));

  t.is(node.raft.commitIndex, 0);
});

for (const { prev, terms, expected, success } of [
  { prev: [4, 2], terms: [2, 3], expected: [3, 3], success: true },
  { prev: [5, 2], terms: [3, 3, 3], expected: [3, 3, 3], success: true },
  { prev: [5, 1], terms: [3], expected: [3, 3], success: false },
  { prev: [6, 3], terms: [3, 4], expected: [3, 3, 4], success: true },
  { prev: [2, 1], terms: [1, 2], expected: [3, 3], success: true },
] as const) {
  test(`pitfall 24: on a follower whose snapshot ends at index/term 5/2, AppendEntries that follows ${prev.join('/')} gets success: ${success}`, (t) => {
    const node = follower({
      base: { index: 5, term: 2 },
      terms: [3, 3],
      hardState: { currentTerm: 4 },
    });

    node.step(append({ term: 4, prev, terms }));

    t.deepEqual(node.terms, [...expected]);
    t.is(responseOf(node).success, success);
  });
}
