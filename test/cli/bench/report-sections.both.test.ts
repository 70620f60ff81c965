/**
 * Tests the sections that `balsa bench report` writes only when they are named, the size limit of
 * `bench restart`, and `bench etcd` on a machine without h2load.
 */
import { existsSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { directoryOf } from '../../support/directory.ts';
import { needing } from '../../support/slow.ts';
import { soak, test } from '../../support/soak.ts';
import { balsa } from '../balsa.ts';
import { balsaHere } from '../in-process.ts';

const etcdFile = process.env['PATH']
  ?.split(':')
  .map((folder) => join(folder, 'etcd'))
  .find(existsSync);
const withEtcd = needing(etcdFile, soak);

/** Returns the page that `balsa bench report` writes for these arguments. */
async function reportOf(t: ExecutionContext, words: string): Promise<string> {
  const file = join(directoryOf(t), 'benchmarks.md');
  const args = ['bench', 'report', ...words.split(' '), '--runs', '1', '--out', file];

  t.like(await balsaHere(args), { exitCode: 0, stderr: '' });
  const page = readFileSync(file, 'utf8');
  t.notRegex(page, /NaN|undefined/);
  return page;
}

soak('bench report passes --kills on to failover', async (t) => {
  const page = await reportOf(t, 'failover --kills 1 --trials 1');

  t.regex(page, /\n\| 5 nodes \| 1 \|.*`balsa bench failover --nodes 5 --kills 1` \|/);
});

soak(
  'bench report writes the sync, snapshot and memory sections when they are named',
  async (t) => {
    const page = await reportOf(t, 'sync snapshot memory --seconds 0.1');

    t.regex(page, /\| through the thread pool \|.*\n\n.* Run `balsa bench sync --seconds 0.1`/);
    t.regex(page, /\| a restore ends \|[^#]* Run `balsa bench pauses --keys 10000 --rounds 1`/);
    t.regex(page, /\| at the start \| peak \|/);
    t.regex(page, / MiB \|\n\n.* Run `balsa bench --no-baseline --seconds 0.6`/);
  },
);

const longSections = {
  sizes: 'sizes --seconds 0.1',
  durable: '--data-dir --no-baseline --sync-policy none --seconds 0.1',
  saving: 'snapshot --data-dir --keys 10 ',
  backup: 'backup --keys 1000 ',
  simulation: 'simulation --seeds 1',
  reelection: 'reelection --trials 1',
};

for (const [name, words] of Object.entries(longSections)) {
  soak(`bench report ${name} runs balsa bench ${words.trim()}`, async (t) => {
    const page = await reportOf(t, `${name} --seconds 0.1 --trials 1`);

    t.true(page.includes(` \`balsa bench ${words}`), page);
  });
}

test.serial('bench restart accepts 448 MiB of values, and no more', async (t) => {
  const args = ['bench', 'restart', '--keys', '1000', '--data-dir', join(directoryOf(t), 'none')];

  const most = await balsaHere([...args, '--value-bytes', '469000']);
  const more = await balsaHere([...args, '--value-bytes', '470000']);

  t.regex(
    most.stderr,
    /Cannot create a temporary directory in .* \(from --data-dir\)/,
    'the size was accepted',
  );
  t.regex(more.stderr, /data limit of 448 MiB\. Reduce --keys/);
});

withEtcd('without h2load, bench etcd generates its load with @grpc/grpc-js', async (t) => {
  const PATH = directoryOf(t);
  symlinkSync(etcdFile as string, join(PATH, 'etcd'));
  symlinkSync('/bin/sh', join(PATH, 'sh'));
  const size = ['--nodes', '1', '--seconds', '0.1', '--keys', '10', '--outstanding', '2'];

  const ended = await balsa(['bench', 'etcd', ...size, '--json'], { env: { PATH } });

  t.like(ended, { exitCode: 0, stderr: '' });
  const { etcd, verified } = JSON.parse(ended.stdout);
  t.is(etcd.generator, '@grpc/grpc-js');
  t.like(verified, { balsa: { lost: 0 }, etcd: { lost: 0, done: verified.etcd.acknowledged } });
  t.true(verified.etcd.done > 0);
});
