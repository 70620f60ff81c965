/**
 * Tests boundary cases of revisions, timing and write outcomes for a store on etcd, using a
 * simulated etcd in virtual time.
 *
 * A member is one etcd server, and a compaction discards old revisions. To detect whether etcd was
 * restored from a backup, the store rereads a key at a revision that it has seen before.
 */
import test from 'ava';
import { classifyFailure } from '../../src/etcd/failure.ts';
import { codeOf, inShort } from '../api/suite/stage.ts';
import { DrivenEtcd } from './simulated/driven.ts';
import { refusal } from './simulated/keys.ts';

async function twoStores(limits = {}) {
  const etcd = new DrivenEtcd();
  const client = etcd.client({ latencyMsMax: 1 }, limits);
  const [store, other] = await etcd.until(Promise.all([client.open(), etcd.client().open()]));
  return { etcd, client, store, other };
}

test.serial(
  "watch() accepts a 'since' revision that only another client has seen, but rejects a future revision",
  async (t) => {
    const { etcd, store, other } = await twoStores();
    const { revision: since } = await etcd.until(other.set('n', 5));

    const next = store.watch('n', { since }).next();
    const tooNew = codeOf(() => store.watch('n', { since: since + 1 }).next());
    await etcd.pass(500);
    await etcd.until(other.increment('n', 2));

    t.is(inShort((await etcd.until(next)).value), 'n=7');
    t.is(await tooNew, 'RAFT_INVALID_OPTION');
  },
);

test.serial(
  'a watch fails with RAFT_COMPACTED if the very next revision was a delete and has been compacted',
  async (t) => {
    const { etcd, store, other } = await twoStores();
    const { revision: since } = await etcd.until(store.set('a', 1));
    etcd.compact((await etcd.until(other.delete('a'))).revision);

    const next = codeOf(() => store.watch('a', { since }).next());
    await etcd.pass(500);
    await etcd.until(other.set('a', 2));

    t.is(await etcd.until(next), 'RAFT_COMPACTED');
  },
);

test.serial(
  'watches on a hung member move to another member soon after a new leader is elected',
  async (t) => {
    // Watches that are already open must not get the longer timeout of a burst of new watches.
    const { etcd, store } = await twoStores({ openingsPerTick: 1 });
    const next = Promise.all(Array.from({ length: 20 }, () => store.watch('a').next()));
    await etcd.pass(1_000);

    etcd.takeOut(etcd.leader, 'hung');
    await etcd.pass(2_000);
    etcd.write({ put: { key: Buffer.from('a'), value: Buffer.of(1, 0x78) } });
    const isGiven = Promise.race([next.then(() => true), etcd.pass(2_000).then(() => false)]);

    t.true(await isGiven);
  },
);

test.serial('a lease is renewed three times per TTL, even if each renewal is slow', async (t) => {
  const { etcd, client, store } = await twoStores();
  await etcd.until(store.lease({ ttlMs: 3_000 }));
  client.hazards.add((way) => (way === 'response' ? 400 : 0));
  let renewals = 0;
  etcd.before = (method) => {
    if (method === 'leaseKeepAlive') renewals += 1;
  };

  await etcd.pass(30_500);

  t.is(renewals, 30);
});

test.serial(
  'after a compaction, the store stops rereading old revisions to detect a restore, and watches keep working',
  async (t) => {
    const { etcd, store, other } = await twoStores();
    await etcd.until(store.set('a', 1));
    await etcd.until(other.set('b', 1));
    etcd.compact((await etcd.until(other.set('b', 2))).revision);
    await etcd.pass(31_000);

    const next = store.watch({ prefix: '' }).next();
    await etcd.pass(500);
    const revisions = [];
    etcd.before = (method, { revision }) => void (method === 'range' && revisions.push(revision));
    await etcd.pass(2_000);
    await etcd.until(other.set('b', 3));

    t.deepEqual(new Set(revisions), new Set([0]));
    t.is(inShort((await etcd.until(next)).value), 'b=3');
  },
);

test.serial(
  'a watch backs off between connection attempts while its only member is down',
  async (t) => {
    const etcd = new DrivenEtcd();
    const client = etcd.client({ latencyMsMax: 1, members: [etcd.leader] });
    const store = await etcd.until(client.open());
    etcd.takeOut(etcd.leader, 'down');
    let messages = 0;
    client.hazards.add(() => {
      messages += 1;
      return 0;
    });

    store.watch('a', { node: 'a1:2379' });
    await etcd.pass(1_000);

    t.true(messages > 0 && messages < 200, `${messages} messages`);
  },
);

test.serial(
  'an increment that conflicts three times polls the key with reads before it tries to write again',
  async (t) => {
    const { etcd, store } = await twoStores();
    await etcd.until(store.set('n', 0));
    const methods = [];
    etcd.before = (method) => {
      if (methods.push(method) < 8)
        etcd.write({ put: { key: Buffer.from('n'), ignoreValue: true } });
    };

    t.is(await etcd.until(store.increment('n')), 1);

    // The key changes before the first three polls. The number of further polls depends on timing.
    t.regex(methods.join(' '), /^range txn txn txn (range ){4,5}txn$/);
  },
);

test.serial(
  "a write keeps the outcome 'unknown' if its response is lost and the login for its retry fails",
  async (t) => {
    const etcd = new DrivenEtcd();
    const client = etcd.client({ latencyMsMax: 1 });
    let attempts = 0;
    etcd.before = (method) => {
      if (method === 'txn') attempts += 1;
      if (method === 'txn' && attempts > 1) throw refusal(16, 'invalid auth token');
      if (method === 'authenticate' && attempts > 1) throw refusal(14, 'no leader');
      return method === 'authenticate' ? { token: 't' } : undefined;
    };
    const store = await etcd.until(
      client.open({ username: 'u', password: 'p', exactlyOnce: true }),
    );
    client.hazards.add((way) => (way === 'response' && attempts === 1 ? Infinity : 0));

    const error = await t.throwsAsync(etcd.until(store.set('a', 1, { node: 'a1:2379' })));

    t.truthy(etcd.keys.get('a'));
    t.like(error, { details: { outcome: 'unknown' } });
  },
);

test('after an error that does not come from gRPC, a write is classified as possibly applied', (t) => {
  const failure = new DOMException('it was cut short', 'AbortError');

  t.like(classifyFailure({ address: 'a' }, failure), {
    effect: 'open',
    error: { message: 'The request to etcd at a failed: it was cut short.' },
  });
});
