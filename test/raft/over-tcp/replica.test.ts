/**
 * Tests a single replica of examples/raft-over-tcp. The tests act as its peers and drive its clock.
 * The example is a key-value server that runs balsa's Raft core over TCP, with its own log file.
 */
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import { LogFile } from '../../../examples/raft-over-tcp/log-file.ts';
import { Replica } from '../../../examples/raft-over-tcp/replica.ts';
import type { Entry, Message } from '../../../src/raft/index.ts';
import { directoryOf } from '../../support/directory.ts';

const append = {
  kind: 'append-entries',
  prevLogIndex: 0,
  prevLogTerm: 0,
  entries: [],
  leaderCommit: 0,
  replicatedByAll: 0,
};

const timeoutTicks = 150;
const replaced = { outcome: 'rejected', reason: 'entry-replaced' };

function entry(index: number, term: number): Entry {
  const payload = Buffer.from(`["key","${index}"]`);
  return { index, term, kind: 'command', byteLength: payload.length, payload };
}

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
  const tick = (count: number) => {
    for (let done = 0; done < count; done += 1) replica.tick();
    return setImmediate();
  };
  const elect = async (term: number) => {
    await tick(60); // The longest election timeout.
    await deliver({ kind: 'pre-vote-response', term, granted: true }, ['n2', 'n3']);
    await deliver({ kind: 'request-vote-response', term, granted: true }, ['n2', 'n3']);
  };
  return { path, replica, sent, deliver, tick, elect };
}

/** Starts n1 as the leader of term 1, with its no-op at index 1 and pending writes at 2 and 3. */
async function startWithWrites(t: ExecutionContext) {
  const node = start(t);
  await node.elect(1);
  const writes = ['2', '3'].map((value) => node.replica.set('key', value));
  await setImmediate();
  return { ...node, responses: () => Promise.all(writes.map(peek)) };
}

/** Resolves to the reply, or to 'pending' after one turn of the event loop. */
function peek(response: Promise<unknown>): Promise<unknown> {
  return Promise.race([response, setImmediate('pending')]);
}

test('the TCP example rejects a write on a follower as not-leader, and names the leader once it knows one', async (t) => {
  const { replica, deliver } = start(t);
  const rejection = { outcome: 'rejected', reason: 'not-leader' };
  t.deepEqual(await peek(replica.set('key', 'ours')), rejection);

  await deliver({ ...append, term: 1 });

  t.deepEqual(await peek(replica.set('key', 'ours')), { ...rejection, leaderId: 'n2' });
});

test('after a leader change, a pending write in the TCP example succeeds only if the entry committed at its index has its term', async (t) => {
  const { deliver, responses } = await startWithWrites(t);
  const next = { ...append, term: 2, prevLogIndex: 2, prevLogTerm: 1, entries: [entry(3, 2)] };
  await deliver(next);
  t.deepEqual(await responses(), ['pending', 'pending']);

  await deliver({ ...next, leaderCommit: 3 });

  t.deepEqual(await responses(), [{ outcome: 'ok' }, replaced]);
});

for (const winner of ['earlier', 'later']) {
  test(`when two pending writes share an index and the ${winner} one commits, the TCP example rejects the other`, async (t) => {
    const { replica, deliver, elect, responses } = await startWithWrites(t);
    await deliver({ ...append, term: 2, entries: [entry(1, 2)] });
    await elect(3); // The no-op of this term takes index 2, so the next write reuses index 3.
    const later = replica.set('key', '3');
    t.is(await peek(later), 'pending');

    const terms = winner === 'earlier' ? [1, 1, 1, 4] : [2, 3, 3, 4];
    const entries = terms.map((term, at) => entry(at + 1, term));
    await deliver({ ...append, term: 4, entries, leaderCommit: 4 }, ['n5']);

    const ok = { outcome: 'ok' };
    const expected = winner === 'earlier' ? [ok, ok, replaced] : [replaced, replaced, ok];
    t.deepEqual([...(await responses()), await peek(later)], expected);
  });
}

test("the TCP example reports a pending write's outcome as unknown if a snapshot from the leader covers its index", async (t) => {
  const { deliver, responses } = await startWithWrites(t);
  const part = { kind: 'install-snapshot', offset: 0, bytes: Buffer.from('[]'), isLast: true };

  await deliver({ ...part, term: 2, snapshotIndex: 2, snapshotTerm: 2 });

  t.deepEqual(await responses(), [{ outcome: 'unknown', reason: 'snapshot-installed' }, 'pending']);
});

test('the TCP example times out the writes of a leader that is cut off', async (t) => {
  const { tick, responses } = await startWithWrites(t);
  await tick(timeoutTicks - 1);
  t.deepEqual(await responses(), ['pending', 'pending']);

  await tick(1);

  t.deepEqual(await responses(), Array(2).fill({ outcome: 'unknown', reason: 'timeout' }));
});

test('the TCP example times out a read on a follower that learns which index to wait for, but is cut off before it gets there', async (t) => {
  const { replica, sent, deliver, tick } = start(t);
  await deliver({ ...append, term: 1 });
  const read = replica.get('key');
  await setImmediate();
  const { readId } = sent.find((message) => message.kind === 'read-index');
  await deliver({ kind: 'read-index-response', term: 1, readId, readIndex: 1, leaderCommit: 0 });

  await tick(timeoutTicks);

  t.deepEqual(await peek(read), { outcome: 'rejected', reason: 'timeout' });
});

for (const event of ['compaction', 'a restart']) {
  test(`after ${event}, the TCP example still has the 50 entries before its snapshot for slow followers`, async (t) => {
    let node = start(t);
    // The node takes a snapshot at index 100. Then another leader replaces entry 101.
    const entries = Array.from({ length: 101 }, (_, at) => entry(at + 1, 1));
    await node.deliver({ ...append, term: 1, entries, leaderCommit: 100 });
    entries[100] = entry(101, 2);
    await node.deliver({
      ...append,
      term: 2,
      prevLogIndex: 100,
      prevLogTerm: 1,
      entries: entries.slice(100),
    });
    if (event === 'a restart') node = start(t, node.path);
    await node.elect(3);

    const rejection = {
      kind: 'append-entries-response',
      term: 3,
      success: false,
      prevLogIndex: 101,
      matchIndex: 0,
      conflictTerm: 1,
    };
    await node.deliver({ ...rejection, conflictIndex: 50, lastLogIndex: 50 }, ['n4']);
    t.like(node.sent.at(-1), { kind: 'append-entries', to: 'n4', entries: entries.slice(50) });
    await node.deliver({ ...rejection, conflictIndex: 49, lastLogIndex: 49 }, ['n5']);
    t.like(node.sent.at(-1), { kind: 'install-snapshot', to: 'n5', snapshotIndex: 100 });
    t.is(new LogFile(node.path).entries[0].index, 50);
  });
}
