/**
 * Tests the store against other etcd versions than the installed one, which a proxy imitates. The
 * store recognizes the keys of a lock's holder and waiters by their leases, but etcd 3.7 omits
 * leases from reads that ask only for keys.
 */
import { decode, encode } from '../../src/etcd/protobuf/wire.ts';
import { openEtcdStore } from '../../src/etcd/store.ts';
import { all, codeOf } from '../api/suite/stage.ts';
import { etcdOfFile, quickEtcd, soakWithEtcd, urlOf, waitersAre, withEtcd } from './members.ts';
import { respondAsNewest, withVersion } from './newest-version.ts';
import { Relay } from './relay.ts';

const etcd = etcdOfFile(quickEtcd);

async function behind(t, handler) {
  const relay = Object.assign(await Relay.before(t, (await etcd()).addresses), { handler });
  const open = async (options = {}, url = relay.url) => {
    const all = { requestTimeoutMs: 60_000, prefix: `${t.title}/`, ...options };
    const store = await openEtcdStore(url, all);
    t.teardown(() => store.close());
    return store;
  };
  return { relay, open };
}

for (const separateLocks of [false, true]) {
  const register = separateLocks ? soakWithEtcd : withEtcd;
  register(
    `on etcd 3.7, a lock has one holder at a time (separateLocks: ${separateLocks})`,
    async (t) => {
      const { open } = await behind(t, respondAsNewest);
      const [one, other] = [await open({ separateLocks }), await open({ separateLocks })];
      const first = await one.lock('report');
      const happened: string[] = [];

      // 20 waiters are more than one waiter reads in a single request.
      const waiters = Array.from({ length: 20 }, (_, at) =>
        (at % 2 ? one : other).withLock('report', async (locked) => {
          happened.push('waiter');
          await locked.set('runs', ((await locked.get<number>('runs')) ?? 0) + 1);
        }),
      );
      await Promise.race([waitersAre(one, 'report', 20), ...waiters]);
      const late = await open({ separateLocks });
      t.is(await codeOf(() => late.lock('report', { timeoutMs: 100 })), 'RAFT_TIMEOUT');
      happened.push('first');
      await first.release();
      await Promise.all(waiters);

      t.is(happened[0], 'first');
      t.is(await one.get('runs'), 20);
    },
  );
}

withEtcd(
  'on etcd 3.7, lock keys are distinguished from data keys while reading few values',
  async (t) => {
    const { relay, open } = await behind(t, respondAsNewest);
    const store = await open({ codec: 'bytes' });
    const data = Array.from({ length: 30 }, (_, at) => `job/${at + 10}`);
    await store.setMany(data.map((key, at) => [key, new Uint8Array(at < 3 ? 0 : 10_000)]));
    await store.set('job/ff', new Uint8Array(0), { ttlMs: 600_000 });
    const lock = await store.lock('job');
    const bytesBefore = relay.responseBytes;

    t.deepEqual(await all(store.keys()), [...data, 'job/ff']);
    t.true(relay.responseBytes - bytesBefore < 50_000);
    t.deepEqual(await all(store.keys({}, { reverse: true })), [...data, 'job/ff'].reverse());
    t.is(await store.count(), 31);
    t.is(Math.round((await store.ttl('job/ff')) / 60_000), 10);
    t.deepEqual(await store.locks(), [{ name: 'job', token: lock.token, waiters: 0 }]);
    t.like(await store.delete({ prefix: 'job' }), { deleted: 31 });
    t.like(await store.set('fenced', new Uint8Array(1), { lock }), { succeeded: true });
    t.true(await store.breakLock('job'));
  },
);

const blindness = {
  'keys of a range': [(range, { rangeEnd }) => (rangeEnd.length ? [] : range.kvs), 'WRONG_SERVER'],
  'leases at all': [(range) => range.kvs.map(({ lease: _, ...kv }) => kv), 'LEASE_ENDED'],
} as const;

for (const [what, [kvsOf, code]] of Object.entries(blindness)) {
  withEtcd(
    `lock() fails instead of granting a held lock if the server's responses have no ${what}`,
    async (t) => {
      const change = (response, request) => {
        const range = decode('RangeResponse', response);
        return encode('RangeResponse', {
          ...range,
          kvs: kvsOf(range, decode('RangeRequest', request)),
        });
      };
      const { open } = await behind(t, (one) =>
        one.method === 'Range' ? one.rewrite(change) : one.pass(),
      );
      const [holder, blind] = [await open({}, urlOf(await etcd())), await open()];
      await holder.lock('report');

      t.is(await codeOf(() => blind.lock('report')), `RAFT_${code}`);
    },
  );
}

withEtcd('an untested etcd version causes a single BALSA_ETCD_UNTESTED warning', async (t) => {
  const warnings: string[] = [];
  const { emitWarning } = process;
  t.teardown(() => Object.assign(process, { emitWarning }));
  process.emitWarning = (message, { code }) => void warnings.push(`${code} ${message}`);

  for (const version of ['3.7.9', '3.10.0-rc.1', '3.10.0-rc.1', '4.0.0']) {
    const change = withVersion(version);
    const { open } = await behind(t, (one) =>
      one.method === 'Status' ? one.rewrite(change) : one.pass(),
    );
    await (await open()).set('a', 1);
  }

  t.is(warnings.length, 1);
  t.regex(warnings.join(), /^BALSA_ETCD_UNTESTED etcd 3\.10\.0 is newer than 3\.7, /);
});
