/**
 * Tests what happens when a socket.io server hangs, lags or closes, and which data remains in the
 * store.
 *
 * Servers exchange messages by writing them to the store in batches, which are called frames. A
 * frame is kept until the other servers have read it. A full store still has some reserved space
 * for frames.
 */
import { once } from 'node:events';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import { io as dial } from 'socket.io-client';
import { RaftError, type Store } from '../../../../src/index.ts';
import { directoryOf } from '../../../support/directory.ts';
import { until } from '../../../support/until.ts';
import { listOf } from '../stores.ts';
import {
  laggingSite,
  numbers,
  received,
  siteOf,
  storeOf,
  withFrameCommit,
  withoutTtl,
} from './sites.ts';

async function joinsIn(store: Store): Promise<number[]> {
  const entries = await listOf(store.entries({ prefix: 'socket.io/default/v1/server/' }));
  return entries.map(({ createRevision }) => createRevision).sort((a, b) => a - b);
}

async function frameBytesIn(store: Store): Promise<number> {
  const frames = await listOf(store.entries({ prefix: 'socket.io/default/v1/frame/' }));
  return frames.reduce((sum, { value }) => sum + (value as Uint8Array).length, 0);
}

test('a hung server is removed and later rejoins, while idle servers stay members', async (t) => {
  const store = await storeOf(t);
  const [a, b] = await Promise.all([siteOf(t, withoutTtl(store)), siteOf(t, store)]);
  const joins = await joinsIn(store);
  const startMs = performance.now();
  const c = await laggingSite(t, store);

  c.hold();
  a.io.to('nobody').emit('unconfirmed');

  await until(async () => (await joinsIn(store)).length === 2);
  t.true(performance.now() - startMs >= 10_000);
  a.io.emit('meanwhile');
  t.is((await a.io.fetchSockets()).length, 2);
  // Only the pings of the third server may stay.
  await until(async () => (await frameBytesIn(store)) < 60);
  t.deepEqual(await joinsIn(store), joins);
  c.release();
  await until(async () => (await a.io.fetchSockets()).length === 3);
  t.deepEqual(await received(a.io, [b, c]), [[['meanwhile']], [['meanwhile']]]);
  t.deepEqual([a.errors, b.errors, c.errors], [[], [], []]);
});

test('frames kept for a lagging server are deleted when the application needs the space', async (t) => {
  const store = await storeOf(t, { storeBytesMax: 2 ** 21 });
  const [a, b] = await Promise.all([siteOf(t, withoutTtl(store)), siteOf(t, store)]);
  // This server reads nothing but keeps announcing itself, so only lack of space deletes frames.
  const announce = () => store.set('socket.io/default/v1/server/c', { read: 0, sent: 0 });
  await announce();
  const timer = setInterval(announce, 500);
  t.teardown(() => clearInterval(timer));

  for (const _ of numbers(30)) {
    a.io.emit('text', 'x'.repeat(30_000));
    await received(a.io, [b]);
  }
  await until(async () => (await frameBytesIn(store)) < 200_000);
  for (const n of numbers(4)) await store.set(`order/${n}`, new Uint8Array(425_000));
  await until(async () => (await frameBytesIn(store)) < 35_000);
  await store.set('order/4', new Uint8Array(350_000));

  t.deepEqual(a.errors, []);
});

test('messages are delivered through a full store that keeps no history', async (t) => {
  const store = await storeOf(t, { storeBytesMax: 10_000, historyBytes: 0 });
  await store.atomic().set('order', new Uint8Array(10_000)).commit({ reserveBytes: 20_000 });
  const [a, b] = await Promise.all([siteOf(t, store), siteOf(t, store)]);
  const text = 'x'.repeat(30_000);

  for (const n of numbers(10)) {
    a.io.emit('n', n, text);
    t.deepEqual(await received(a.io, [b]), [[['n', n, text]]]);
  }
});

test('idle servers write nothing, and the next request completes without a server that hangs', async (t) => {
  const store = await storeOf(t);
  const [a, b] = await Promise.all([siteOf(t, store), laggingSite(t, store)]);
  const revisionNow = async () => (await store.atomic().commit()).revision;
  const revision = await revisionNow();

  b.hold();
  await sleep(7_000);

  t.is(await revisionNow(), revision);
  t.is((await a.io.timeout(30_000).fetchSockets()).length, 1);
});

test('the frames of a closed server are deleted once the other servers have read them', async (t) => {
  const store = await storeOf(t);
  const [a, b] = await Promise.all([siteOf(t, withoutTtl(store)), laggingSite(t, store)]);
  b.hold();
  a.io.emit('last');
  await a.io.close();
  t.true((await frameBytesIn(store)) > 0);

  b.release();

  await until(async () => (await frameBytesIn(store)) === 0);
  t.deepEqual(await received(b.io, [b]), [[['last']]]);
});

for (const codec of ['balsa', 'json']) {
  test(`messages are delivered when the store has reserved space only for small writes (${codec} codec)`, async (t) => {
    const store = await storeOf(t, { storeBytesMax: 10_000, codec });
    const fill = (key: string) => store.atomic().set(key, 'x'.repeat(264_500));
    for (const key of 'abcd') await fill(key).commit({ reserveBytes: 2 ** 20 });
    const [a, b] = await Promise.all([siteOf(t, store), siteOf(t, store)]);
    const events = numbers(10).map((n) => ['n', 'x'.repeat(200 * n)]);

    for (const [name, text] of events) a.io.emit(name, text);

    t.deepEqual(await received(a.io, [b]), [events]);
    t.is((await b.io.fetchSockets()).length, 2);
  });
}

test('a frame whose write timed out is retried unchanged, even if the store is full, so no message is lost or duplicated', async (t) => {
  const store = await storeOf(t);
  const full = new RaftError('RAFT_OVERLOADED', 'full', {
    details: { outcome: 'rejected', resource: 'store' },
  });
  const failures = [new RaftError('RAFT_TIMEOUT', 'no answer'), full, full];
  const failing = withFrameCommit(store, async (commit) => {
    const failure = failures.shift();
    const result = failure === full || (await commit());
    if (failure) throw failure;
    return result;
  });
  const [a, b] = await Promise.all([siteOf(t, failing), siteOf(t, store)]);

  for (const n of numbers(50)) a.io.emit('n', n);

  t.deepEqual(await received(a.io, [b]), [numbers(50).map((n) => ['n', n])]);
  t.deepEqual(await received(a.io, [b]), [[]]);
});

/**
 * Starts two servers. The first broadcasts when clients connect or disconnect, and its `close`
 * blocks until `resume` is called.
 */
async function closingSite(t: ExecutionContext) {
  const store = await storeOf(t);
  let isHeld = true;
  const slow = withFrameCommit(store, (commit) => until(() => !isHeld).then(commit));
  const [a, b] = await Promise.all([siteOf(t, slow), siteOf(t, store)]);
  a.io.on('connection', (socket) => {
    a.io.emit('came');
    socket.on('disconnect', () => a.io.emit('left'));
  });
  a.io.emit('first');
  const knock = async () => {
    const client = dial(`http://127.0.0.1:${a.port}`, {
      transports: ['websocket'],
      forceNew: true,
    });
    t.teardown(() => void client.close());
    const [link] = await once(a.io.engine, 'connection');
    await once(link, 'message');
    await setImmediate();
    return client;
  };
  return { a, b, knock, resume: () => (isHeld = false) };
}

test('a client that connects during close() is not admitted, and tries to reconnect', async (t) => {
  const { a, b, knock, resume } = await closingSite(t);
  const closing = a.io.close();

  const client = await knock();
  const retrying = new Promise((resolve) =>
    client.io.once('reconnect_attempt', () => resolve(client.close())),
  );
  resume();
  await Promise.all([closing, retrying]);

  t.deepEqual([await received(b.io, [b]), a.errors], [[[['first']]], []]);
});

test('other servers see the disconnect of a client that a middleware admits during a close', async (t) => {
  const { a, b, knock, resume } = await closingSite(t);
  let admit: () => void;
  a.io.use((_, next) => {
    admit = next;
  });
  await knock();
  const closing = a.io.close();

  admit();
  await once(a.io.sockets, 'connection');
  resume();
  await closing;

  t.deepEqual([await received(b.io, [b]), a.errors], [[[['first'], ['came'], ['left']]], []]);
});

test('emitting after close() reports RAFT_STOPPED, unless there was no other server', async (t) => {
  const store = await storeOf(t);
  const [a, b] = await Promise.all([siteOf(t, store), siteOf(t, store)]);

  for (const { io, errors } of [a, b]) {
    await io.fetchSockets();
    await io.close();
    t.deepEqual([await io.fetchSockets(), errors], [[], []]);
    io.emit('late');
  }

  t.deepEqual([a.errors.map(({ code }) => code), b.errors], [['RAFT_STOPPED'], []]);
});

test('close() reports undelivered messages even if another loss was just reported', async (t) => {
  const down = withFrameCommit(await storeOf(t), () => new Promise(() => {}));
  const { io, errors } = await siteOf(t, down, { timeoutMs: 50, waitingBytesMax: 1_000 });
  io.emit('short');
  io.emit('long', 'x'.repeat(1_000));

  await io.close();

  t.deepEqual(
    errors.map(({ code }) => code),
    ['RAFT_OVERLOADED', 'RAFT_STOPPED'],
  );
});

test("after fetchSockets(), the secrets in a client's handshake do not appear in the store's files", async (t) => {
  const dataDir = directoryOf(t);
  const store = await storeOf(t, { dataDir });
  const [a, b] = await Promise.all([siteOf(t, store), siteOf(t, store)]);
  const isOnDisk = async (token: string) => {
    const client = dial(`http://127.0.0.1:${b.port}`, {
      ...{ transports: ['websocket'], forceNew: true, reconnection: false },
      ...{ auth: { token }, query: { token }, extraHeaders: { cookie: token } },
    });
    t.teardown(() => void client.close());
    await once(b.io.sockets, 'connection');
    await a.io.fetchSockets();
    const paths = readdirSync(dataDir, { recursive: true }).map((name) => join(dataDir, name));
    return paths.some((path) => statSync(path).isFile() && readFileSync(path).includes(token));
  };

  t.false(await isOnDisk('a-secret'));
  a.io.emit('a-broadcast');
  t.true(await isOnDisk('a-broadcast'));
});
