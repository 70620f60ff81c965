/** Tests a cache that real processes share while some of them are killed. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import ava from 'ava';
import { urlOf, withEtcd } from '../../etcd/members.ts';
import { directoryOf } from '../../support/directory.ts';
import { hangMs } from '../../support/hang.ts';
import { etcdOf } from '../queue/fixtures/etcd.ts';
import { Fleet } from '../queue/fixtures/fleet.ts';
import { mebibyte } from './helpers.ts';

const bytesMax = 3 * mebibyte;
const patient = { retry: true, requestTimeoutMs: 60_000 };

const engines = [
  [
    'a shared store',
    ava.serial,
    (t) => [{ dataDir: directoryOf(t), shared: true, size: 1, ...patient }],
  ],
  ['etcd', withEtcd, async (t) => [urlOf(await etcdOf(t)), patient]],
];

for (const [name, test, openOf] of engines) {
  const start = async (t, count: number, ...commands: string[]) => {
    const options = { bytesMax, loadWaitMs: 86_400_000, storeWaitMs: 86_400_000 };
    const fleet = new Fleet(t, await openOf(t), options, '../../cache/fixtures/member');
    const members = [];
    while (members.length < count) members.push(await fleet.start());
    for (const by of members) for (const command of commands) await fleet.ask(by, command);
    const progress = (list) =>
      Promise.all(list.map((by) => fleet.more(2, { event: 'written', by })));
    return { fleet, members, progress };
  };

  test(`the size limit holds while four processes write and are killed one after another (${name})`, async (t) => {
    const { fleet, members, progress } = await start(t, 4, 'flood');
    const sizes = [];

    for (const _ of [1, 2]) {
      await progress(members);
      sizes.push(await fleet.ask(members[1], 'bytes'));
      await fleet.kill(members.shift());
      sizes.push(await fleet.ask(members[1], 'bytes'));
      members.push(await fleet.start('flood'));
    }

    await progress(members);
    await Promise.all(members.map((by) => fleet.ask(by, 'stop')));
    t.true(
      sizes.every((bytes) => bytes <= bytesMax && bytes > bytesMax / 3),
      `${sizes}`,
    );
    t.true((await fleet.ask(members[0], 'stats')).evictions > 300);
  });

  test(`no process reads a value that a transaction has invalidated, even if one is killed (${name})`, async (t) => {
    const { fleet, members, progress } = await start(t, 4, 'race');
    await progress(members);

    await fleet.kill(members.shift());

    await progress(members);
    await Promise.all(members.map((by) => fleet.ask(by, 'stop')));
    t.true((await fleet.ask(members[0], 'stats')).loads > 3);
  });

  test(`four processes load each key once, including the key that a killed process was loading (${name})`, async (t) => {
    const { fleet, members } = await start(t, 5);
    const [first, ...others] = members;
    await fleet.ask(first, 'hang');
    await fleet.heard({ event: 'hanging' });

    const loading = Promise.all(others.map((by) => fleet.ask(by, 'load', 100)));
    await fleet.until(() => fleet.all({ event: 'loading' }).length >= 99);
    t.is(fleet.all({ key: 'k0' }).length, 0);
    await fleet.kill(first);

    const [names, ...same] = await loading;
    t.deepEqual(same, [names, names, names]);
    t.is(fleet.all({ event: 'loading' }).length, 100);
  });
}

ava.serial('a cache does not keep a process alive, except while a write is pending', async (t) => {
  const url = (path: string): string => JSON.stringify(new URL(path, import.meta.url).href);
  const program = `
    import { openStore } from ${url('../../../src/index.ts')};
    import { openCache } from ${url('../../../src/features/cache/index.ts')};
    const store = (await openStore({ size: 1 })).unref();
    const cache = openCache(store, 'c', { bytesMax: 10_000, storeWaitMs: 86_400_000 });
    await cache.getOrLoad('k', () => 1);
    await cache.set('k', (await cache.get('k')) + 1);
    console.log(await cache.get('k'));`;

  const words = ['--input-type=module', '--eval', program];
  const { stdout } = await promisify(execFile)(process.execPath, words, { timeout: hangMs });

  t.is(stdout, '2\n');
});
