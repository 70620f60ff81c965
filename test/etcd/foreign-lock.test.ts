/**
 * Tests that balsa's locks are compatible with etcd's native locks, which `etcdctl lock` uses. The
 * tests take native locks through etcd's lock service.
 */
import { openEtcdStore } from '../../src/etcd/store.ts';
import { all } from '../api/suite/stage.ts';
import { ask, base64, etcdOfFile, quickEtcd, urlOf, waitersAre, withEtcd } from './members.ts';

const etcd = etcdOfFile(quickEtcd);
const patient = { requestTimeoutMs: 60_000 };

withEtcd('a balsa lock and a native etcd lock with the same name exclude each other', async (t) => {
  const members = await etcd();
  await using store = await openEtcdStore(urlOf(members), { ...patient, prefix: 'app/' });
  const happened: string[] = [];

  const first = await store.lock('door');
  const foreign = ask(members, 'lock/lock', { name: base64('app/door') }).then((response) => {
    happened.push('they have it');
    return response;
  });
  await waitersAre(store, 'door', 1);
  happened.push('we release it');
  await first.release();
  const { key } = await foreign;
  const second = store.lock('door').then((lock) => {
    happened.push('we have it');
    return lock;
  });
  await waitersAre(store, 'door', 1);
  t.like(await store.delete({ prefix: '' }), { deleted: 0 });
  t.deepEqual(await all(store.keys()), []);
  happened.push('they release it');
  await ask(members, 'lock/unlock', { key });
  await (await second).release();

  t.deepEqual(happened, ['we release it', 'they have it', 'they release it', 'we have it']);
});

withEtcd(
  "breakLock() releases another client's native lock and leaves its lease intact",
  async (t) => {
    const members = await etcd();
    await using store = await openEtcdStore(urlOf(members), patient);
    await ask(members, 'lease/grant', { ID: 42, TTL: 600 });
    await store.set('theirs', 1, { leaseId: '2a' });
    await ask(members, 'lock/lock', { name: base64('gate'), lease: 42 });
    const next = store.lock('gate');
    await waitersAre(store, 'gate', 1);

    t.true(await store.breakLock('gate'));

    await (await next).release();
    t.is(await store.get('theirs'), 1);
  },
);
