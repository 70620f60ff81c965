/**
 * Tests that a new store is not created in build output or next to an existing store's nodes, and
 * that a rejected attempt leaves nothing behind. Existing stores in such places still open.
 */
import { once } from 'node:events';
import fs, { cpSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { createCluster, openStore } from '../../../src/index.ts';
import { balsaHere } from '../../cli/in-process.ts';
import { directoryOf } from '../../support/directory.ts';

const small = { threads: 0, syncPolicy: 'none' } as const;

/** Opens a store, and returns the value that an earlier call has left in it. */
async function visit(options: object): Promise<unknown> {
  await using store = await openStore({ ...small, ...options });
  const value = await store.get('key');
  await store.set('key', 'kept');
  return value;
}

async function assertRejected(t: ExecutionContext, root: string, options: object, message: RegExp) {
  const list = () => readdirSync(root, { recursive: true }).sort();
  const before = list();
  for (const shared of [false, true]) {
    await t.throwsAsync(visit({ ...options, shared }), { code: 'RAFT_INVALID_OPTION', message });
  }
  t.deepEqual(list(), before);
}

/** A project with two custom output directories of Next.js and one of a bundler. */
function projectOf(t: ExecutionContext): string {
  const root = directoryOf(t);
  for (const file of ['package.json', 'out/required-server-files.json', '.next/x', 'dist/x']) {
    mkdirSync(dirname(join(root, file)), { recursive: true });
    writeFileSync(join(root, file), '{}');
  }
  return root;
}

test.serial('a new store in build output is rejected before anything is created', async (t) => {
  const root = projectOf(t);
  symlinkSync(join(root, '.next'), join(root, 'link'));

  for (const path of ['.next/standalone/data', 'out/data', 'dist/data', '.output', 'link/data']) {
    await assertRejected(t, root, { dataDir: join(root, path) }, /inside the build output/);
  }
  const dataDir = { a: join(root, 'a'), b: join(root, 'dist/b') };
  await assertRejected(t, root, { dataDir, nodes: ['a', 'b'] }, /inside the build output/);
});

test.serial(
  'a new store is allowed in a path that only resembles build output, or that a symlink leads out of it',
  async (t) => {
    const root = projectOf(t);
    symlinkSync(directoryOf(t), join(root, '.next/data'));

    for (const path of ['my.next', 'var/build/data', '.next/data']) {
      t.is(await visit({ dataDir: join(root, path), size: 1 }), undefined);
    }
  },
);

test.serial('an existing store in build output opens, with a warning', async (t) => {
  const root = projectOf(t);
  await visit({ dataDir: join(root, 'data'), size: 1 });
  cpSync(join(root, 'data'), join(root, '.next/data'), { recursive: true });
  const warned = once(process, 'warning', { signal: AbortSignal.timeout(30_000) });

  t.is(await visit({ dataDir: join(root, '.next/data') }), 'kept');
  t.is((await warned)[0].code, 'BALSA_DATA_IN_BUILD_OUTPUT');
});

test.serial('a backup is not restored into build output', async (t) => {
  const root = projectOf(t);
  const [restoreFrom, dataDir] = [join(root, 'backup'), join(root, 'dist/data')];
  await using cluster = await createCluster({ threads: 0, size: 1 });
  await cluster.exportSnapshot(restoreFrom);

  await t.throwsAsync(visit({ dataDir, restoreFrom }), { message: /inside the build output/ });
  const { stderr } = await balsaHere(['snapshot', 'import', restoreFrom, '--data-dir', dataDir]);
  t.regex(stderr, /inside the build output/);
});

test.serial(
  'a slightly wrong dataDir, size or nodes option is rejected instead of creating an empty store',
  async (t) => {
    const root = directoryOf(t);
    const dataDir = join(root, 'data');
    await visit({ dataDir, nodes: ['a'] });

    await assertRejected(t, root, { dataDir, nodes: ['b'] }, /Omit 'size' and 'nodes'/);
    await assertRejected(t, root, { dataDir, size: 3 }, /Omit 'size' and 'nodes'/);
    await assertRejected(t, root, { dataDir: root }, /pass its 'dataDir' \(.*data\)/);
    for (const path of [dataDir, join(dataDir, 'b'), join(dataDir, 'a/b')]) {
      await assertRejected(t, root, { dataDir: { b: path }, nodes: ['b'] }, /contains node a/);
    }
    await t.throwsAsync(visit({ dataDir: join(dataDir, 'a') }), { code: 'RAFT_STORAGE_LOST' });
    t.is(await visit({ dataDir }), 'kept');
  },
);

test.serial(
  'after a membership change, opening the store with unknown node names is still rejected @slow',
  async (t) => {
    const dataDir = directoryOf(t);
    {
      await using cluster = await createCluster({ ...small, dataDir, nodes: ['a'] });
      await cluster.replaceNode('a', { name: 'b' });
    }

    await assertRejected(t, dataDir, { dataDir, nodes: ['c'] }, /has b\. Omit 'size' and 'nodes'/);
  },
);

test.serial(
  'a single dataDir path is rejected for a store whose nodes each have their own path',
  async (t) => {
    const root = directoryOf(t);
    await visit({ dataDir: { a: join(root, 'disk1'), b: join(root, 'disk2') }, nodes: ['a', 'b'] });

    await assertRejected(t, root, { dataDir: root }, /contains node a/);
  },
);

test.serial(
  'stores that are deliberately nested or side by side open normally @slow',
  async (t) => {
    const [root, disk] = [directoryOf(t), directoryOf(t)];
    await using _inner = await openStore({ ...small, dataDir: join(root, 'cache'), size: 1 });

    for (const expected of [undefined, 'kept']) {
      for (const dataDir of [root, join(root, 'jobs')]) t.is(await visit({ dataDir }), expected);
      for (const name of ['orders', 'cache']) {
        t.is(await visit({ dataDir: { a: join(disk, name) }, nodes: ['a'] }), expected);
      }
    }
  },
);

test.serial('a store opens although another process creates its parent first', async (t) => {
  const parent = join(directoryOf(t), 'data');
  const real = fs.mkdirSync;
  t.teardown(() => {
    fs.mkdirSync = real;
    syncBuiltinESMExports();
  });
  fs.mkdirSync = ((path, options) => {
    if (path === parent) real(parent, { recursive: true });
    return real(path, options);
  }) as typeof real;
  syncBuiltinESMExports();

  t.is(await visit({ dataDir: join(parent, 'a'), size: 1 }), undefined);
});
