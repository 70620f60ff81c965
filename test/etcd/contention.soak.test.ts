/**
 * Tests that no call on a real etcd starves while another client keeps writing to the same key.
 * Some calls, such as `increment()`, must read the key and then commit a conditional write, which
 * they retry after a conflict. `once` is the option for an idempotency key.
 */
import { openEtcdStore } from '../../src/etcd/store.ts';
import { etcdOfFile, quickEtcd, soakWithEtcd, urlOf } from './members.ts';

const etcd = etcdOfFile(quickEtcd);
let serial = 0;
const calls = {
  increment: (store) => store.increment('n'),
  'increment with once': (store) => store.increment('n', 1, { once: `${serial++}` }),
  transaction: (store) => store.transaction(async (tx) => tx.set('n', (await tx.get('n')) + 1)),
  expire: (store) => store.expire('n', 600_000),
  'increment in a transaction': (store) => store.transaction((tx) => tx.increment('n')),
};

for (const [name, call] of Object.entries(calls)) {
  soakWithEtcd(`${name} completes while another client increments continuously`, async (t) => {
    const options = { prefix: name, requestTimeoutMs: 30_000 };
    const url = urlOf(await etcd());
    await using busy = await openEtcdStore(url, options);
    await using other = await openEtcdStore(url, options);
    let count = await busy.increment('n');
    let isOver = false;
    const load = Array.from({ length: 8 }, async () => {
      for (; !isOver; count += 1) await busy.increment('n');
    });

    try {
      for (let at = 0; at < 20; at += 1) await call(other);
    } finally {
      isOver = true;
      await Promise.all(load);
    }

    t.is(await other.get('n'), count + (name === 'expire' ? 0 : 20));
  });
}

const large = 'x'.repeat(20_000);
const readers = {
  'delete with once': (store) => store.delete('k', { once: `${serial++}` }),
  'delete with once that fails': (store) =>
    store.delete('k', { once: `${serial++}`, ifRevision: 1 }),
  'cas of a large value that fails': (store) => store.cas('k', large, 1),
};

for (const [name, call] of Object.entries(readers)) {
  soakWithEtcd(`${name} completes even if its key is set again before each commit`, async (t) => {
    const url = urlOf(await etcd());
    await using busy = await openEtcdStore(url, { prefix: name });
    await using store = await openEtcdStore(url, { prefix: name });
    const { commit } = store;
    let commits = 0;
    store.commit = async (...args) => {
      commits += 1;
      if (commits < 10) await busy.set('k', commits);
      return await commit.apply(store, args);
    };
    await busy.set('k', 0);

    const { succeeded, deleted = 0 } = await call(store);

    t.deepEqual([succeeded, deleted], name.endsWith('fails') ? [false, 0] : [true, 1]);
    t.true(commits <= 2, `${commits} commits`);
  });
}
