/**
 * Tests the adapters with Keyv 5 and 6, and their checks of a framework's version. Keyv 6 normally
 * wraps older adapters in a compatibility layer, its bridge adapter.
 */

import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { KeyvBridgeAdapter as Bridge, Keyv } from 'keyv';
import { frameworkMajors } from '../../../src/features/adapters/framework-version.ts';
import { KeyvStore } from '../../../src/features/adapters/keyv.ts';
import type { Store } from '../../../src/index.ts';
import { addPackages, link, root, run, unpacked } from '../../package/project.ts';
import { allKeys, countAll } from '../../support/whole-store.ts';
import { keyvOf } from './keyv-versions.ts';
import { checkExpiry, hourMs, listOf, nestedNamespaces, oddKeys, onEachStore } from './stores.ts';

const refused = { code: 'RAFT_INVALID_OPTION' };

async function cachesOn(t: ExecutionContext, store: Store, major: number) {
  const Version = await keyvOf(t, major);
  return (options: object = {}): Keyv =>
    new Version({
      store: new KeyvStore(store, { namespace: 'default' }),
      ...options,
    });
}

onEachStore('with Keyv 5, namespaces are kept separate', async (t, store) => {
  const cache = await cachesOn(t, store, 5);
  const [pages, tokens] = [cache(), cache({ namespace: 'tokens' })];

  await Promise.all([pages.set('k', 'page', hourMs), tokens.set('k', 'token')]);

  t.is(await pages.get('k'), 'page');
  t.deepEqual(await listOf(pages.iterator()), [['k', 'page']]);
  await pages.clear();
  t.deepEqual([await pages.get('k'), await tokens.get('k')], [undefined, 'token']);
  t.deepEqual([await tokens.delete('k'), await countAll(store)], [true, 0]);
});

onEachStore('with Keyv 6, clear() and iterator() cover only one namespace', async (t, store) => {
  const cache = await cachesOn(t, store, 6);
  const names = [undefined, 'keyv', 'a::b', ...nestedNamespaces];
  const all = names.map((namespace) => cache({ namespace }));
  await Promise.all(all.map((keyv, at) => keyv.set('b::key', at)));

  for (const [at, keyv] of all.entries()) {
    t.deepEqual(await listOf(keyv.iterator()), [['b::key', at]]);
    await keyv.clear();
    t.is(await countAll(store), all.length - at - 1);
  }
});

onEachStore(
  "Keyv 6's bridge adapter uses the same store keys as in balsa 0.3.0",
  async (t, store) => {
    const a = new Keyv({
      store: new Bridge(new KeyvStore(store, { namespace: 'default' }), { namespace: 'a' }),
    });
    const b = new Keyv({
      store: new Bridge(new KeyvStore(store, { namespace: 'default' })),
      namespace: 'b',
    });
    const adapter = new KeyvStore(store, { namespace: 'default' });
    const c = new Keyv({ store: new Bridge(adapter, { namespaceSeparator: '-' }), namespace: 'c' });

    await Promise.all([a.set('k', 1), b.set('k', 2), c.set('k', 3)]);

    const keys = await listOf(allKeys(store));
    t.deepEqual(keys, ['keyv//a::k', 'keyv//b::k', 'keyv//c-k']);
    t.deepEqual([await c.has('k'), adapter instanceof KeyvStore], [true, true]);
    await a.clear();
    t.deepEqual([await a.get('k'), await listOf(b.iterator())], [undefined, [['k', 2]]]);
  },
);

onEachStore(
  'with Keyv 6, get(), hasMany() and deleteMany() return one result per key',
  async (t, store) => {
    const keyv = (await cachesOn(t, store, 6))({ namespace: 'user', checkExpired: false });
    const keys = ['1', 'user:1', ...oddKeys.filter(Boolean)];
    const existed = [...keys.map(() => true), false];

    await keyv.setMany(keys.map((key) => ({ key, value: key })));

    t.deepEqual(await keyv.get(keys), keys);
    t.deepEqual([await keyv.has('1'), await keyv.has('absent')], [true, false]);
    t.deepEqual(await keyv.hasMany([...keys, 'absent']), existed);
    t.deepEqual(await keyv.deleteMany([...keys, 'absent']), existed);
    t.is(await countAll(store), 0);
  },
);

onEachStore('the store deletes expired Keyv 6 entries', async (t, store, kind) => {
  const keyv = (await cachesOn(t, store, 6))();

  await checkExpiry(t, { store, kind }, async (ttl) => {
    await keyv.set('one', 'v', ttl);
    await keyv.setMany([{ key: 'many', value: 'v', ttl }]);
  });
});

onEachStore(
  'Keyv 6 reads, replaces and clears entries that Keyv 5 or an earlier balsa release stored',
  async (t, store) => {
    const [before, after] = [await cachesOn(t, store, 5), await cachesOn(t, store, 6)];
    const withoutPrefix = before({ namespace: undefined });
    const [long, value] = ['x'.repeat(600), [':text', Buffer.from([255])]];
    const writers = [
      [undefined, before()],
      [undefined, withoutPrefix],
      ['a', before({ namespace: 'a' })],
      ['a', before({ namespace: 'a', useKeyPrefix: false })],
      // Keyv 6 on balsa 0.2.0.
      ['a', { set: (key: string) => withoutPrefix.set(`a::${key}`, value) }],
    ] as const;
    await before({ namespace: 'other' }).set(long, 'stays');

    for (const [namespace, writer] of writers) {
      const keyv = after({ namespace });
      for (const key of ['changed', 'deleted', 'kept', long]) await writer.set(key, value);

      t.deepEqual(await keyv.get(['kept', long]), [value, value]);
      await keyv.set('changed', 'new');
      t.true(await keyv.delete('deleted'));
      const entries = Object.entries({ changed: 'new', kept: value, [long]: value });
      t.deepEqual((await listOf(keyv.iterator())).sort(), entries);
      t.is(await countAll(store), 4);
      await keyv.clear();
      t.is(await countAll(store), 1);
    }
    await before({ namespace: 'user' }).set('user:1', 'Ann');
    t.is(await after({ namespace: 'user' }).get('user:1'), 'Ann');
  },
);

onEachStore(
  'Keyv 6 uses the adapter without a bridge, and set() accepts either a TTL or an expiry timestamp',
  async (t, store) => {
    const adapter = new KeyvStore(store, { namespace: 'default' });
    t.true(adapter.capabilities.expires);
    const keyv = new Keyv(adapter);
    await keyv.set('past', 'v');

    const results = [
      await keyv.set('keyv', 'v', hourMs),
      await adapter.set('time', 'v', Date.now() + hourMs),
      await adapter.set('ttl', 'v', hourMs),
      await adapter.set('past', 'v', Date.now() - 1),
    ];

    t.is(keyv.store, adapter);
    t.true(keyv.store.capabilities.expires);
    t.deepEqual([results, await countAll(store)], [[true, true, true, true], 3]);
    for (const key of ['keyv', 'time', 'ttl']) {
      t.is(Math.round((await store.ttl(`keyv6//${key}`)) / hourMs), 1, key);
    }
  },
);

onEachStore(
  'Keyv 5 and 6 work with bytesMax, and Keyv 6 deletes the cache that Keyv 5 left',
  async (t, store) => {
    const keys = oddKeys.filter(Boolean);
    const bounded = async (major: number) =>
      new (await keyvOf(t, major))({
        store: new KeyvStore(store, { namespace: 'default', bytesMax: 2 ** 20 }),
      });

    for (const keyv of [await bounded(5), await bounded(6)]) {
      await Promise.all([...keys, 'deleted'].map((key) => keyv.set(key, key, hourMs)));

      t.deepEqual(await keyv.get(keys), keys);
      t.deepEqual([await keyv.delete('deleted'), await keyv.has('deleted')], [true, false]);
      t.deepEqual((await listOf(keyv.iterator())).map(([key]) => key).sort(), keys.toSorted());
    }
    t.is(await store.count({ prefix: 'balsa-cache/v1/balsa:keyv:keyv/e/' }), 0);
    const keyv = await bounded(6);
    t.deepEqual(
      [await keyv.set('k', 'v'), await keyv.set('k', 'x'.repeat(2 ** 18))],
      [true, false],
    );
    await keyv.clear();
    t.deepEqual(await listOf(keyv.iterator()), []);
  },
);

onEachStore('a second Keyv 6 instance on the same adapter is rejected', async (t, store) => {
  const options = [{}, { namespace: 'pages' }, { namespace: 'tokens' }];

  for (const first of options) {
    const adapter = new KeyvStore(store, { namespace: 'default' });
    new Keyv(adapter, first);

    for (const second of options) t.throws(() => new Keyv(adapter, second), refused);
    t.is(adapter.namespace, first.namespace);
  }
});

test.serial(
  'an unsupported framework version is rejected with an error that names it',
  async (t) => {
    const cwd = await unpacked(t, {
      'node_modules/abstract-level/package.json': '{ "version": "2.0.2" }',
      'node_modules/abstract-level/index.js': `module.exports = require(${JSON.stringify(join(root, 'node_modules/abstract-level'))});`,
      'node_modules/express-rate-limit/package.json': '{ "version": "5.5.1" }',
      'node_modules/keyv/package.json': '{ "version": "7.0.0" }',
      'node_modules/express-session/package.json': '{ "version": "2.0.0" }',
      'node_modules/express-session/index.js': 'exports.Store = class {};',
      'app.js': `import { createRequire } from 'node:module';
      for (const load of [createRequire(import.meta.url), (name) => import(name)]) {
        for (const entry of ['level', 'express-rate-limit', 'express-session', 'keyv']) {
          const [Adapter] = Object.values(await load('balsa/' + entry));
          try { new Adapter(new Promise(() => {})); }
          catch ({ code, message }) { console.log(code, message.split('. Run')[0]); }
        }
      }`,
    });

    const { stdout } = await run(cwd, process.execPath, 'app.js');

    const lines = [
      'abstract-level 3, but found version 2.0.2',
      'express-rate-limit 6 to 8, but found version 5.5.1',
      'express-session 1, but found version 2.0.0',
      'keyv 1 to 6, but found version 7.0.0',
    ].map((text) => `RAFT_INVALID_OPTION balsa's adapter requires ${text}\n`);
    t.is(stdout, lines.join('').repeat(2));
  },
);

test.serial('KeyvStore type-checks against Keyv 5', async (t) => {
  t.timeout(300_000);
  const cwd = await unpacked(t, {
    'types.mts': `import { openStore } from 'balsa';
      import { KeyvStore } from 'balsa/keyv';
      import { Keyv, type KeyvStoreAdapter } from 'keyv';
      export const adapter: KeyvStoreAdapter = new KeyvStore(openStore(), { namespace: 'default' });
      new Keyv(new KeyvStore(openStore()), { namespace: 'n' });
      new Keyv({ store: new KeyvStore(openStore(), { namespace: 'default' }) });`,
  });
  await addPackages(cwd, 'frameworks');
  symlinkSync('keyv-5', join(cwd, 'node_modules/keyv'));
  link(cwd, '@types');
  const words = '--noEmit --strict --target es2022 --types node --module node16 types.mts';
  const compiler = join(root, 'node_modules/typescript/bin/tsc');

  await t.notThrowsAsync(run(cwd, process.execPath, compiler, ...words.split(' ')));
});

test.serial('each peer dependency range ends at the newest supported major version', (t) => {
  const { peerDependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));

  for (const [name, { max }] of Object.entries(frameworkMajors)) {
    t.is(peerDependencies[name], `<${max + 1}`);
  }
});
