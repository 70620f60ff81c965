/**
 * Tests `balsa migrate` between data directories and from export files. The tests with a real etcd
 * are in `test/etcd`.
 */
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { openStore } from '../../../src/index.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { balsaHere } from '../in-process.ts';

const date = new Date(0);

/** Creates a closed single-node cluster, and returns its path and an unused target path. */
async function places(
  t: ExecutionContext,
): Promise<{ from: string; to: string; directory: string }> {
  const directory = directoryOf(t);
  const from = join(directory, 'from');
  await using store = await openStore({ dataDir: from, size: 1, threads: 0 });
  await store.atomic().set('a', date).set('b', 'text').set('leased', 1, { ttlMs: 90_000 }).commit();
  return { directory, from, to: join(directory, 'to') };
}

soak(
  'migrate copies all keys of a closed cluster to a new one, keeps their leases, and verifies the copy',
  async (t) => {
    const { from, to } = await places(t);

    const { exitCode, stdout, stderr } = await balsaHere(['migrate', '--from', from, '--to', to]);

    t.is(exitCode, 0, stderr);
    t.regex(stdout, /3 keys at revision \d{15,} \(1 with a lease\), /);
    t.regex(stdout, /3 keys set, 0 deleted, 0 unchanged\n/);
    t.regex(stdout, /old fencing tokens and 'since' revisions are not valid/);
    t.regex(stdout, /Verified: .* \(digest 2-\w{16}\)\.\n$/);
    await using store = await openStore({ dataDir: to, threads: 0 });
    t.deepEqual(await store.getMany(['a', 'b', 'leased']), [date, 'text', 1]);
    t.not((await store.entry('leased'))?.leaseId, undefined);
  },
);

soak('--dry-run reports what it would copy and does not create the target directory', async (t) => {
  const { from, to } = await places(t);

  const { exitCode, stdout } = await balsaHere([
    ...['migrate', '--from', from, '--to', to, '--dry-run'],
  ]);

  t.is(exitCode, 0);
  t.regex(
    stdout,
    /3 keys to set, 0 to delete, 0 unchanged\n.*nothing was written\.\nRevisions are not copied/,
  );
  t.false(existsSync(to));
});

soak('a non-empty target is rejected unless --replace is given', async (t) => {
  const { directory, from, to } = await places(t);
  const file = join(directory, 'backup');
  t.is((await balsaHere(['snapshot', 'export', file, '--data-dir', from])).exitCode, 0);
  {
    await using store = await openStore({ dataDir: to, size: 1 });
    await store.atomic().set('b', 'text').set('other', 1).commit();
  }
  const words = ['migrate', '--from', file, '--to', to];

  const refused = await balsaHere(words);
  const replaced = await balsaHere([...words, '--replace']);

  t.is(refused.exitCode, 2);
  t.regex(
    refused.stderr,
    /\(--to\) already contains 2 keys\. Use an empty target, or add --replace/,
  );
  t.is(replaced.exitCode, 0, replaced.stderr);
  t.regex(replaced.stdout, /2 keys set, 1 deleted, 1 unchanged\n/);
  await using store = await openStore({ dataDir: to, size: 1 });
  t.deepEqual(await store.getMany(['a', 'b', 'other']), [date, 'text', undefined]);
});

test.serial(
  'an unusable --from or --from-options is reported, and the target is not created',
  async (t) => {
    const directory = directoryOf(t);
    const to = join(directory, 'to');
    const text = join(directory, 'text');
    writeFileSync(text, 'no JSON');
    const cases: readonly (readonly [string, ...string[]])[] = [
      ['missing .--from. does not exist', '--from', join(directory, 'missing')],
      ['does not contain a cluster', '--from', directory],
      ['RAFT_SNAPSHOT_FOREIGN', '--from', text],
      ['.etcd://. for --from is not a valid etcd URL', '--from', 'etcd://'],
      [
        'Cannot read the JSON file .* for --from-options: .*JSON',
        '--from',
        text,
        '--from-options',
        text,
      ],
    ];

    for (const [said, ...words] of cases) {
      const { exitCode, stderr } = await balsaHere(['migrate', '--to', to, ...words]);
      t.not(exitCode, 0);
      t.regex(stderr, new RegExp(said));
    }
    t.false(existsSync(to));
  },
);

soak('--replace rewrites a key whose value is the same but whose TTL differs', async (t) => {
  const [from, to] = [directoryOf(t), directoryOf(t)];
  for (const [dataDir, ttlMs] of [
    [from, 9e6],
    [to, 9e5],
  ] as const) {
    await using store = await openStore({ dataDir, size: 1, threads: 0 });
    await store.set('k', 1, { ttlMs });
  }

  const { stdout } = await balsaHere(['migrate', '--from', from, '--to', to, '--replace']);

  t.regex(stdout, /1 key set, 0 deleted, 0 unchanged/);
});
