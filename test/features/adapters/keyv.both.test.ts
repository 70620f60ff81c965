/** Tests `KeyvStore`, the adapter for Keyv, in cases that Keyv's own test suite does not cover. */

import { KeyvStore } from '../../../src/features/adapters/keyv.ts';
import { jsonToValue, whenOpen } from '../../../src/features/adapters/namespace.ts';
import { openStore } from '../../../src/index.ts';
import { test, times } from '../../support/soak.ts';
import { countAll } from '../../support/whole-store.ts';
import { allDeleted, keyvOf, keyvOn, onEachKeyv } from './keyv-versions.ts';
import {
  checkExpiry,
  freezeWallClock,
  hourMs,
  listOf,
  nestedNamespaces,
  oddKeys,
  onEachStore,
  soakOnEachStore,
} from './stores.ts';

onEachKeyv(
  'clear() and iterator() cover only one namespace, also for a Keyv without a namespace',
  async (t, { store, open }) => {
    const all = [undefined, ...nestedNamespaces].map((namespace) => open({ namespace }));
    await Promise.all(all.map((keyv, at) => keyv.set('b:key', at)));

    for (const [at, keyv] of all.entries()) {
      t.is(await keyv.get('b:key'), at);
      t.is((await listOf(keyv.iterator())).length, 1);
      await keyv.clear();
      t.is(await countAll(store), all.length - at - 1);
    }
  },
);

onEachKeyv(
  'any string can be a key, and iterator() returns it unchanged',
  async (t, { store, major, open }) => {
    const keyv = open({ useKeyPrefix: false });
    // Keyv 6 does not pass an empty key to the adapter.
    const keys = major === 6 ? oddKeys.filter(Boolean) : [...oddKeys];
    const entries = keys.map((key): [string, unknown] => [key, [key, Buffer.from([255])]]);

    for (const [key, value] of entries) await keyv.set(key, value);

    const byKey = ([a], [b]): number => (a < b ? -1 : 1);
    t.deepEqual((await listOf(keyv.iterator())).sort(byKey), entries.toSorted(byKey));
    t.deepEqual(await keyv.get([...keys, 'no']), [...new Map(entries).values(), undefined]);
    t.deepEqual([await keyv.delete(keys), await countAll(store)], [allDeleted(major, keys), 0]);
    t.deepEqual(await keyv.get([]), []);
  },
);

onEachKeyv(
  'ttl is in milliseconds, and can be 0, negative, fractional or very large',
  async (t, { store, major, open }) => {
    const pass = freezeWallClock(t);
    const keyv = open();
    // A TTL of 0 means no expiry to Keyv 5, whereas Keyv 6 deletes the key.
    const keepsZero = major === 5;
    const ttls = [-1, hourMs + 0.5, 2 ** 32, 1e300, Number.POSITIVE_INFINITY, 0];
    const has = () => keyv.has(ttls.map(String));
    await keyv.set('-1', 'old');

    for (const ttl of ttls) await keyv.set(String(ttl), 'v', ttl);

    t.is(await countAll(store), keepsZero ? 5 : 4);
    pass(hourMs);
    t.deepEqual(await has(), [false, true, true, true, true, keepsZero]);
    // Keyv 6 rounds the expiry time up, and keeps an entry until that millisecond has passed.
    pass(major === 6 ? 2 : 1);
    t.deepEqual(await has(), [false, false, true, true, true, keepsZero]);
    // Keyv 6 drops an invalid TTL instead of passing it to the adapter.
    const writer = major === 6 ? keyv.store : keyv;
    for (const ttl of [Number.NaN, '1h']) {
      await t.throwsAsync(writer.set('k', 'v', ttl), { code: 'RAFT_INVALID_OPTION' });
    }
  },
);

onEachKeyv(
  'the store deletes expired entries that are never read',
  async (t, { store, kind, open }) => {
    const keyv = open();

    await checkExpiry(t, { store, kind }, async (ttl) => {
      await keyv.set('one', 'v', ttl - 0.5);
      await keyv.setMany([{ key: 'many', value: 'v', ttl }]);
    });
  },
);

onEachKeyv(
  'setMany and deleteMany accept more keys than the store does in one call @slow',
  async (t, { store, kind, major, open }) => {
    const keyv = open();
    // On etcd each write is a separate request, which is slow on a busy machine.
    const length = kind === 'cluster' ? times(1_100, 70_000) : 200;
    const keys = Array.from({ length }, (_, at) => String(at));
    const writes = [
      { key: '0', value: 'first', ttl: hourMs },
      ...keys.map((key) => ({ key, value: key })),
    ];

    const results = await keyv.setMany(writes);

    t.true(results.length === length + 1 && results.every((result) => result === true));
    t.is((await keyv.get(keys)).join(), keys.join());
    t.deepEqual([await keyv.delete(keys), await countAll(store)], [allDeleted(major, keys), 0]);
  },
);

onEachKeyv(
  'store errors are emitted by Keyv, and disconnect() leaves the store open',
  async (t, { store, open }) => {
    const keyv = open({ throwOnErrors: false });
    const codes: string[] = [];
    keyv.on('error', ({ code }) => codes.push(code));

    t.false(await keyv.set('k', 'x'.repeat(2 ** 21)));
    await keyv.disconnect();

    t.deepEqual(codes, ['RAFT_VALUE_TOO_LARGE']);
    t.is(await countAll(store), 0);
    t.throws(() => open({ namespace: 'n'.repeat(129) }), { code: 'RAFT_INVALID_OPTION' });
  },
);

onEachStore(
  'a string is rejected as a key list, and one invalid entry fails the whole list',
  async (t, store) => {
    const refused = { code: 'RAFT_INVALID_OPTION' };
    const adapter = new KeyvStore(store, { namespace: 'default' });
    await adapter.set('a', '1');

    await t.throwsAsync(adapter.deleteMany('abc'), refused);
    await t.throwsAsync(adapter.setMany([{ key: 'a', value: '2' }, { key: 'b' }]), refused);
    t.throws(() => new KeyvStore(store, { namespace: 'pages' }), refused);

    t.is(await adapter.get('a'), '1');
  },
);

onEachStore('the error for the option maxBytes suggests bytesMax', async (t, store) => {
  for (const options of [{ maxBytes: 2 ** 20 }, { timeoutMs: 1_000, maxBytes: 2 ** 20 }]) {
    t.throws(() => new KeyvStore(store, options), {
      code: 'RAFT_INVALID_OPTION',
      message: "Unknown option 'maxBytes'. Did you mean 'bytesMax'?",
    });
  }
});

soakOnEachStore(
  'two Keyv 5 instances that share one adapter keep their entries separate, but clear() is rejected',
  async (t, store) => {
    const refused = { code: 'RAFT_INVALID_OPTION' };
    const [Keyv, separate] = [await keyvOf(t, 5), await keyvOn(t, store, 5)];
    const adapter = new KeyvStore(store, { namespace: 'default' }).on('error', () => undefined);
    const open = (options: object) => new Keyv(adapter, { throwOnErrors: true, ...options });
    const pages = open({ namespace: 'drafts' });
    pages.namespace = 'pages';
    await pages.clear();
    await pages.set('home', 'page');
    // balsa 0.2.0 stored the first instance's entries under this key.
    await store.set('keyv/tokens/pages:old', await store.get('keyv/pages/pages:home'));
    await separate({ namespace: 'tokens' }).set('home', 'token');

    const tokens = open({ namespace: 'tokens' });

    await t.throwsAsync(pages.clear(), refused);
    t.deepEqual(
      [await pages.get(['home', 'old']), await tokens.get('home')],
      [['page', 'page'], 'token'],
    );
    await pages.set('old', 'new');
    t.deepEqual(
      [await separate({ namespace: 'pages' }).get('old'), await countAll(store)],
      ['new', 3],
    );
    t.deepEqual(await listOf(tokens.iterator()), [['home', 'token']]);
    await t.throwsAsync(open({ useKeyPrefix: false }).set('home', 'whose?'), refused);
  },
);

onEachStore(
  'has(), hasMany() and the expires field work when the adapter is used without Keyv',
  async (t, store) => {
    freezeWallClock(t);
    const adapter = new KeyvStore(store, { namespace: 'default' });
    const ends = { past: -1, now: 0, later: hourMs };
    await adapter.set('now', 'old', hourMs);

    t.true(adapter.capabilities.expires && adapter.capabilities.compatible);
    await adapter.setMany(
      Object.entries(ends).map(([key, ms]) => ({ key, value: 'v', expires: Date.now() + ms })),
    );

    t.deepEqual(await adapter.hasMany(Object.keys(ends)), [false, false, true]);
    t.deepEqual([await adapter.has('later'), await adapter.has('past')], [true, false]);
    t.true((await store.ttl('keyv//later')) < 2 * hourMs);
    t.true(await adapter.deleteMany(['later']));
  },
);

onEachStore(
  'without serialization, toJSON() is applied, and an instance without one is rejected',
  async (t, store) => {
    class User {
      passwordHash = 'SECRET';
      toJSON() {
        return { id: 7 };
      }
    }
    class Money {
      #cents = 499;
      get cents() {
        return this.#cents;
      }
    }
    for (const options of [undefined, { bytesMax: 2 ** 20 }]) {
      const adapter = new KeyvStore(store, { namespace: 'default', ...options });

      await adapter.set('k', { value: new User() });
      await t.throwsAsync(adapter.set('k', { value: new Money() }), {
        code: 'RAFT_VALUE_NOT_CLONEABLE',
      });

      t.deepEqual(await adapter.get('k'), { value: { id: 7 } });
      await adapter.set('k', { value: new URL('x:y') });
      t.is(String((await adapter.get('k')).value), 'x:y');
    }
  },
);

onEachStore(
  'a running Keyv 6 finds and replaces an entry that appears in an earlier layout',
  async (t, store) => {
    const keyv = (await keyvOn(t, store, 6))({ namespace: 'a' });
    const { codec } = await whenOpen(store);

    for (const key of ['keyv/a/a:k', 'keyv/a/k', 'keyv//a::k']) {
      await keyv.set('k', 'first');
      t.is(await keyv.get('k'), 'first');
      await store.set(key, jsonToValue('{"value":"from Keyv 5"}', codec));

      t.is(await keyv.get('k'), 'from Keyv 5');
      await keyv.set('k', 'last');
      t.deepEqual([await keyv.get('k'), await store.has(key)], ['last', false]);
    }
  },
);

onEachStore('a write of Keyv 6 replaces one of Keyv 5 that is still pending', async (t, store) => {
  const keyv = (await keyvOn(t, store, 6))({ namespace: 'a' });
  // Without Keyv, the adapter behaves as for Keyv 5.
  const earlier = Object.assign(new KeyvStore(store), { namespace: 'a' });
  await Promise.all([keyv.get('k'), earlier.get('a:k')]);

  await Promise.all([earlier.set('a:k', '{"value":"first"}'), keyv.set('k', 'last')]);

  t.is(await keyv.get('k'), 'last');
});

test("an adapter's undefined namespace is the same as none", async (t) => {
  await using store = await openStore({ size: 1, threads: 0 });
  const open = await keyvOn(t, store, 6);

  t.true(await open({ namespace: 'a' }, { namespace: undefined }).set('k', 1));
  t.throws(() => open({}, { namespace: undefined }), { message: /needs a 'namespace'/ });
});

test('a call does not overtake one that waited for the store to open', async (t) => {
  await using store = await openStore({ size: 1, threads: 0 });
  const adapter = new KeyvStore(Promise.resolve(store), { namespace: 'default' });
  const writes: Promise<unknown>[] = [];

  // The store opens within these microtasks.
  for (let at = 1; at <= 20; at += 1) {
    writes.push(adapter.set(`${at}`, 'v'));
    await undefined;
  }
  await Promise.all(writes);

  const entries = await Promise.all(writes.map((_, at) => store.entry(`keyv//${at + 1}`)));
  const revisions = entries.map(({ revision }) => revision);
  t.deepEqual(
    revisions,
    revisions.toSorted((a, b) => a - b),
  );
});
