/**
 * Tests the socket.io adapter on a store that is slow, full, unavailable, or compacts its history.
 *
 * Servers exchange messages by writing them to the store in batches, which are called frames. Each
 * server reads the frames with a watch, and announces itself with a key that is attached to a
 * lease.
 */

import { once } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import test from 'ava';
import type { Server } from 'socket.io';
import { joinParts, Outbox } from '../../../../src/features/adapters/socket-io/frames.ts';
import { RaftError, type Store } from '../../../../src/index.ts';
import { until } from '../../../support/until.ts';
import { countAll, deleteAll } from '../../../support/whole-store.ts';
import { listOf } from '../stores.ts';
import {
  framesIn,
  laggingSite,
  numbers,
  received,
  siteOf,
  storeOf,
  threeSites,
  withFrameCommit,
  withoutTtl,
  wrapped,
} from './sites.ts';

const timeout = () =>
  new RaftError('RAFT_TIMEOUT', 'no answer', { details: { outcome: 'unknown' } });
const codesOf = ({ errors }: { errors: RaftError[] }) => errors.map(({ code }) => code);

async function compact(store: Store): Promise<void> {
  await store.compact((await store.set('other', 1)).revision);
}

test.serial('a write with an unknown outcome neither loses nor duplicates a message', async (t) => {
  const store = await storeOf(t);
  const late: (() => Promise<unknown>)[] = [];
  let attempts = 0;
  // The first attempt is applied but fails, the second is applied much later, and the third
  // succeeds.
  const unsure = withFrameCommit(store, async (commit) => {
    attempts += 1;
    if (attempts % 3 === 0) return await commit();
    if (attempts % 3 === 1) await commit();
    else late.push(commit);
    throw timeout();
  });
  const [a, b] = await Promise.all([siteOf(t, unsure), siteOf(t, store)]);
  const text = 'x'.repeat(100_000);

  for (const n of numbers(10)) a.io.emit('n', n, text);
  const [got] = await received(a.io, [b]);
  await Promise.all(late.splice(0).map((commit) => commit()));

  t.deepEqual(
    got,
    numbers(10).map((n) => ['n', n, text]),
  );
  t.deepEqual(await received(a.io, [b]), [[]]);
  t.deepEqual([codesOf(a), codesOf(b)], [['RAFT_TIMEOUT'], []]);
});

test.serial(
  'a server admits clients only once its store is open, so they miss no message',
  async (t) => {
    const store = await storeOf(t);
    const a = await siteOf(t, store);
    a.io.emit('before');
    await a.io.fetchSockets();
    let open: (store: Store) => void;
    const opening = new Promise<Store>((resolve) => {
      open = resolve;
    });
    let admittedEarly: number;
    // The store opens when the client has asked to connect, and socket.io could have admitted it.
    const onListening = async (io: Server) => {
      const [link] = await once(io.engine, 'connection');
      await once(link, 'message');
      await setImmediate();
      admittedEarly = io.sockets.sockets.size;
      open(store);
    };

    const b = await siteOf(t, opening, { onListening });
    a.io.emit('after');

    t.is(admittedEarly, 0);
    t.is((await a.io.fetchSockets()).length, 2);
    t.deepEqual(await received(a.io, [b]), [[['after']]]);
  },
);

test.serial(
  'a server whose watch falls behind compaction catches up from the frames that are still stored',
  async (t) => {
    const store = await storeOf(t);
    const [a, b] = await Promise.all([siteOf(t, store), laggingSite(t, store)]);
    const long = 'x'.repeat(1_000_000);
    b.hold();
    a.io.emit('long', long);
    a.io.emit('short');
    await a.io.close();
    await compact(store);

    b.release();

    await until(() => b.got.length === 2);
    t.deepEqual([b.got, b.errors], [[['long', long], ['short']], []]);
    t.is((await b.io.fetchSockets()).length, 1);
    const [left] = await listOf(store.keys({ prefix: 'socket.io/default/v1/frame/' }));
    t.true((await store.ttl(left)) <= 30_000);
  },
);

test.serial(
  'a server that falls behind by more than keptBytesMax reports the loss with RAFT_COMPACTED',
  async (t) => {
    const store = await storeOf(t);
    const a = await siteOf(t, store, { keptBytesMax: 600_000 });
    const b = await laggingSite(t, store);
    b.hold();
    a.io.emit('long', 'x'.repeat(3_000_000));
    a.io.emit('short');
    const prefix = 'socket.io/default/v1/frame/';
    await until(async () => (await listOf(store.keys({ prefix }))).at(-1)?.endsWith('0c'));
    await until(async () => (await framesIn(store)) <= 2);
    await compact(store);

    b.release();

    t.deepEqual([await received(a.io, [b]), codesOf(b)], [[[['short']]], ['RAFT_COMPACTED']]);
  },
);

test.serial('messages are delivered through a store with historyBytes: 0', async (t) => {
  const sites = await threeSites(t, await storeOf(t, { historyBytes: 0, valueBytesMax: 1_024 }));

  for (const n of numbers(1_000)) sites[0].io.emit('n', n);

  const expected = numbers(1_000).map((n) => ['n', n]);
  t.deepEqual(await received(sites[0].io, sites), [expected, expected, expected]);
});

test.serial(
  '10,000 messages and a 5 MB message are delivered, and their frames are then deleted',
  async (t) => {
    const store = await storeOf(t);
    const [a, b] = await Promise.all([siteOf(t, withoutTtl(store)), siteOf(t, store)]);
    const file = Buffer.alloc(5_000_000, 'abcdefg');

    for (const n of numbers(10_000)) a.socket.broadcast.emit('n', n);
    a.socket.broadcast.emit('file', file);

    const [got] = await received(a.io, [b]);
    t.true(file.equals(got.pop()[1] as Buffer));
    t.is(got.map(([, n]) => n).join(), numbers(10_000).join());
    await until(async () => (await framesIn(store)) === 0);
    t.is(await countAll(store), 2);
  },
);

test.serial('servers can join and exchange messages when the store is full', async (t) => {
  const store = await storeOf(t, { storeBytesMax: 2 ** 20 });
  let keys = 0;
  for (const bytes of [100_000, 1_000, 0]) {
    const fill = () => store.set(`${keys++}`, new Uint8Array(bytes)).catch((error) => error);
    while ((await fill()).code !== 'RAFT_OVERLOADED');
  }
  const sites = await threeSites(t, store);
  const long = 'x'.repeat(3_000_000);

  sites[0].io.emit('long', long);

  t.deepEqual(await received(sites[0].io, sites), Array(3).fill([['long', long]]));
  t.is((await sites[1].io.fetchSockets()).length, 3);
  t.deepEqual(codesOf(sites[0]), ['RAFT_OVERLOADED']);
  await until(async () => (await framesIn(store)) === 0);
});

test.serial(
  'while the store is down, messages are buffered up to waitingBytesMax and the rest are dropped',
  async (t) => {
    const store = await storeOf(t);
    let isDown = true;
    const shaky = withFrameCommit(store, (commit) =>
      isDown ? Promise.reject(timeout()) : commit(),
    );
    const a = await siteOf(t, shaky, { waitingBytesMax: 35_000 });
    const b = await siteOf(t, store);
    const numbersOf = ([got]: unknown[][][]) => got.map(([, n]) => n);

    for (const n of numbers(10)) a.io.emit('n', n, 'x'.repeat(10_000));

    t.deepEqual(numbersOf(await received(a.io.local, [a])), numbers(10));
    await t.throwsAsync(a.io.timeout(50).fetchSockets(), {
      message: /did not deliver the request/,
    });
    isDown = false;
    t.deepEqual(numbersOf(await received(a.io, [b])), numbers(3));
    t.deepEqual(codesOf(a), ['RAFT_OVERLOADED', 'RAFT_TIMEOUT']);
  },
);

test.serial(
  'close() times out if the store is down, and reports the undelivered messages',
  async (t) => {
    const down = withFrameCommit(await storeOf(t), () => Promise.reject(timeout()));
    const site = await siteOf(t, down, { timeoutMs: 50 });
    site.io.emit('lost');

    await site.io.close();

    t.deepEqual(codesOf(site), ['RAFT_TIMEOUT', 'RAFT_STOPPED']);
    t.deepEqual(await site.io.fetchSockets(), []);
  },
);

test.serial(
  'close() waits for the messages and requests that disconnect handlers send',
  async (t) => {
    const [a, b] = await threeSites(t, await storeOf(t));
    let others: Promise<unknown[]>;
    a.socket.on('disconnect', () => {
      a.io.emit('left');
      others = a.io.fetchSockets();
    });

    await a.io.close();

    t.is((await others).length, 2);
    t.deepEqual([await received(b.io, [b]), a.errors], [[[['left']]], []]);
  },
);

test.serial('a steady stream of requests from other servers does not delay close()', async (t) => {
  const store = await storeOf(t);
  const b = await siteOf(t, store);
  const asked: Promise<unknown>[] = [];
  // While a frame is written, the next request arrives.
  const busy = withFrameCommit(store, async (commit) => {
    asked.push(b.io.fetchSockets());
    await received(b.io.local, [b]);
    await store.set('other', 1);
    return await commit();
  });
  const a = await siteOf(t, busy);
  a.io.emit('first');

  await a.io.close();

  await Promise.all(asked);
  t.deepEqual(a.errors, []);
});

test.serial(
  'if the store is closed or fails to open, local clients are served and cross-server requests fail',
  async (t) => {
    const store = await storeOf(t);
    const refusal = new RaftError('RAFT_STORAGE_LOCKED', 'in use');
    const sites = await Promise.all([siteOf(t, Promise.reject(refusal)), siteOf(t, store)]);
    await store.close();

    for (const [at, code] of ['RAFT_STORAGE_LOCKED', 'RAFT_STOPPED'].entries()) {
      const site = sites[at];
      await t.throwsAsync(site.io.fetchSockets(), { code });
      await t.throwsAsync(site.io.serverSideEmitWithAck('hello'), { code });
      t.deepEqual(await received(site.io, [site]), [[]]);
      t.is(site.errors.at(-1).code, code);
    }
  },
);

test.serial('a server rejoins if its lease is revoked or its key is deleted', async (t) => {
  const store = await storeOf(t);
  const leases = [];
  const lease = async (options) => leases[leases.push(await store.lease(options)) - 1];
  const [a, b] = await Promise.all([siteOf(t, store), siteOf(t, wrapped(store, { lease }))]);

  for (const lose of [() => leases[0].close(), () => deleteAll(store)]) {
    await until(async () => (await framesIn(store)) === 0);
    await lose();

    await until(async () => (await countAll(store)) === 2);
    t.is((await a.io.fetchSockets()).length, 2);
    t.deepEqual(await received(b.io, [a, b]), [[], []]);
  }
  t.deepEqual([a.errors, b.errors], [[], []]);
});

test.serial(
  'a message in format version 1 is delivered, and unrecognized keys and values are skipped',
  async (t) => {
    const store = await storeOf(t);
    const site = await siteOf(t, store);
    const outbox = new Outbox();
    const fields = '{"opts":{"rooms":[],"except":[],"flags":{}}}';
    outbox.add(joinParts(['no JSON']), Infinity);
    outbox.add(joinParts(['{"type":3,"nsp":"/"}', fields, '2["old",1]']), Infinity);

    await store.set('socket.io/default/v1/note', 1);
    await store.set('socket.io/default/v1/server/a', 'text');
    await store.set('socket.io/default/v1/frame/a/00000000001', 7);
    await store.set('socket.io/default/v1/frame/b/00000000001', outbox.takeFrame(1_000).frame);

    t.is((await site.io.fetchSockets()).length, 1);
    t.deepEqual(await received(site.io, [site]), [[['old', 1]]]);
    t.deepEqual(codesOf(site), ['RAFT_VALUE_UNREADABLE', 'RAFT_VALUE_UNREADABLE']);
  },
);
