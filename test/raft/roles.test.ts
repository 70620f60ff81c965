/**
 * Tests that the Raft core handles every kind of message in every role, that it throws an
 * `InvariantError` for impossible input, and the basics of `ready()` and `status()`.
 *
 * `ready()` returns a batch of what the caller must store, send and apply. A pre-candidate is a
 * node that checks whether it could win an election before it starts one. A "pitfall" is a numbered
 * category of bugs in docs/internals/mutation-tests.md.
 */
import test from 'ava';
import { InvariantError, type Message, Raft } from '../../src/raft/index.ts';
import {
  append,
  appended,
  heartbeat,
  heartbeatResponse,
  installResponse,
  installSnapshot,
  preVote,
  preVoteResponse,
  readIndex,
  readIndexResponse,
  requestVote,
  timeoutNow,
  vote,
} from './harness/messages.ts';
import { candidate, follower, leader, progressOf } from './harness/roles.ts';

const roles = {
  follower: () => follower({ hardState: { currentTerm: 2 }, terms: [1, 2] }),
  'pre-candidate': () => {
    const node = follower({ hardState: { currentTerm: 2 }, terms: [1, 2], preVote: true });
    node.tick(10);
    node.sent();
    return node;
  },
  candidate: () => candidate({ hardState: { currentTerm: 1 }, terms: [1, 1] }),
  leader: () => leader({ term: 2, terms: [1, 1] }),
};

/** Builds one message of each kind, for a given term. */
const makers = {
  'append-entries': (term: number) => append({ term }),
  'append-entries-response': (term: number) => appended({ term }),
  heartbeat: (term: number) => heartbeat({ term }),
  'heartbeat-response': (term: number) => heartbeatResponse({ term }),
  'request-vote': (term: number) => requestVote({ term }),
  'request-vote-response': (term: number) => vote({ term, granted: false }),
  'pre-vote': (term: number) => preVote({ term }),
  'pre-vote-response': (term: number) => preVoteResponse({ term, granted: false }),
  'install-snapshot': (term: number) => installSnapshot({ term, snapshotIndex: 9 }),
  'install-snapshot-response': (term: number) => installResponse({ term }),
  'timeout-now': (term: number) => timeoutNow({ term }),
  'read-index': (term: number) => readIndex({ term }),
  'read-index-response': (term: number) => readIndexResponse({ term, readIndex: 0 }),
} satisfies Record<Message['kind'], (term: number) => Message>;

const isRequest = (kind: string): boolean => !kind.endsWith('-response') && kind !== 'timeout-now';

for (const [role, make] of Object.entries(roles)) {
  for (const [kind, makeMessage] of Object.entries(makers)) {
    for (const term of [1, 2, 3]) {
      // A term cannot have two leaders, so the core throws.
      const isImpossible =
        role === 'leader' &&
        term === 2 &&
        ['append-entries', 'install-snapshot', 'heartbeat', 'timeout-now'].includes(kind);
      const effect = isImpossible ? 'throws an InvariantError' : 'is handled';
      test(`pitfall 9: on a ${role} in term 2, ${kind} with term ${term} ${effect}`, (t) => {
        const node = make();
        t.is(node.raft.role, role as typeof node.raft.role);

        if (isImpossible) {
          t.throws(() => node.step(makeMessage(term)), { instanceOf: InvariantError });
          return;
        }
        node.step(makeMessage(term));
        const responses = node.sent();
        const readWaits = role === 'leader' && kind === 'read-index' && term < 3;
        if (isRequest(kind) && !readWaits) {
          t.true(
            responses.some(({ to }) => to === 'n2'),
            'a request is answered',
          );
        }
        t.is(node.raft.currentTerm, expectedTerm(kind, term));
        t.notThrows(() => node.tick(30));
      });
    }
  }
}

function expectedTerm(kind: string, term: number): number {
  if (kind === 'timeout-now' && term >= 2) return term + 1;
  // A pre-vote does not change the term.
  if (kind === 'pre-vote') return 2;
  return Math.max(2, term);
}

test('a node ignores a message that is addressed to another node or comes from itself', (t) => {
  const node = follower();

  node.step(append({ term: 5, to: 'n3' }), append({ term: 5, from: 'n1', to: 'n1' }));

  t.is(node.raft.currentTerm, 0);
  t.deepEqual(node.sent(), []);
});

test('entries that do not directly follow prevLogIndex throw an InvariantError', (t) => {
  const message = append({ term: 1, terms: [1, 1] });
  const node = follower();

  const [, second] = message.entries;
  if (second === undefined) return t.fail();

  t.throws(() => node.step({ ...message, entries: [second] }), { instanceOf: InvariantError });
});

test('entries with a higher term than their message throw an InvariantError', (t) => {
  t.throws(() => follower().step(append({ term: 1, terms: [2] })), { instanceOf: InvariantError });
});

test('AppendEntries from two different leaders in one term throws an InvariantError', (t) => {
  const node = follower();
  node.step(append({ term: 1, from: 'n2' }));

  t.throws(() => node.step(append({ term: 1, from: 'n3' })), { instanceOf: InvariantError });
});

test('applied() throws for an uncommitted or earlier index, and compact() for one that no snapshot covers', (t) => {
  const node = follower();
  node.step(append({ term: 1, terms: [1, 1], leaderCommit: 1 }));

  t.throws(() => node.raft.applied(2), { instanceOf: InvariantError });
  t.throws(() => node.raft.applied(0), { instanceOf: InvariantError });
  t.throws(() => node.raft.compact(2), { instanceOf: InvariantError });
  t.throws(() => node.raft.compact(1), { instanceOf: InvariantError });
  node.raft.snapshotTaken(1, node.raft.termAt(1) ?? 0);
  t.notThrows(() => node.raft.compact(1));
});

test('with the checkQuorum option, campaign() does nothing while the node is in contact with a leader', (t) => {
  const node = follower({ checkQuorum: true });
  node.step(append({ term: 1 }));

  node.campaign();
  t.is(node.raft.role, 'follower');
  node.tick(10);
  t.is(node.raft.role, 'candidate');

  const head = leader({ checkQuorum: true });
  head.campaign();
  t.is(head.raft.role, 'leader');
});

test('ready() returns an empty batch when there is nothing to do', (t) => {
  const { raft } = follower();

  t.false(raft.hasReady());
  t.deepEqual(raft.ready(), {
    batch: 1,
    entries: [],
    messages: [],
    messagesAfterDurable: [],
    snapshotParts: [],
    commitIndex: 0,
    reads: [],
    readsAborted: [],
  });
});

test('hasReady() is true exactly when the next batch is not empty', (t) => {
  const node = leader();
  const { raft } = node;
  t.false(raft.hasReady());
  raft.propose(new Uint8Array(1));
  t.true(raft.hasReady());
  raft.ready();
  t.false(raft.hasReady());
  raft.durable(2, 1);
  t.false(raft.hasReady(), 'the own disk alone commits nothing');
  raft.step(appended({ term: 1, matchIndex: 2 }));
  t.true(raft.hasReady());
  t.is(raft.ready().commitIndex, 2);
  raft.readIndex();

  t.true(raft.hasReady());
});

test('status() returns plain data that survives structuredClone()', (t) => {
  const node = leader({ learners: ['n4'] });

  t.deepEqual(structuredClone(node.raft.status()), node.raft.status());
  t.true(progressOf(node, 'n4').isLearner);
  t.true(node.raft instanceof Raft);
});
