/**
 * Tests `raft.election`, which reports a node's election timer and why it rejected recent vote
 * requests.
 */
import test from 'ava';
import { heartbeat, requestVote } from '../harness/messages.ts';
import { follower, leader } from '../harness/roles.ts';

const ask = (from, term, lastLogIndex = 1, kind = 'request-vote') => ({
  ...requestVote({ from, term }),
  ...{ kind, lastLogIndex, lastLogTerm: lastLogIndex },
});
const voter = () => follower({ terms: [1], hardState: { currentTerm: 2 }, checkQuorum: false });

for (const [name, messages, reasons] of [
  ['none if the vote is granted', [ask('n2', 3), ask('n2', 3)], []],
  ['old-term for a request from an earlier term', [ask('n2', 1)], ['old-term']],
  ['old-term for a pre-vote in the current term', [ask('n2', 2, 1, 'pre-vote')], ['old-term']],
  [
    'old-log for a shorter log',
    [ask('n2', 3, 0, 'pre-vote'), ask('n2', 3, 0)],
    ['old-log', 'old-log'],
  ],
  ['has-voted for a second candidate', [ask('n2', 3), ask('n3', 3)], ['has-voted']],
  [
    'has-leader while there is a leader',
    [heartbeat({ from: 'n2', term: 2 }), ask('n3', 3, 1, 'pre-vote'), ask('n3', 2)],
    ['has-leader', 'has-leader'],
  ],
]) {
  test(`the status lists the reason for each rejected vote: ${name}`, (t) => {
    const node = voter();

    node.step(...messages);

    t.deepEqual(
      node.raft.election.refusals.map(({ reason }) => reason),
      reasons,
    );
  });
}

test('the status keeps only the eight most recent rejections', (t) => {
  const node = voter();

  node.step(...Array(20).fill(ask('n2', 1)));

  t.deepEqual(
    node.raft.election.refusals.map(({ count }) => count),
    [13, 14, 15, 16, 17, 18, 19, 20],
  );
});

test('a follower campaigns exactly when its reported timer runs out, and a leader reports no timer', (t) => {
  const node = voter();
  node.tick();
  node.step(heartbeat({ from: 'n2', term: 2 }));
  const { timeoutTicks } = node.raft.election.timer;

  for (let leftTicks = timeoutTicks; leftTicks > 0; leftTicks -= 1) {
    t.like(node.raft, { role: 'follower', election: { timer: { timeoutTicks, leftTicks } } });
    node.tick();
  }

  t.not(node.raft.role, 'follower');
  t.is(leader().raft.election.timer, undefined);
});
