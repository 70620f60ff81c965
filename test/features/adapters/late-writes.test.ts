/**
 * Tests that a write by an adapter or a cache that fails, but reaches the store late, never undoes
 * a later removal of its key. Before such a removal, balsa settles the failed write: it makes sure
 * that the write either has been applied or never will be.
 */
import test, { type ExecutionContext } from 'ava';
import { RaftError } from '../../../src/base/errors.ts';
import { SessionStore } from '../../../src/features/adapters/express-session.ts';
import { KeyvStore } from '../../../src/features/adapters/keyv.ts';
import { BalsaLevel } from '../../../src/features/adapters/level/index.ts';
import { balsaDriver } from '../../../src/features/adapters/unstorage/index.ts';
import { openCache } from '../../../src/features/cache/index.ts';
import { openStore } from '../../../src/index.ts';
import { simulate } from '../../../src/lab/test/index.ts';
import { etcdOfFile, quickEtcd, urlOf, withEtcd } from '../../etcd/members.ts';
import { Relay } from '../../etcd/relay.ts';
import { until } from '../../support/until.ts';

const etcd = etcdOfFile(quickEtcd);
const writes = /^(?:Put|Txn)$/;

interface Subject {
  write(key: string): Promise<unknown>;
  remove(key: string): Promise<unknown>;
  has(key: string): Promise<boolean>;
}

function cacheWith(store, remove: (cache, key: string) => Promise<unknown>): Subject {
  const cache = openCache(store, 'pages', { bytesMax: 2 ** 20 });
  return {
    write: (key) => cache.set(key, 1, { tags: [key] }),
    remove: (key) => remove(cache, key),
    has: async (key) => (await cache.get(key)) !== undefined,
  };
}

const subjects: Record<string, (store) => Subject> = {
  'a session save'(store) {
    const sessions = new SessionStore(store);
    return {
      write: (key) => sessions.set(key, { cookie: {} }),
      remove: (key) => sessions.destroy(key),
      has: async (key) => (await sessions.get(key)) !== null,
    };
  },
  'a Keyv set'(store) {
    const keyv = new KeyvStore(store, { namespace: 'default' });
    return {
      write: (key) => keyv.set(key, '1'),
      remove: () => keyv.clear(),
      has: (key) => keyv.has(key),
    };
  },
  'an unstorage setItem'(store) {
    const { setItem, removeItem, hasItem } = balsaDriver({ namespace: 'default', store });
    return { write: (key) => setItem(key, '1'), remove: removeItem, has: hasItem };
  },
  'a Level put'(store) {
    const db = new BalsaLevel(store, { namespace: 'default' });
    return {
      write: (key) => db.put(key, '1'),
      remove: (key) => db.del(key),
      has: (key) => db.has(key),
    };
  },
  'a cache set before a delete': (store) => cacheWith(store, (cache, key) => cache.delete(key)),
  'a cache set before an invalidation': (store) =>
    cacheWith(store, (cache, key) => cache.invalidate(key)),
};

let stores = 0;

/** A store with default options behind a proxy, and the same store without the proxy. */
async function stage(t: ExecutionContext) {
  const members = await etcd();
  const relay = await Relay.before(t, members.addresses);
  stores += 1;
  // The adapters must protect their writes even if the store does not.
  const options = { requestTimeoutMs: 60_000, prefix: `${stores}/`, exactlyOnce: false };
  const [store, direct] = await Promise.all(
    [relay.url, urlOf(members)].map((url) => openStore(url, options)),
  );
  t.teardown(async () => void (await Promise.all([store.close(), direct.close()])));
  /** Fails the next write that contains `late`. The returned function delivers it anyway. */
  const delayWrite = async (): Promise<() => Promise<void>> => {
    for (;;) {
      const deliver = await relay.next(writes, async (one) => {
        let isLate = false;
        one.listen((message) => (isLate = message.includes('late')));
        const [held, pass] = await Promise.all([one.hold(), one.delay()]);
        if (isLate) one.fail(3, 'refused by a filter');
        else pass();
        return isLate && held;
      });
      if (deliver) return deliver;
    }
  };
  return { relay, store, direct, delayWrite };
}

/** Wraps a store so that one write fails but stays in flight until it is delivered or settled. */
function withDelayedWrite(store) {
  const network = { isSlow: false, deliver: async () => {} };
  const settle = async () => {
    network.deliver = async () => {};
    return { done: false, revision: undefined };
  };
  const delayed =
    (send) =>
    async (...args) => {
      if (!network.isSlow) return await send(...args);
      Object.assign(network, { isSlow: false, deliver: () => send(...args) });
      throw new RaftError('RAFT_TIMEOUT', 'late', { details: { outcome: 'unknown' }, settle });
    };
  const wrapper = new Proxy(store, {
    get(_, name: string) {
      const method = store[name]?.bind?.(store);
      if (name !== 'atomic') return /^(?:set|transaction)$/.test(name) ? delayed(method) : method;
      return () => {
        const write = method();
        const [set, commit] = [write.set.bind(write), write.commit.bind(write)];
        // A cache also commits in the background, so delay only the commit with the value.
        write.set = (key, ...rest) => {
          if (key.endsWith('/late')) write.commit = delayed(commit);
          return set(key, ...rest);
        };
        return write;
      };
    },
  });
  return { network, wrapper };
}

for (const [name, open] of Object.entries(subjects)) {
  withEtcd(`${name} that reaches etcd late is not applied`, async (t) => {
    const { store, delayWrite } = await stage(t);
    const subject = open(store);
    await subject.write('first');
    const delaying = delayWrite();

    await t.throwsAsync(subject.write('late'));
    await subject.remove('late');
    await (await delaying)();

    t.false(await subject.has('late'));
  });

  test(`${name} that reaches an embedded store late is not applied`, async (t) => {
    await using store = await openStore({ threads: 0, size: 1 });
    const { network, wrapper } = withDelayedWrite(store);
    const subject = open(wrapper);
    await subject.write('first');
    network.isSlow = true;

    await t.throwsAsync(subject.write('late'));
    await subject.remove('late');
    await network.deliver();

    t.false(await subject.has('late'));
  });
}

withEtcd(
  "a delete that is queued behind a failing set waits until the set's outcome is settled",
  async (t) => {
    const { relay, store, delayWrite } = await stage(t);
    const keyv = new KeyvStore(store, { namespace: 'default' });
    await keyv.set('first', '1');
    const delaying = delayWrite();
    // Hold back the read with which the failed write is settled.
    const settling = relay.next(/^Range$/, (one) => one.delay());
    const failing = t.throwsAsync(keyv.set('late', '1'));
    const deleting = keyv.delete('late');

    const resume = await settling;
    await keyv.get('first');
    await (await delaying)();
    resume();

    await Promise.all([failing, deleting]);
    t.false(await keyv.has('late'));
  },
);

withEtcd(
  "a failed session save is canceled immediately, so it can't undo a logout in another process",
  async (t) => {
    const { store, direct, delayWrite } = await stage(t);
    const [here, there] = [store, direct].map((one) => subjects['a session save'](one));
    await here.write('first');
    const { revision } = await direct.atomic().commit();
    const delaying = delayWrite();

    await t.throwsAsync(here.write('late'));
    await until(async () => (await direct.atomic().commit()).revision > revision);
    await there.remove('late');
    await (await delaying)();

    t.false(await there.has('late'));
  },
);

withEtcd(
  'on etcd, a failed Level batch of 128 keys that arrives after clear() is not applied',
  async (t) => {
    const { store, delayWrite } = await stage(t);
    const db = new BalsaLevel(store, { namespace: 'default' });
    const keys = Array.from({ length: 128 }, (_, at) => `late${at}`);
    const batch = keys.map((key) => ({ type: 'put', key, value: key }));
    await db.batch(batch);
    const { deleted } = await store.deleteMany(keys.map((key) => `level/default/${key}`));
    const delaying = delayWrite();

    await t.throwsAsync(db.batch(batch));
    await db.clear();
    await (await delaying)();

    t.deepEqual([deleted, await db.keys().all()], [128, []]);
  },
);

withEtcd(
  'on etcd without exactlyOnce, a store.set() takes a single Put request, even if an adapter uses the same store',
  async (t) => {
    const { relay, store } = await stage(t);
    await new KeyvStore(store, { namespace: 'default' }).set('a', '1');
    relay.methods.length = 0;

    await store.set('a', 1);

    t.deepEqual(relay.methods, ['Put']);
  },
);

test('under simulated connection losses, a failed adapter write is never applied after its key is deleted @slow', async (t) => {
  let failures = 0;
  await simulate({ seeds: 20, faults: ['connection-loss'], shrink: false }, (sim) =>
    sim.run('app', async () => {
      const keyv = new KeyvStore(await openStore('etcd://etcd', { exactlyOnce: false }), {
        namespace: 'default',
      });
      for (let at = 0; at < 20; at += 1) {
        await keyv.set(`${at}`, '1').catch(() => (failures += 1));
        for (let tries = 0; tries < 20; tries += 1) {
          if ((await keyv.delete(`${at}`).catch(() => undefined)) !== undefined) break;
        }
      }
      await new Promise((resolve) => setTimeout(resolve, 60_000));
      for await (const [key] of keyv.iterator()) throw new Error(`${key} is back`);
    }),
  );
  t.true(failures > 0);
});
