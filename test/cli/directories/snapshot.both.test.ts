/**
 * Tests `balsa snapshot export` and `balsa snapshot import`, mostly on closed data directories.
 * `--allow-stale` accepts a backup that may lack the latest writes. The CLI reaches a running
 * cluster through a socket in its data directory.
 */
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { ExecutionContext } from 'ava';
import { createCluster } from '../../../src/index.ts';
import { lockDirectories } from '../../../src/storage/directory/directory-lock.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { balsaHere } from '../in-process.ts';

/** Creates a closed cluster that contains the key `k`, and a path for a backup next to it. */
async function closedCluster(
  t: ExecutionContext,
): Promise<{ directory: string; dataDir: string; file: string }> {
  const directory = directoryOf(t);
  const dataDir = join(directory, 'one');
  await using cluster = await createCluster({ dataDir, threads: 0 });
  await cluster.set('k', 'v');
  return { directory, dataDir, file: join(directory, 'backup') };
}

test.serial(
  'balsa snapshot export and import copy a closed cluster into a new one of a different size @slow',
  async (t) => {
    const { directory, dataDir, file } = await closedCluster(t);

    const exported = await balsaHere(['snapshot', 'export', file, '--data-dir', dataDir]);
    const other = join(directory, 'other');
    const imported = await balsaHere([
      'snapshot',
      'import',
      file,
      '--data-dir',
      other,
      '--nodes',
      '5',
    ]);

    t.is(exported.exitCode, 0, exported.stderr);
    t.regex(exported.stdout, /one to .*backup\. The backup includes every acknowledged write\.\n$/);
    t.is(imported.exitCode, 0, imported.stderr);
    t.regex(imported.stdout, /Restored .*backup to .*other \(\d+ bytes, 5 nodes\)\.\n$/);
    await using heir = await createCluster({ dataDir: other, size: 5, threads: 0 });
    t.is(await heir.get('k'), 'v');
  },
);

soak(
  'on a locked directory without a socket, --allow-stale exports the newest snapshot with a warning',
  async (t) => {
    const { dataDir, file } = await closedCluster(t);
    const words = ['snapshot', 'export', file, '--data-dir', dataDir, '--timeout-ms', '300'];
    const exportLocked = async () => {
      using _lock = await lockDirectories(['n1', 'n2', 'n3'].map((id) => join(dataDir, id)));
      return await balsaHere([...words, '--allow-stale']);
    };
    const early = await exportLocked();
    t.is(early.exitCode, 2);
    t.regex(early.stderr, /is in use by .* no snapshot to export .* no node has written one yet/);
    {
      const limits = { entryBytesMax: 64 * 1024, logBytesMax: 2 ** 21, checkpointBytes: 64 * 1024 };
      await using cluster = await createCluster({ dataDir, ...limits });
      await cluster.set('first', 1);
      const value = new Uint8Array(8000);
      for (let at = 0; at < 40; at += 1) await cluster.set(`k${at}`, value);
    }

    const exported = await exportLocked();

    t.is(exported.exitCode, 0, exported.stderr);
    t.regex(
      exported.stdout,
      /up to log index \d+ .* Later writes are not included, because .* is in use by/,
    );
    await using restored = await createCluster({ size: 1, restoreFrom: file });
    t.is(await restored.get('first'), 1);
  },
);

soak("the export succeeds even if one node's identity.json is damaged", async (t) => {
  const { dataDir, file } = await closedCluster(t);
  const identity = join(dataDir, 'n1', 'identity.json');
  const sound = readFileSync(identity, 'utf8');

  for (const damaged of ['{', sound.replace('"n3"', '"m3"')]) {
    writeFileSync(identity, damaged);
    const exported = await balsaHere(['snapshot', 'export', file, '--data-dir', dataDir]);
    t.is(exported.exitCode, 0, exported.stderr);
  }
});

soak(
  'the export ignores a node of another cluster that was copied into the data directory',
  async (t) => {
    const directory = directoryOf(t);
    const file = join(directory, 'backup');
    const [one, two] = [join(directory, 'one'), join(directory, 'two')];
    for (const dataDir of [one, two]) {
      await using cluster = await createCluster({ dataDir });
      await cluster.set('whose', dataDir);
    }
    cpSync(join(two, 'n2'), join(one, 'm2'), { recursive: true });

    const exported = await balsaHere(['snapshot', 'export', file, '--data-dir', one]);

    t.is(exported.exitCode, 0, exported.stderr);
    await using restored = await createCluster({ restoreFrom: file, threads: 0 });
    t.is(await restored.get('whose'), one);
    await using cluster = await createCluster({ dataDir: one });
    t.is(await cluster.get('whose'), one);
  },
);

test.serial(
  'a directory without a cluster, a missing backup and a file that is not a backup are each reported',
  async (t) => {
    const directory = directoryOf(t);
    const file = join(directory, 'backup');
    writeFileSync(file, 'a text');

    const unused = join(directory, 'unused');
    const nothing = await balsaHere(['snapshot', 'export', unused, '--data-dir', directory]);
    const [missing, foreign] = await Promise.all(
      [join(directory, 'missing'), file].map((path) =>
        balsaHere(['snapshot', 'import', path, '--data-dir', join(directory, 'new')]),
      ),
    );

    t.is(nothing.exitCode, 2);
    t.regex(nothing.stderr, /does not contain a cluster/);
    t.is(missing?.exitCode, 2);
    t.regex(missing?.stderr ?? '', /Cannot read the backup .*missing: ENOENT/);
    t.is(foreign?.exitCode, 1);
    t.regex(foreign?.stderr ?? '', /FOREIGN: .*backup is not a backup file exported by balsa/);
    t.is(readFileSync(file, 'utf8'), 'a text');
    t.false(existsSync(join(directory, 'new')), 'no cluster is founded for it');
  },
);

soak(
  "a backup with a custom state machine can be imported without the state machine's module",
  async (t) => {
    const directory = directoryOf(t);
    const [dataDir, file] = [join(directory, 'data'), join(directory, 'backup')];
    const stateMachine = new URL('../../cluster/fixtures/ledger-machine.ts', import.meta.url);
    {
      await using cluster = await createCluster({ size: 1, stateMachine });
      await cluster.submit({ kind: 'add', by: 7 });
      await cluster.exportSnapshot(file);
    }

    const words = ['snapshot', 'import', file, '--data-dir', dataDir, '--nodes', '1'];
    const imported = await balsaHere(words);
    const again = await balsaHere(words);

    t.is(imported.exitCode, 0, imported.stderr);
    t.is(again.exitCode, 2);
    t.regex(again.stderr, /n1, because it already contains data\. Use a new directory/);
    await using cluster = await createCluster({ size: 1, dataDir, stateMachine });
    t.like((await cluster.submit({ kind: 'add', by: 1 })).result, { total: 8 });
  },
);

soak(
  'exporting a closed cluster needs the modules of its custom state machines, or else --allow-stale',
  async (t) => {
    const directory = directoryOf(t);
    const [dataDir, file] = [join(directory, 'data'), join(directory, 'backup')];
    const url = new URL('../../cluster/fixtures/ledger-machine.ts', import.meta.url);
    const options = { size: 1, threads: 0, stateMachine: url, machines: { books: url } };
    const run = (...words: string[]) =>
      balsaHere(['snapshot', 'export', '--data-dir', dataDir, ...words]);
    // The restore leaves a snapshot in the directory. The second command is only in the log.
    for (const place of [{}, { dataDir, restoreFrom: file }]) {
      await using cluster = await createCluster({ ...options, ...place });
      await cluster.submit({ kind: 'add', by: 7 });
      await cluster.exportSnapshot(file);
      await cluster.crash('n1', { restart: false });
    }
    const complete = readFileSync(file);
    const flags = [
      '--state-machine',
      fileURLToPath(url),
      '--machines',
      `books=${fileURLToPath(url)}`,
    ];

    const refused = await run(file);

    t.is(refused.exitCode, 1);
    t.regex(refused.stderr, /STALE: .* --machines books=FILE --state-machine FILE/);
    t.regex((await run(file, '--allow-stale')).stderr, /STALE: .* export to another file/);
    t.like(await run(file, ...flags.slice(2)), { exitCode: 2 });
    t.deepEqual(readFileSync(file), complete);
    t.regex((await run(`${file}2`, '--allow-stale')).stdout, /Later writes are not included/);
    t.like(await run(`${file}2`, ...flags), { exitCode: 0, stderr: '' });
    await using restored = await createCluster({ ...options, restoreFrom: `${file}2` });
    t.like((await restored.submit({ kind: 'add', by: 1 })).result, { total: 15 });
  },
);

soak(
  'no command creates an empty cluster next to or inside the directory of an existing node',
  async (t) => {
    const directory = directoryOf(t);
    const [disks, links, file] = ['disks', 'links', 'backup'].map((name) => join(directory, name));
    const node = join(disks, 'first');
    const run = (verb: string, dataDir: string, ...flags: string[]) =>
      balsaHere(['snapshot', verb, file, '--data-dir', dataDir, ...flags]);
    {
      await using cluster = await createCluster({ nodes: ['a'], threads: 0, dataDir: { a: node } });
      await cluster.set('k', 'v');
      await until(() => existsSync(join(node, '.sockets')));
      t.like(await run('export', node), { exitCode: 0, stderr: '' });
    }
    const before = readdirSync(disks, { recursive: true });
    mkdirSync(links);
    symlinkSync(node, join(links, 'a'));

    for (const flags of [['export'], ['import'], ['import', '--replace']]) {
      t.like(await run(flags[0], disks, ...flags.slice(1)), { exitCode: 2 });
    }
    for (const dataDir of [disks, node]) {
      t.like(await balsaHere(['migrate', '--from', file, '--to', dataDir]), { exitCode: 2 });
    }
    t.like(await run('import', node), { exitCode: 2 });
    t.like(await run('export', node), { exitCode: 0, stderr: '' });

    t.deepEqual(readdirSync(disks, { recursive: true }), before);
    t.like(await run('import', links), { exitCode: 2 });
    t.like(await run('export', links), { exitCode: 0, stderr: '' });
    await using restored = await createCluster({ size: 1, threads: 0, restoreFrom: file });
    t.is(await restored.get('k'), 'v');
  },
);

test.serial("exportSnapshot() does not overwrite a node's files or a FIFO @slow", async (t) => {
  const dataDir = directoryOf(t);
  await using cluster = await createCluster({ dataDir, size: 1, threads: 0 });
  const log = readdirSync(join(dataDir, 'n1')).find((name) => name.endsWith('.wal'));
  execFileSync('mkfifo', [join(dataDir, 'fifo')]);

  for (const name of ['fifo', 'n1/identity.json', `n1/${log}`]) {
    await t.throwsAsync(cluster.exportSnapshot(join(dataDir, name)), {
      code: 'RAFT_INVALID_OPTION',
    });
  }
});
