/** Tests which handles count as the same store for the rules inside a transaction. */
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { openQueue } from '../../src/features/queue/index.ts';
import { connect, createCluster, openStore } from '../../src/index.ts';
import { etcdOfFile, quickEtcd, urlOf, withEtcd } from '../etcd/members.ts';
import { directoryOf } from '../support/directory.ts';
import { codeOf } from './suite/stage.ts';

const refused = 'RAFT_INVALID_OPTION';
const small = { size: 1, threads: 0 };
const etcd = etcdOfFile(quickEtcd);

const verdictOf = (store, other) => store.transaction(() => codeOf(() => other.set('a', 1)));

test('a transaction allows calls on another store, even through a transaction there', async (t) => {
  await using store = await openStore(small);
  await using other = await openStore(small);

  t.is(await verdictOf(store, other), 'done');
  t.is(await store.transaction(() => verdictOf(other, store)), refused);
  t.is(await store.transaction(() => codeOf(() => openQueue(other, 'q').add(1))), 'done');
  t.is(await store.withLock('l', () => other.withLock('l', () => 'inner')), 'inner');
});

test("a cluster's clients are one store, and its listeners run outside the context", async (t) => {
  await using cluster = await createCluster(small);
  await using client = await connect(await cluster.port());
  let heard: Promise<string> | undefined;
  cluster.on('fault-installed', () => (heard = codeOf(() => client.set('heard', true))));

  t.is(await verdictOf(cluster, client), refused);
  t.is(await cluster.transaction(() => codeOf(() => client.readIndex())), refused);
  await cluster.transaction(() => cluster.link({ delayMs: 1 })[Symbol.dispose]());
  t.is(await heard, 'done');
});

test('a shared store is the same under every path of its directory @slow', async (t) => {
  const root = directoryOf(t);
  await using store = await openStore(join(root, 'data'), { ...small, shared: true });
  symlinkSync(join(root, 'data'), join(root, 'link'), 'junction');
  await using other = await openStore(join(root, 'link'), { ...small, shared: true });

  t.deepEqual([await verdictOf(store, other), await verdictOf(other, store)], [refused, refused]);
});

withEtcd(
  'an etcd is the same store under every address, but not with another prefix',
  async (t) => {
    const url = urlOf(await etcd());
    await using store = await openStore(url, { prefix: 'same/' });
    await using renamed = await openStore(url.replace('127.0.0.1', 'localhost'), {
      prefix: 'same/',
    });
    await using other = await openStore(url, { prefix: 'other/' });

    t.regex(url, /127\.0\.0\.1/);
    t.deepEqual(
      [await verdictOf(store, renamed), await verdictOf(store, other)],
      [refused, 'done'],
    );
  },
);
