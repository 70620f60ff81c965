/**
 * Tests the unstorage driver through unstorage itself, which is installed from
 * test/projects/frameworks.
 */

import { fork } from 'node:child_process';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { balsaDriver } from '../../../src/features/adapters/unstorage/index.ts';
import { openStore } from '../../../src/index.ts';
import { addPackages, emptyProject, link, root, run, unpacked } from '../../package/project.ts';
import { until } from '../../support/until.ts';
import { countAll } from '../../support/whole-store.ts';
import {
  checkExpiry,
  freezeWallClock,
  hourMs,
  nestedNamespaces,
  oddKeys,
  onEachStore,
} from './stores.ts';

let createStorage: (options: object) => object;

async function storageOf(t: ExecutionContext, options: object) {
  t.timeout(300_000);
  if (createStorage === undefined) {
    const cwd = emptyProject(t);
    await addPackages(cwd, 'frameworks');
    ({ createStorage } = createRequire(join(cwd, 'app.js'))('unstorage'));
  }
  const storage = createStorage({ driver: balsaDriver({ namespace: 'default', ...options }) });
  t.teardown(storage.dispose);
  return storage;
}

onEachStore(
  'values and raw bytes are read back through unstorage as they were when set',
  async (t, store) => {
    const storage = await storageOf(t, { store });
    const values = [0, false, '', '\ud800', 'base64:AA==', { list: [null] }];
    const items = values.map((value, at) => ({ key: `v:${at}`, value }));
    const bytes = new Uint8Array([1, 255, 0, 65]);

    await storage.setItems(items);
    const raw = [
      bytes.buffer,
      bytes.subarray(3),
      new DataView(bytes.buffer, 1, 1),
      Buffer.of(),
      'é',
    ];
    const written = Promise.all(raw.map((value, at) => storage.setItemRaw(`raw:${at}`, value)));
    bytes.fill(7);
    await written;

    t.deepEqual(await storage.getItems([...items, 'no']), [...items, { key: 'no', value: null }]);
    t.deepEqual(await Promise.all(raw.map((_, at) => storage.getItemRaw(`raw:${at}`))), [
      ...[Buffer.of(1, 255, 0, 65), Buffer.of(65), Buffer.of(255), Buffer.of(), 'é'],
    ]);
    t.deepEqual([await storage.getItem('raw:1'), await storage.getItemRaw('no')], ['A', null]);
  },
);

onEachStore(
  "an item's ttl overrides the ttl of the call, which overrides the ttl of the driver",
  async (t, store) => {
    const pass = freezeWallClock(t);
    const storage = await storageOf(t, { store, ttl: 3_600 });
    const long = 'x'.repeat(600);
    await storage.setItems([long, 'driver', 'past'].map((key) => ({ key, value: 1 })));
    const mtime = new Date(Date.now());

    const ttls = Object.entries({ item: 7_200, never: 0, huge: 1e300, past: -1 });
    const items = ttls.map(([key, ttl]) => ({ key, value: 1, options: { ttl } }));
    await storage.setItems([...items, { key: 'call', value: 1 }], { ttl: 10_800 });

    pass(hourMs - 1);
    t.deepEqual({ ...(await storage.getMeta('driver')) }, { mtime, ttl: 1 });
    t.deepEqual({ ...(await storage.getMeta('never')) }, { mtime });
    const keys = [long, 'driver', 'item', 'call', 'never', 'huge', 'past'];
    for (const [ms, first] of [
      [1, 2],
      [hourMs, 3],
      [hourMs, 4],
    ]) {
      pass(ms);
      const found = (await storage.getItems(keys)).filter(({ value }) => value);
      t.deepEqual(
        found.map(({ key }) => key),
        keys.slice(first, -1),
      );
    }
    t.false((await storage.getKeys()).includes(long));
  },
);

onEachStore('the store deletes expired unstorage items', async (t, store, kind) => {
  const storage = await storageOf(t, { store });

  await checkExpiry(t, { store, kind }, async (ttlMs) => {
    await storage.setItem('text', 'v', { ttl: ttlMs / 1_000 });
    await storage.setItemRaw('raw', Buffer.of(1), { ttl: ttlMs / 1_000 });
  });
});

onEachStore('getKeys(), clear() and watch() work with unusual keys', async (t, store) => {
  const storage = await storageOf(t, { store });
  const { driver } = storage.getMount();
  const names = oddKeys.filter((key) => !/^$|\//.test(key));
  const [below, beside] = [names.map((name) => `a:${name}`), names.map((name) => `${name}:b`)];
  const events = { update: [], remove: [] };
  await storage.setItems(below.map((key) => ({ key, value: 1 })));
  await storage.watch((event, key) => events[event].push(key));
  await storage.setItems(beside.map((key) => ({ key, value: 1 })));

  t.deepEqual((await storage.getKeys('a')).sort(), below.toSorted());
  for (const name of names) t.deepEqual(await storage.getKeys(name), [`${name}:b`]);
  await driver.clear('a');
  t.deepEqual((await storage.getKeys()).sort(), beside.toSorted());
  await storage.clear();

  await until(() => events.remove.length === 2 * names.length);
  t.deepEqual(events.update.sort(), beside.toSorted());
  t.deepEqual(events.remove.sort(), [...below, ...beside].sort());
});

onEachStore(
  'getItems(), getKeys() and clear() handle many items, and stay within their namespace',
  async (t, store, kind) => {
    const storage = await storageOf(t, { store, namespace: 'a' });
    const length = kind.startsWith('etcd') ? 200 : 2_100;
    const items = Array.from({ length }, (_, value) => ({ key: `n:${value}`, value }));
    const others = nestedNamespaces.slice(1).map((namespace) => balsaDriver({ store, namespace }));
    for (const other of others) await other.setItem('k', 'v');

    await storage.setItems([{ key: 'n:0', value: 'replaced' }, ...items, { key: 'top', value: 1 }]);

    t.deepEqual(await storage.getItems(items), items);
    t.is((await storage.getKeys('n')).length, length);
    t.deepEqual(await storage.getKeys('', { maxDepth: 0 }), ['top']);
    await storage.clear();
    t.is(await countAll(store), others.length);
  },
);

test.serial(
  'setItems() sends large values in batches that stay below outstandingBytesMax',
  async (t) => {
    const limits = { outstandingBytesMax: 2 ** 24, requestTimeoutMs: 60_000 };
    await using store = await openStore({ size: 1, threads: 0, ...limits });
    const value = 'x'.repeat(400_000);

    await balsaDriver({ store, namespace: 'default' }).setItems(
      Array.from({ length: 60 }, (_, at) => ({ key: `${at}`, value })),
    );

    t.is(await countAll(store), 60);
  },
);

/**
 * An application that mounts the driver as Nitro does, never disposes of it, and reports watch
 * events.
 */
const app = `
  import driver from 'balsa/unstorage';
  import { createStorage } from 'unstorage';
  const storeOptions = { size: 1, retry: true };
  const options = { driver: 'balsa/unstorage', dataDir: 'data', namespace: 'data', storeOptions };
  const storage = createStorage().mount('data', driver(options));
  const unwatch = await storage.watch((event, key) => process.send(event + ' ' + key));
  process.on('message', ([key, ttl]) => storage.setItem(key, 1, { ttl }));
  process.on('disconnect', unwatch);
  process.send('open');`;

test.serial(
  "an unstorage watch sees another process's changes, and continues after that process is killed",
  async (t) => {
    t.timeout(300_000);
    const cwd = await unpacked(t, { 'app.js': app });
    await addPackages(cwd, 'frameworks');
    const start = async () => {
      const child = fork('app.js', { cwd, execArgv: [] });
      t.teardown(() => child.kill('SIGKILL'));
      await once(child, 'message');
      return child;
    };
    const [host, guest] = [await start(), await start()];
    const events: string[] = [];
    guest.on('message', (event) => events.push(event));

    host.send(['data:before', 0]);
    await until(() => events.length === 1);
    host.kill('SIGKILL');
    guest.send(['data:after', 0.05]);
    await until(() => events.length === 3);
    guest.disconnect();

    t.deepEqual(events, ['update data:before', 'update data:after', 'remove data:after']);
    t.deepEqual(await once(guest, 'exit'), [0, null]);
  },
);

const typed = `
  import { openStore } from 'balsa';
  import { balsaDriver } from 'balsa/unstorage';
  import { createStorage } from 'unstorage';
  const storage = createStorage({ driver: balsaDriver({ namespace: 'default', store: openStore(), ttl: 1 }) });
  storage.mount('data', balsaDriver({ namespace: 'default', dataDir: 'data', storeOptions: { size: 1 } }));
  // @ts-expect-error
  balsaDriver({ namespace: 'default', dataDir: 'data', storeOptions: { size: '1' } });`;

test.serial("the driver type-checks against unstorage's types", async (t) => {
  t.timeout(300_000);
  const byDefault = typed.replace('{ balsaDriver }', 'balsaDriver');
  const cwd = await unpacked(t, { 'app.cts': typed, 'app.mts': byDefault });
  await addPackages(cwd, 'frameworks');
  link(cwd, '@types');
  const flags = '--noEmit --strict --skipLibCheck --target es2022 --types node --module nodenext';
  const compiler = join(root, 'node_modules/typescript/bin/tsc');

  await t.notThrowsAsync(
    run(cwd, process.execPath, compiler, ...flags.split(' '), 'app.cts', 'app.mts'),
  );
});
