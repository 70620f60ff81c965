/**
 * Tests that when a cluster fails to start, it leaves every directory and file exactly as it was.
 * It undoes its own changes, such as a format upgrade or recording the state machine's name, but
 * keeps whatever another process wrote in the meantime.
 */
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import test, { type ExecutionContext } from 'ava';
import { Assembly } from '../../../src/cluster/assembly.ts';
import { NodeDirectories } from '../../../src/cluster/directories/node-directories.ts';
import { type ClusterOptions, createCluster, openStore } from '../../../src/index.ts';
import { readIdentity, writeIdentity } from '../../../src/storage/directory/identity.ts';
import { nodeFileSystem } from '../../../src/storage/file-system/file-system.ts';
import { balsaHere } from '../../cli/in-process.ts';
import { bytesIn, listMachine, unpack } from '../../releases/fixtures/stored.ts';
import { directoryOf } from '../../support/directory.ts';

const missing = new URL('../no-such-module.js', import.meta.url);

function diskOf(folder: string): unknown {
  const bytes = [...bytesIn(folder)].map(([name, content]) => [name, content.toString('base64')]);
  return JSON.stringify([readdirSync(folder, { recursive: true }).sort(), bytes]);
}

function machineWith(t: ExecutionContext, members: string): URL {
  const file = join(directoryOf(t), 'machine.mjs');
  const methods = 'apply() {}, query() {}, snapshot: () => new Uint8Array(1), restore() {}';
  writeFileSync(file, `export const createStateMachine = () => ({ ${methods}, ${members} });`);
  return pathToFileURL(file);
}

async function isRefused(
  t: ExecutionContext,
  folder: string,
  options: ClusterOptions,
  code: string,
): Promise<string> {
  const before = diskOf(folder);
  const given = { dataDir: join(folder, 'data'), threads: 0, ...options };
  const { message } = await t.throwsAsync(createCluster(given), { code });
  t.true(diskOf(folder) === before, `the disk is as before: ${message}`);
  return message;
}

async function closedCluster(t: ExecutionContext, options: ClusterOptions = {}): Promise<string> {
  const folder = directoryOf(t);
  await using cluster = await createCluster({ dataDir: join(folder, 'data'), ...options });
  await cluster.set('a', 1);
  await cluster.exportSnapshot(join(folder, 'export.balsa'));
  return folder;
}

test.serial(
  'a different size or codec is rejected, and the error explains how to resize',
  async (t) => {
    const folder = await closedCluster(t);

    const message = await isRefused(t, folder, { size: 5 }, 'RAFT_INVALID_OPTION');
    await isRefused(t, folder, { codec: 'json' }, 'RAFT_INVALID_OPTION');

    t.regex(message, /cluster\.resize\(5\)/);
  },
);

test.serial(
  'a cluster reopened without size or nodes gets its node names from the directory',
  async (t) => {
    for (const nodes of [['n1'], ['n1', 'n2', 'n3', 'n4', 'n5'], ['b', 'a']]) {
      const dataDir = join(await closedCluster(t, { nodes, threads: 0 }), 'data');

      await using cluster = await createCluster({ dataDir, threads: 0 });

      t.deepEqual([cluster.nodes, await cluster.get('a')], [nodes, 1]);
    }
  },
);

test.serial(
  'a lost node causes a warning, and a lost majority fails the start without creating directories',
  async (t) => {
    const folder = await closedCluster(t);
    const dataDir = join(folder, 'data');
    rmSync(join(dataDir, 'n1'), { recursive: true });
    const warning = new Promise<Error>((resolve) => process.once('warning', resolve));
    await (await createCluster({ dataDir })).close();
    t.regex((await warning).message, /running without n1, which could not start: .* log rebuild/);

    for (const id of ['n1', 'n3']) rmSync(join(dataDir, id), { recursive: true });

    await isRefused(t, folder, {}, 'RAFT_STORAGE_LOST');
  },
);

test.serial(
  'opening a cluster that is in use is rejected, and the cluster keeps running',
  async (t) => {
    const dataDir = directoryOf(t);
    await using cluster = await createCluster({ dataDir });

    await t.throwsAsync(createCluster({ dataDir }), { code: 'RAFT_STORAGE_LOCKED' });

    await t.notThrowsAsync(cluster.set('a', 1));
    t.is((await balsaHere(['log', 'verify', dataDir])).exitCode, 0);
  },
);

test.serial(
  'a new or restored cluster whose state machine or worker module is unusable leaves no files behind',
  async (t) => {
    const restoreFrom = join(await closedCluster(t, { stateMachine: listMachine }), 'export.balsa');
    const folder = directoryOf(t);
    const stateMachine = machineWith(t, "name: 'other'");

    await isRefused(t, folder, { stateMachine: missing }, 'RAFT_MACHINE_FAILED');
    await isRefused(t, folder, { worker: missing, threads: 3 }, 'RAFT_WORKER_FAILED');
    await isRefused(t, folder, { restoreFrom, stateMachine }, 'RAFT_WRONG_MACHINE');
  },
);

/**
 * Makes the next call of a method run `instead`, which receives a function for the original call.
 */
function replaceOnce(t: ExecutionContext, owner, name: string, instead): void {
  const original = owner[name];
  const restore = (): void => {
    owner[name] = original;
  };
  t.teardown(restore);
  owner[name] = function (...given) {
    restore();
    return instead(() => original.apply(this, given));
  };
}

test.serial(
  'if the start of a new shared store fails, what a client process has already written is kept',
  async (t) => {
    const options = { dataDir: directoryOf(t), shared: true, size: 1, threads: 0 };
    replaceOnce(t, Assembly.prototype, 'start', async (start) => {
      await start();
      await using peer = await openStore(options);
      await peer.set('a', 1);
      throw new Error('a late failure');
    });

    await t.throwsAsync(openStore(options), { message: 'a late failure' });

    await using store = await openStore(options);
    t.is(await store.get('a'), 1);
  },
);

test.serial(
  'a failed restore is not rolled back if another cluster has used the directory in the meantime',
  async (t) => {
    const restoreFrom = join(await closedCluster(t), 'export.balsa');
    const options = { dataDir: directoryOf(t), threads: 0 };
    replaceOnce(t, NodeDirectories.prototype, 'open', async (open) => {
      {
        await using other = await createCluster(options);
        await other.set('b', 2);
      }
      await open();
      throw new Error('a late failure');
    });

    await t.throwsAsync(createCluster({ ...options, restoreFrom }), { message: 'a late failure' });

    await using cluster = await createCluster(options);
    t.deepEqual(await cluster.getMany(['a', 'b']), [1, 2]);
  },
);

test.serial(
  'a failed start keeps the state machine name that another process recorded just before the directory was locked',
  async (t) => {
    const dataDir = join(await closedCluster(t), 'data');
    const directory = join(dataDir, 'n1');
    replaceOnce(t, NodeDirectories.prototype, 'open', async (open) => {
      const identity = readIdentity(nodeFileSystem, directory);
      writeIdentity(nodeFileSystem, directory, { ...identity, machines: { '': 'theirs' } });
      await open();
      throw new Error('a late failure');
    });

    await t.throwsAsync(createCluster({ dataDir, threads: 0 }), { message: 'a late failure' });

    t.like(readIdentity(nodeFileSystem, directory), { machines: { '': 'theirs' } });
  },
);

test.serial(
  'a state machine that fails to restore the snapshot is not recorded in the directory',
  async (t) => {
    const own = { stateMachine: machineWith(t, ''), threads: 0 };
    const restoreFrom = join(await closedCluster(t, own), 'export.balsa');
    const dataDir = join(await closedCluster(t, { ...own, restoreFrom }), 'data');
    const stateMachine = machineWith(
      t,
      "name: 'other', restore() { throw new Error('not mine'); }",
    );

    await t.throwsAsync(createCluster({ dataDir, stateMachine }), { code: 'RAFT_MACHINE_FAILED' });

    await t.notThrowsAsync(async () => (await createCluster({ dataDir, ...own })).close());
  },
);

test.serial(
  "an earlier release's directory is not upgraded if the start fails because of a wrong module",
  async (t) => {
    const { folder, dataDir } = unpack(t, '015d181-machine');
    const other = machineWith(t, "name: 'other'");
    const broken = machineWith(t, "name: 'list 1', restore() { throw new Error('not mine'); }");
    const own = { stateMachine: listMachine };

    const message = await isRefused(t, folder, { stateMachine: other }, 'RAFT_WRONG_MACHINE');
    await isRefused(t, folder, {}, 'RAFT_WRONG_MACHINE');
    await isRefused(t, folder, { stateMachine: broken }, 'RAFT_MACHINE_FAILED');
    await isRefused(t, folder, { ...own, machines: { more: missing } }, 'RAFT_MACHINE_FAILED');
    await isRefused(t, folder, { ...own, worker: missing, threads: 1 }, 'RAFT_WORKER_FAILED');

    t.true(message.startsWith(dataDir), message);
  },
);

for (const name of ['015d181-closed', '8a61e6b-json']) {
  test.serial(
    `balsa migrate leaves the old-format directory ${name} unchanged when it is the source, in a dry run, and after an error`,
    async (t) => {
      const { folder, dataDir } = unpack(t, name);
      const copy = join(directoryOf(t), 'copy');
      const before = diskOf(folder);
      const migrate = async (from: string, to: string, ...flags: string[]): Promise<unknown> =>
        (await balsaHere(['migrate', '--from', from, '--to', to, ...flags])).exitCode;

      t.is(await migrate(dataDir, copy, '--dry-run'), 0);
      t.is(await migrate(dataDir, copy), 0);
      const copied = diskOf(copy);
      t.is(await migrate(copy, dataDir, '--dry-run', '--replace'), 0);
      t.true(diskOf(copy) === copied);
      t.is(await migrate(copy, dataDir), 2);

      t.true(diskOf(folder) === before);
    },
  );
}
