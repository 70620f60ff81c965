/** Tests that the Raft core accepts messages whose optional fields are omitted. */
import test from 'ava';
import { type MessageOf, Raft } from '../../src/raft/index.ts';

test('the core responds to a heartbeat that has none of the optional fields', (t) => {
  const raft = new Raft({
    id: 'n1',
    configuration: { voters: ['n1', 'n2', 'n3'] },
    ...{ electionTicksMin: 10, electionTicksMax: 20, heartbeatTicks: 1 },
    drawElectionTicks: (min) => min,
  });
  const envelope = { from: 'n2', to: 'n1', term: 1 };
  const commit = { ...envelope, leaderCommit: 0, replicatedByAll: 0 };
  const heartbeat: MessageOf<'heartbeat'> = { ...commit, kind: 'heartbeat', readId: 7, sentAt: 3 };
  const place = { prevLogIndex: 0, prevLogTerm: 0 };
  const append: MessageOf<'append-entries'> = {
    ...commit,
    ...place,
    kind: 'append-entries',
    entries: [],
  };
  const read: MessageOf<'read-index-response'> = {
    ...commit,
    kind: 'read-index-response',
    readId: 1,
    readIndex: 0,
  };

  for (const message of [heartbeat, append, read]) raft.step(message);

  const { messages, messagesAfterDurable } = raft.ready();
  const response = [...messages, ...messagesAfterDurable].find(
    ({ kind }) => kind === 'heartbeat-response',
  );
  t.like(response, { to: 'n2', readId: 7, sentAt: 3 });
});
