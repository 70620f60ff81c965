/**
 * Tests how range reads on etcd limit the size of their pages, and the dedicated connection that
 * fetches them.
 */
import test from 'ava';
import { RaftError } from '../../src/base/errors.ts';
import { etcdLimits } from '../../src/etcd/limits.ts';
import { keysOnlyPages } from '../../src/etcd/locks/lock-keys.ts';
import { readPageThatFits } from '../../src/etcd/reads/page-size-limit.ts';
import { all } from '../api/suite/stage.ts';
import { DrivenEtcd } from './simulated/driven.ts';
import { refusal } from './simulated/keys.ts';

test('the page size of a long scan stops growing after a response is too large', async (t) => {
  const limits: number[] = [];
  const read = async ({ limit }) => {
    limits.push(limit);
    if (limit > 20_000) throw new RaftError('RAFT_VALUE_TOO_LARGE', 'too large');
    return { kvs: [{ key: Buffer.of(1) }], more: limits.length < 4, count: 1_280_000 };
  };

  await all(keysOnlyPages(read, { key: Buffer.of(1), rangeEnd: Buffer.of(2) }, 1, etcdLimits));

  t.deepEqual(limits, [1_000, 80_000, 10_000, 10_000]);
});

test.serial(
  'a stale range read completes even if a later page is requested from a lagging member',
  async (t) => {
    const etcd = new DrivenEtcd();
    const store = etcd.client({}, { pageBytesMax: 1 }).store();
    await etcd.until(store.setMany([...'abc'].map((key) => [key, 1])));
    etcd.before = (_, { serializable, revision }) => {
      if (serializable && revision)
        throw refusal(11, 'mvcc: required revision is a future revision');
    };

    t.is((await etcd.until(all(store.entries({}, { consistency: 'stale' })))).length, 3);
  },
);

test.serial(
  'the connection for pages is replaced if it leads to a hung member while the main connection works',
  async (t) => {
    const etcd = new DrivenEtcd();
    const client = etcd.client({ members: [etcd.leader] });
    const store = await etcd.until(client.open());
    const { dialerOf } = client.environment;
    const hung = etcd.members[1];
    etcd.takeOut(hung, 'hung');
    client.environment.dialerOf = (_, options) => {
      client.environment.dialerOf = dialerOf;
      return etcd.client().environment.dialerOf(hung.address, options);
    };

    t.deepEqual(await etcd.until(all(store.entries({}))), []);
    await etcd.until(store.close());
    t.is(client.channels.size, 0);
  },
);

test('a page that is too large is requested again with a much smaller limit', async (t) => {
  const limits: number[] = [];

  await readPageThatFits({ limit: 4_000 }, async (limit) => {
    if (limits.push(limit) === 1) throw new RaftError('RAFT_VALUE_TOO_LARGE', 'too large');
  });

  t.deepEqual(limits, [4_000, 4]);
});

test.serial(
  'the connection for pages is reused, but replaced after 10 idle seconds in case a NAT has dropped it',
  async (t) => {
    const etcd = new DrivenEtcd();
    const client = etcd.client({ members: [etcd.leader] });
    const store = await etcd.until(client.open());
    const seen = new Set();
    const counts: number[] = [];

    for (const idleMs of [0, 9_000, 9_000, 11_000]) {
      await etcd.pass(idleMs);
      await etcd.until(all(store.entries({ prefix: 'k/' })));
      for (const channel of client.channels) seen.add(channel);
      counts.push(seen.size);
    }

    t.deepEqual([counts, client.channels.size], [[2, 2, 2, 3], 2]);
  },
);
