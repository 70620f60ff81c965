/** One replica of examples/raft-over-tcp. The tests play its peers and drive its clock. */
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import { LogFile } from '../../../examples/raft-over-tcp/log-file.js';
import { Replica } from '../../../examples/raft-over-tcp/replica.js';
import type { Message } from '../../../src/raft/index.js';
import { directoryOf } from '../../directory.js';

const append = {
  kind: 'append-entries',
  prevLogIndex: 0,
  prevLogTerm: 0,
  entries: [],
  leaderCommit: 0,
  replicatedByAll: 0,
};

/** Starts n1 in a cluster of five, in which an entry that n1 has lost can still be committed. */
function start(t: ExecutionContext, path = join(directoryOf(t), 'n1.log')) {
  const sent: Message[] = [];
  const replica = new Replica({
    id: 'n1',
    voters: ['n1', 'n2', 'n3', 'n4', 'n5'],
    log: new LogFile(path),
    send: (message) => sent.push(message),
    print() {},
  });
  const deliver = (fields: object, senders = ['n2']) => {
    for (const from of senders) replica.step({ from, to: 'n1', ...fields } as Message);
    return setImmediate();
  };
  return { replica, deliver };
}

/** Resolves to the reply, or to 'pending' after one turn of the event loop. */
function peek(reply: Promise<unknown>): Promise<unknown> {
  return Promise.race([reply, setImmediate('pending')]);
}

test('the TCP example names the leader in not-leader once it knows one', async (t) => {
  const { replica, deliver } = start(t);
  const rejection = { outcome: 'rejected', reason: 'not-leader' };
  t.deepEqual(await peek(replica.set('key', 'ours')), rejection);

  await deliver({ ...append, term: 1 });

  t.deepEqual(await peek(replica.set('key', 'ours')), { ...rejection, leaderId: 'n2' });
});
