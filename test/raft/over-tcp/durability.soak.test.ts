/**
 * Tests the crash safety of examples/raft-over-tcp at specific moments that killing a process would
 * rarely hit. The example is a key-value server that runs balsa's Raft core over TCP, with its own
 * log file.
 */
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import { LogFile } from '../../../examples/raft-over-tcp/log-file.ts';
import { Replica } from '../../../examples/raft-over-tcp/replica.ts';
import type { Entry, Message } from '../../../src/raft/index.ts';
import { directoryOf } from '../../support/directory.ts';

function entry(index: number, term: number): Entry {
  const payload = Buffer.from('["key","theirs"]');
  return { index, term, kind: 'command', byteLength: payload.length, payload };
}

function logWith(t: ExecutionContext, ...batches: Entry[][]) {
  const path = join(directoryOf(t), 'n1.log');
  const log = new LogFile(path);
  for (const entries of batches) log.append({ currentTerm: entries[0].term }, entries);
  log.sync();
  return { path, log };
}

/** Creates n1, and records the contents of its log file when it sends each kind of message. */
function watchedReplica(t: ExecutionContext) {
  const { path, log } = logWith(t);
  const stored: Record<string, LogFile> = {};
  const send = ({ kind }: Message) => {
    copyFileSync(path, `${path}.copy`);
    stored[kind] = new LogFile(`${path}.copy`);
  };
  const replica = new Replica({ id: 'n1', voters: ['n1', 'n2', 'n3'], log, send, print() {} });
  const deliver = (fields: object) => {
    replica.step({ from: 'n2', to: 'n1', term: 1, ...fields } as Message);
    return setImmediate();
  };
  return { replica, stored, deliver };
}

const append = { kind: 'append-entries', prevLogIndex: 0, prevLogTerm: 0, replicatedByAll: 0 };

test('the example persists a vote and an entry before it responds', async (t) => {
  const { stored, deliver } = watchedReplica(t);

  await deliver({ kind: 'request-vote', lastLogIndex: 0, lastLogTerm: 0, isTransfer: false });
  await deliver({ ...append, leaderCommit: 0, entries: [entry(1, 1)] });

  t.deepEqual(stored['request-vote-response'].hardState, { currentTerm: 1, votedFor: 'n2' });
  t.deepEqual(stored['append-entries-response'].entries, [entry(1, 1)]);
});

test('in the example, a deposed leader rejects its pending write and its pending read', async (t) => {
  const { replica, deliver } = watchedReplica(t);
  for (let tick = 0; tick < 60; tick += 1) replica.tick();
  await deliver({ kind: 'pre-vote-response', granted: true });
  await deliver({ kind: 'request-vote-response', granted: true });
  const [write, read] = [replica.set('key', 'ours'), replica.get('key')];
  await setImmediate();

  await deliver({ ...append, term: 2, leaderCommit: 2, entries: [entry(1, 2), entry(2, 2)] });

  t.like([await write, await read], [{ outcome: 'rejected' }, { outcome: 'rejected' }]);
});

test("the example's log recovers from a torn write in its last line", (t) => {
  const { path } = logWith(t, [entry(1, 1), entry(2, 1), entry(3, 1)], [entry(2, 2)]);
  const whole = readFileSync(path);
  t.deepEqual(new LogFile(path).entries, [entry(1, 1), entry(2, 2)]);

  const start = whole.lastIndexOf('\n', -2) + 1;
  for (const end of [start, start + 1, start + 16, start + 17, start + 60, whole.length - 2]) {
    writeFileSync(path, whole.subarray(0, end));
    const log = new LogFile(path);
    log.append(undefined, [entry(4, 1)]);
    log.sync();

    const { hardState, entries } = new LogFile(path);
    t.deepEqual([hardState.currentTerm, entries], [1, [1, 2, 3, 4].map((at) => entry(at, 1))]);
  }
});

test("the example's log rejects corruption that a crash cannot explain", (t) => {
  const { path } = logWith(t, [entry(1, 1)], [entry(2, 1)]);
  const whole = readFileSync(path, 'utf8');

  for (const damaged of [whole.replace('"index":1', '"index":7'), whole.slice(0, 30), '']) {
    writeFileSync(path, damaged);
    t.throws(() => new LogFile(path), { message: /^Line [12] .* is corrupt/ });
    t.is(readFileSync(path, 'utf8'), damaged);
  }
});

test('saving a snapshot in the example keeps later entries only if the log matches the snapshot (§7)', (t) => {
  const kept = [1, 2].map((term) => {
    const { path, log } = logWith(t, [entry(1, 1), entry(2, 1)]);
    log.saveSnapshot({ index: 1, term, bytes: Buffer.from('[]') });
    return new LogFile(path).entries;
  });

  t.deepEqual(kept, [[entry(2, 1)], []]);
});
