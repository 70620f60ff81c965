/** Tests the `retry` option and the order of writes on a real etcd. */
import { openStore } from '../../src/open-store.ts';
import { until } from '../support/until.ts';
import { etcdOfFile, urlOf, withEtcd } from './members.ts';
import { Relay } from './relay.ts';

const etcd = etcdOfFile();
const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1);

withEtcd('two concurrent set() calls for one key are applied in call order', async (t) => {
  await using store = await openStore(urlOf(await etcd()), { requestTimeoutMs: 60_000 });
  const keys = upTo(300).map((at) => `pair/${at}`);

  await Promise.all(keys.flatMap((key) => [store.set(key, 1), store.set(key, 2)]));

  t.deepEqual(new Set(await store.getMany(keys)), new Set([2]));
});

withEtcd(
  'with retry, writes survive the loss of the leader and of the majority, and are applied once and in order',
  async (t) => {
    const members = await etcd();
    await using store = await openStore(urlOf(members), { retry: true, requestTimeoutMs: 2_000 });
    const sums = upTo(300).map((at) => store.increment('n', 1, at % 3 ? {} : { once: `${at}` }));
    const claims = upTo(300).map(async (at) => {
      await sums[at - 1];
      return (await store.set(`claim/${at}`, at, { ifAbsent: true, ttlMs: 600_000 })).succeeded;
    });
    const ports = members.addresses.map((address) => Number(address.split(':')[1]));

    await sums[50];
    const { port } = await members.leader();
    await members.kill(port);
    await sums[150];
    const other = ports.find((one) => one !== port);
    await members.kill(other);
    const late = await t.throwsAsync(store.get('n', { timeoutMs: 3_000 }));
    await Promise.all([members.restart(port), members.restart(other)]);

    t.like(late, { code: 'RAFT_TIMEOUT', retryable: true });
    t.deepEqual(await Promise.all(sums), upTo(300));
    t.deepEqual(new Set(await Promise.all(claims)), new Set([true]));
  },
);

withEtcd(
  'with retry, a write succeeds even if an outage lasts longer than its ttlMs',
  async (t) => {
    const members = await etcd();
    const relay = await Relay.before(t, members.addresses);
    await using store = await openStore(relay.url, { retry: true });
    await using direct = await openStore(urlOf(members));
    await direct.set('clock', 1, { ttlMs: 4_000 });
    relay.handler = (one) => (one.method === 'Txn' ? one.fail(14, 'no upstream') : one.pass());

    const call = store.set('brief', 1, { ttlMs: 2_000 });
    await until(async () => !(await direct.has('clock')));
    relay.handler = (one) => one.pass();

    const { revision } = await call;
    t.like(await direct.entry('brief', { revision }), { value: 1, version: 1 });
  },
);

withEtcd('with retry, bursts of 10,000 writes and 10,000 reads all succeed', async (t) => {
  await using store = await openStore(urlOf(await etcd()), { retry: true, prefix: 'burst/' });
  const keys = upTo(10_000).map(String);

  await Promise.all(keys.map((key) => store.set(key, key)));

  t.deepEqual(await Promise.all(keys.map((key) => store.get(key))), keys);
  t.is((await store.entry('1')).version, 1);
});
