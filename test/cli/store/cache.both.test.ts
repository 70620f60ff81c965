/** Tests `balsa cache list` and `clear` on a running cluster, a closed directory and etcd. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { openCache } from '../../../src/features/cache/index.ts';
import { openStore, type Store } from '../../../src/index.ts';
import { etcdOfFile, quickEtcd, soakWithEtcd, urlOf } from '../../etcd/members.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { balsaHere } from '../in-process.ts';
import { closedPlace, newPlace, patient } from './stores.ts';

const etcd = etcdOfFile(quickEtcd);
const odd = 'a/\u001b[2J';

/** Resolves to the figures of the cache `pages`. */
async function fill(store: Store) {
  await openCache(store, odd, { bytesMax: 4_096 }).set('k', 1);
  const pages = openCache(store, 'pages', { bytesMax: 2 ** 20 });
  for (const key of ['a', 'b', 'a', 'a']) await pages.getOrLoad(key, () => 'x'.repeat(1_000));
  return await pages.stats();
}

async function tour(t: ExecutionContext, target: string[], stats: object): Promise<void> {
  const run = (name: string, ...words: string[]) =>
    balsaHere(['cache', name, ...target, ...patient, ...words]);
  const names = async () => JSON.parse((await run('list', '--json')).stdout).caches;

  const { stdout } = await run('list');
  t.regex(stdout, /^"a\/\\u001b\[2J" +1 +[\d,]+ +4,096 +0 +0 +0$/m);
  t.regex(stdout, /^pages +2 +[\d,]+ +1,048,576 +2 +2 +50\.0 % +0$/m);
  t.like(await run('clear', '--quoted', JSON.stringify(odd)), { exitCode: 0, stderr: '' });
  t.like(await run('clear', 'page'), {
    exitCode: 4,
    stderr: 'balsa: Cache page does not exist. Run "balsa cache list" to see the caches.\n',
  });
  t.deepEqual(await names(), [{ name: 'pages', ...stats }]);
}

test.serial('balsa cache lists and clears the caches of a running program', async (t) => {
  const place = newPlace(t, { threads: 1 });
  await using cluster = await place.open();

  await tour(t, ['--data-dir', place.dataDir], await fill(cluster));
});

for (const codec of ['balsa', 'json', 'bytes'] as const) {
  soak(`balsa cache works on a closed directory with the codec ${codec}`, async (t) => {
    const stats = {};
    const place = await closedPlace(
      t,
      (cluster) => fill(cluster).then((all) => Object.assign(stats, all)),
      { codec },
    );

    await tour(t, ['--data-dir', place.dataDir], stats);
  });

  soakWithEtcd(`balsa cache detects the codec ${codec} on etcd`, async (t) => {
    const [url, options] = [urlOf(await etcd()), { prefix: `cache-${codec}/` }];
    const file = join(directoryOf(t), 'options.json');
    writeFileSync(file, JSON.stringify(options));
    await using store = await openStore(url, { ...options, codec, requestTimeoutMs: 60_000 });

    await tour(t, ['--store', url, '--store-options', file], await fill(store));
  });
}
