/**
 * Tests the voting rules and election timeouts of a single Raft node, which receives hand-written
 * messages. A learner is a member that does not vote. A tick is the unit of time for a node's
 * timers. Names in parentheses are similar tests in other projects. A "pitfall" is a numbered
 * category of bugs in docs/internals/mutation-tests.md.
 */
import test from 'ava';
import { Prng } from '../../../src/base/prng.ts';
import { append, appended, heartbeat, only, requestVote, vote } from '../harness/messages.ts';
import { candidate, follower, leader, storedVote } from '../harness/roles.ts';

const votersOf = (size: number): string[] => Array.from({ length: size }, (_, i) => `n${i + 1}`);

/** Returns every combination of responses from `count` voters. */
function responsesOf(count: number): ('yes' | 'no' | 'silent')[][] {
  if (count === 0) return [[]];
  return responsesOf(count - 1).flatMap((rest) =>
    (['yes', 'no', 'silent'] as const).map((response) => [...rest, response]),
  );
}

for (const size of [1, 3, 5]) {
  test(`in a cluster of ${size}, a candidate wins, loses or waits according to the majority of responses (etcd TestLeaderElectionInOneRoundRPC)`, (t) => {
    for (const responses of responsesOf(size - 1)) {
      const node = candidate({ voters: votersOf(size) });

      for (const [i, response] of responses.entries()) {
        if (response === 'silent') continue;
        node.step(vote({ term: 1, from: `n${i + 2}`, granted: response === 'yes' }));
      }

      const yes = 1 + responses.filter((response) => response === 'yes').length;
      const no = responses.filter((response) => response === 'no').length;
      const lost = no * 2 > size ? 'follower' : 'candidate';
      t.is(node.raft.role, yes * 2 > size ? 'leader' : lost, responses.join(' '));
      t.is(node.raft.currentTerm, 1);
    }
  });
}

test('a vote that arrives twice counts once (etcd TestLeaderElectionInOneRoundRPC)', (t) => {
  const node = candidate({ voters: votersOf(5) });

  node.step(vote({ term: 1, from: 'n2' }), vote({ term: 1, from: 'n2' }));
  t.is(node.raft.role, 'candidate');
  node.step(vote({ term: 1, from: 'n3' }));

  t.is(node.raft.role, 'leader');
});

for (const { votedFor, from, granted } of [
  { votedFor: undefined, from: 'n2', granted: true },
  { votedFor: undefined, from: 'n3', granted: true },
  { votedFor: 'n2', from: 'n2', granted: true },
  { votedFor: 'n3', from: 'n3', granted: true },
  { votedFor: 'n2', from: 'n3', granted: false },
  { votedFor: 'n3', from: 'n2', granted: false },
]) {
  test(`a node that voted for ${votedFor} responds to a vote request from ${from} with granted: ${granted} (etcd TestFollowerVote)`, (t) => {
    const hardState = { currentTerm: 1, ...(votedFor === undefined ? {} : { votedFor }) };
    const node = follower({ hardState });
    node.isDiskSlow = true;

    node.step(requestVote({ term: 1, from }));

    t.deepEqual(node.sent(), [], 'nothing leaves before term and vote are stored');
    node.flush();
    t.is(only(node.sent(), 'request-vote-response')[0]?.granted, granted);
    t.is(storedVote(node), granted ? from : votedFor);
  });
}

for (const role of ['follower', 'candidate'] as const) {
  test(`a ${role}'s election timeout takes every value in the configured range (etcd TestFollowerElectionTimeoutRandomized)`, (t) => {
    const prng = new Prng('timeouts');
    const seen = new Set<number>();
    for (let round = 0; round < 500; round += 1) {
      const make = role === 'follower' ? follower : candidate;
      const node = make({
        drawElectionTicks: (min, max) => prng.int(min, max),
        voters: votersOf(3),
      });
      const { currentTerm } = node.raft;
      // `candidate()` waits ten ticks, so a node with a longer timeout is still a follower.
      if (role === 'candidate' && node.raft.role !== 'candidate') continue;
      let ticks = 0;
      while (node.raft.currentTerm === currentTerm) {
        node.tick();
        ticks += 1;
      }
      seen.add(ticks);
    }

    t.deepEqual(
      [...seen].sort((a, b) => a - b),
      [10, 11, 12, 13, 14, 15, 16, 17, 18, 19],
    );
  });
}

test('the first timeouts of five nodes collide in at most 30% of elections (etcd TestFollowersElectionTimeoutNonconflict) @slow', (t) => {
  const rounds = 1000;
  let collisions = 0;
  const generators = votersOf(5).map((id) => new Prng('collisions').fork(id));
  for (let round = 0; round < rounds; round += 1) {
    const nodes = generators.map((prng) =>
      follower({ drawElectionTicks: (min, max) => prng.int(min, max) }),
    );
    let fired = 0;
    while (fired === 0) {
      for (const { raft } of nodes) raft.tick();
      fired = nodes.filter(({ raft }) => raft.role === 'candidate').length;
    }
    if (fired > 1) collisions += 1;
  }

  t.true(collisions / rounds <= 0.3, `${collisions} of ${rounds}`);
});

test('a candidate that steps down for a leader of the same term keeps its vote (etcd TestCandidateFallback)', (t) => {
  const node = candidate();

  node.step(append({ term: 1, from: 'n2' }), requestVote({ term: 1, from: 'n3' }));

  t.is(node.raft.leaderId, 'n2');
  t.is(storedVote(node), 'n1');
  t.is(only(node.sent(), 'request-vote-response')[0]?.granted, false);
});

test('a deposed leader votes once in the new term (MicroRaft, …itShouldNotDeleteItsVote)', (t) => {
  const node = leader();
  const log = { lastLogIndex: 1, lastLogTerm: 1 };

  node.step(requestVote({ term: 2, from: 'n2', ...log }));
  node.step(requestVote({ term: 2, from: 'n3', ...log }));

  t.deepEqual(
    only(node.sent(), 'request-vote-response').map(({ to, granted }) => [to, granted]),
    [
      ['n2', true],
      ['n3', false],
    ],
  );
});

test('pitfall 1: a crash between a vote and its response never causes two votes in one term', (t) => {
  for (const stored of [false, true]) {
    const node = follower();
    node.isDiskSlow = true;
    node.step(requestVote({ term: 1, from: 'n2' }));
    if (stored) node.flush();
    const granted = only(node.sent(), 'request-vote-response').filter((m) => m.granted);

    node.crash();
    node.isDiskSlow = false;
    node.restart();
    node.step(requestVote({ term: 1, from: 'n3' }));
    granted.push(...only(node.sent(), 'request-vote-response').filter((m) => m.granted));

    t.deepEqual(
      granted.map(({ to }) => to),
      [stored ? 'n2' : 'n3'],
    );
  }
});

test('pitfall 2: a new term and its vote are persisted together, in one write', (t) => {
  const node = follower({ hardState: { currentTerm: 1, votedFor: 'n3' } });

  node.raft.step(requestVote({ term: 2 }));

  t.deepEqual(node.raft.ready().hardState, { currentTerm: 2, votedFor: 'n2' });
});

test('pitfall 2: entering a new term without voting clears the old vote in the same write', (t) => {
  const node = follower({ hardState: { currentTerm: 1, votedFor: 'n3' } });

  node.raft.step(heartbeat({ term: 2 }));

  t.deepEqual(node.raft.ready().hardState, { currentTerm: 2 });
});

test("pitfall 3: a message from the current term's leader neither clears nor sets the vote", (t) => {
  const node = follower({ hardState: { currentTerm: 1, votedFor: 'n3' } });

  node.step(append({ term: 1, from: 'n2' }), heartbeat({ term: 1, from: 'n2' }));
  t.is(storedVote(node), 'n3');

  const voteless = follower({ hardState: { currentTerm: 1 } });
  voteless.step(append({ term: 1, from: 'n2' }));
  t.is(storedVote(voteless), undefined);
});

test('pitfall 3: a leader that loses its quorum keeps its vote', (t) => {
  const node = leader({ checkQuorum: true });

  node.tick(11);
  node.step(requestVote({ term: 1, from: 'n3', lastLogIndex: 9, lastLogTerm: 1 }));

  t.is(node.raft.role, 'follower');
  t.is(storedVote(node), 'n1');
  t.is(only(node.sent(), 'request-vote-response')[0]?.granted, false);
});

test("a node that knows the current term's leader rejects vote requests, even if it has not voted", (t) => {
  const node = follower();
  node.step(append({ term: 1, from: 'n2' }));

  node.step(requestVote({ term: 1, from: 'n3', lastLogIndex: 9, lastLogTerm: 1 }));

  t.is(only(node.sent(), 'request-vote-response')[0]?.granted, false);
});

test('pitfall 4: repeated acknowledgements from one follower count once, and do not commit an entry', (t) => {
  const node = leader({ voters: votersOf(5) });

  for (let i = 0; i < 4; i += 1) node.step(appended({ term: 1, matchIndex: 1, from: 'n2' }));

  t.is(node.raft.commitIndex, 0);
});

test('pitfall 4: a voter that restarts during an election and votes again is counted once', (t) => {
  const node = candidate({ voters: votersOf(5) });
  const voter = follower({ id: 'n2', voters: votersOf(5) });
  const request = requestVote({ term: 1, from: 'n1', to: 'n2' });

  voter.step(request);
  node.step(...voter.sent());
  voter.crash();
  voter.restart();
  voter.step(request);
  node.step(...voter.sent());

  t.is(node.raft.role, 'candidate');
});

test('pitfall 5: votes and acknowledgements from unknown nodes are ignored', (t) => {
  const node = candidate();
  for (const from of ['n8', 'n9']) node.step(vote({ term: 1, from }));
  t.is(node.raft.role, 'candidate');

  const head = leader();
  for (const from of ['n8', 'n9']) head.step(appended({ term: 1, matchIndex: 1, from }));
  t.is(head.raft.commitIndex, 0);
});

test('pitfall 5: a response from an unknown node does not change the term', (t) => {
  const node = leader();

  node.step(vote({ term: 9, from: 'n9' }), appended({ term: 9, from: 'n9', success: false }));

  t.is(node.raft.role, 'leader');
  t.is(node.raft.currentTerm, 1);
});

test('pitfall 5: votes from learners are ignored', (t) => {
  const node = candidate({ voters: votersOf(3), learners: ['n4', 'n5'] });

  for (const from of ['n4', 'n5']) node.step(vote({ term: 1, from }));

  t.is(node.raft.role, 'candidate');
});

test('pitfall 6: when logs are compared for a vote, a later last term outranks a longer log', (t) => {
  const long = follower({ terms: [1, 1, 1] });
  const late = follower({ terms: [2] });

  long.step(requestVote({ term: 3, lastLogIndex: 1, lastLogTerm: 2 }));
  late.step(requestVote({ term: 3, lastLogIndex: 3, lastLogTerm: 1 }));

  t.is(only(long.sent(), 'request-vote-response')[0]?.granted, true);
  t.is(only(late.sent(), 'request-vote-response')[0]?.granted, false);
});

test('pitfall 32: tick counts above 2^31 neither overflow nor stall a timer', (t) => {
  const node = follower({ electionTicksMin: 2 ** 32, electionTicksMax: 2 ** 32 });

  for (let i = 0; i < 1000; i += 1) node.raft.tick(2 ** 40);
  t.is(node.raft.role, 'follower');

  const head = leader({ checkQuorum: true });
  head.tick(1, 2 ** 40);
  t.is(only(head.sent(), 'heartbeat')[0]?.sentAt, 10 + 2 ** 40);
});
