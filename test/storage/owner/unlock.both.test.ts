/**
 * Tests what a cluster does when the files that lock its data directory are deleted, and tests
 * `balsa unlock`. A lock consists of a lock file (the "claim") and a socket that proves that its
 * process is alive.
 */
import { once } from 'node:events';
import * as fs from 'node:fs';
import { createServer } from 'node:net';
import { basename, join } from 'node:path';
import { nodeSystem } from '../../../src/base/system/node-system.ts';
import { initialMembershipRecord } from '../../../src/cluster/directories/logged-members.ts';
import { NodeDirectories } from '../../../src/cluster/directories/node-directories.ts';
import { createCluster, openStore } from '../../../src/index.ts';
import { nodeFileSystem } from '../../../src/storage/file-system/file-system.ts';
import { Fence } from '../../../src/storage/owner/fence.ts';
import { readFormat1Lock } from '../../../src/storage/owner/format-1-lock.ts';
import { whyLocked } from '../../../src/storage/owner/lock.ts';
import { revokeClaims } from '../../../src/storage/owner/revocation.ts';
import { balsaHere } from '../../cli/in-process.ts';
import { quiescence } from '../../cluster/quiescence.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';

const nodes = ['n1', 'n2', 'n3'];
const elsewhere = 'holder~0123456789abcdef~7~1~1~0badcafe~elsewhere';

function pathsIn(directory: string, isWanted: (entry: fs.Dirent) => boolean): string[] {
  const entries = fs.readdirSync(directory, { recursive: true, withFileTypes: true });
  return entries.filter(isWanted).map(({ parentPath, name }) => join(parentPath, name));
}

const socketsIn = (directory: string) => pathsIn(directory, (entry) => entry.isSocket()).sort();
const claimsIn = (directory: string) =>
  pathsIn(directory, (entry) => entry.isFile() && /^(?:owner|holder)~/.test(entry.name));

for (const shared of [false, true]) {
  const register = shared ? soak : test.serial;
  register(
    `the 'balsa unlock' command that the error suggests frees a store that an unreachable machine had locked (shared: ${shared}) @slow`,
    async (t) => {
      const dataDir = join(directoryOf(t), 'data');
      const options = { dataDir, shared, threads: 0 };
      {
        await using store = await openStore(options);
        await store.set('k', 1);
      }
      const folders = [...nodes, ...(shared ? ['.sockets'] : [])].map((name) =>
        join(dataDir, name),
      );
      for (const folder of folders) {
        fs.mkdirSync(folder, { recursive: true });
        fs.writeFileSync(join(folder, elsewhere), '');
      }
      using open = nodeFileSystem.open(join(dataDir, 'n1', '0000000001.wal'), 'existing');

      // These timeouts are longer than the test's, so openStore() must fail without waiting.
      const patient = { ...options, startTimeoutMs: 3_600_000, requestTimeoutMs: 3_600_000 };
      const { message } = await t.throwsAsync(openStore(patient), { code: 'RAFT_STORAGE_LOCKED' });
      const ended = await balsaHere(/run: balsa (unlock .*)$/.exec(message)[1].split(' '));

      t.like(ended, { exitCode: 0, stderr: '' });
      t.is(
        ended.stdout.match(/^Unlocked .* held by process 7 on elsewhere\.$/gm).length,
        folders.length,
      );
      // The old owner may have been frozen just before a write, which must not reach the new files.
      open.write(Buffer.alloc(4_096, 0xff), 0);
      t.not(fs.readFileSync(open.path)[0], 0xff);
      await using store = await openStore(options);
      t.is(await store.get('k'), 1);
    },
  );
}

test.serial(
  'balsa unlock fails if the owner is still running, or if the path is not a directory',
  async (t) => {
    const dataDir = directoryOf(t);
    await using cluster = await createCluster({ dataDir, size: 1, threads: 0 });

    const refused = await balsaHere(['unlock', dataDir]);

    t.not(refused.exitCode, 0);
    t.regex(refused.stderr, /is in use by process/);
    await cluster.set('k', 1);
    await cluster.close();
    t.like(await balsaHere(['unlock', dataDir]), { exitCode: 0, stdout: 'Nothing is locked.\n' });
    t.regex((await balsaHere(['unlock', join(dataDir, 'none')])).stderr, /is not a directory/);
  },
);

for (const threads of [0, 3]) {
  const register = threads === 0 ? test.serial : soak;
  register(
    `once its lock files are deleted, a cluster rejects writes and adds nothing to its log (threads: ${threads}) @slow`,
    async (t) => {
      const dataDir = directoryOf(t);
      await using cluster = await createCluster({ dataDir, threads });
      await cluster.set('k', 'before');

      for (const path of claimsIn(dataDir)) fs.unlinkSync(path);

      await t.throwsAsync(cluster.set('k', 'too late'), { message: /owner~.* was removed/ });
      await cluster.close();
      for (const path of pathsIn(dataDir, ({ name }) => name.endsWith('.wal'))) {
        t.false(fs.readFileSync(path).includes('too late'), path);
      }
      await using next = await createCluster({ dataDir, threads: 0 });
      t.is(await next.get('k'), 'before');
    },
  );
}

test.serial(
  'once the lock files are deleted, removing a node fails with RAFT_STORAGE_LOST and keeps its files',
  async (t) => {
    const dataDir = directoryOf(t);
    const directories = Object.fromEntries(nodes.map((id) => [id, join(dataDir, id)]));
    const data = new NodeDirectories({ directories, newClusterId: 'c' });
    t.teardown(() => data.close());
    await data.open();
    const membershipRecord = {
      ...initialMembershipRecord(['n1', 'n2']),
      founders: nodes,
      former: ['n3'],
    };

    for (const path of claimsIn(dataDir)) fs.unlinkSync(path);

    await t.throwsAsync(data.remove('n3', membershipRecord), { code: 'RAFT_STORAGE_LOST' });
    t.true(fs.existsSync(join(dataDir, 'n3', 'identity.json')));
    t.false(fs.existsSync(join(dataDir, 'n1', 'members.json')));
  },
);

test.serial(
  'balsa member recover on a locked directory prints the unlock command, and succeeds after it is run @slow',
  async (t) => {
    const dataDir = directoryOf(t);
    await (await createCluster({ dataDir, threads: 0 })).close();
    fs.writeFileSync(join(dataDir, 'n1', elsewhere), '');
    for (const id of ['n2', 'n3']) fs.rmSync(join(dataDir, id), { recursive: true });
    const words = ['member', 'recover', '--data-dir', dataDir, '--accept-data-loss'];

    const { stderr } = await balsaHere(words);
    await balsaHere(/run: balsa (unlock .*)$/m.exec(stderr)[1].split(' '));

    t.like(await balsaHere(words), { exitCode: 0 });
  },
);

soak(
  'an idle cluster detects that its lock files were deleted, and stops serving reads',
  async (t) => {
    const dataDir = directoryOf(t);
    await using cluster = await createCluster({ dataDir, threads: 0 });
    await cluster.set('k', 1);
    await quiescence(cluster);
    let failures = 0;
    cluster.on('storage-failed', () => failures++);

    for (const path of claimsIn(dataDir)) fs.unlinkSync(path);
    await until(() => failures === 3);

    await t.throwsAsync(cluster.get('k'), { code: 'RAFT_NO_QUORUM' });
  },
);

test.serial(
  'a node that finds its lock file missing during a write stops serving reads',
  async (t) => {
    const dataDir = directoryOf(t);
    await using cluster = await createCluster({ dataDir, size: 1, threads: 0 });
    await cluster.set('k', 1);

    for (const path of claimsIn(dataDir)) fs.unlinkSync(path);
    await t.throwsAsync(cluster.set('k', 2), { message: /owner~.* was removed/ });

    await t.throwsAsync(cluster.get('k'), { code: 'RAFT_NO_QUORUM' });
  },
);

test.serial(
  'no read is served once the first of three nodes finds its lock file missing',
  async (t) => {
    const dataDir = directoryOf(t);
    await using cluster = await createCluster({ dataDir, threads: 0 });
    await cluster.set('k', 1);
    const read = new Promise((resolve) => {
      cluster.on('storage-failed', () => resolve(cluster.get('k').catch(({ code }) => code)));
    });

    for (const path of claimsIn(dataDir)) fs.unlinkSync(path);
    await t.throwsAsync(cluster.set('k', 2));

    t.is(await read, 'RAFT_NO_QUORUM');
  },
);

test.serial(
  'restarting a node keeps its lock file, so no other process can take the directory in between',
  async (t) => {
    const dataDir = directoryOf(t);
    await using cluster = await createCluster({ dataDir, size: 1, threads: 0 });
    await cluster.set('k', 1);
    const claims = claimsIn(dataDir);
    await cluster.disk('n1', { errorChance: 1 });
    await t.throwsAsync(cluster.set('k', 2));

    await cluster.restart('n1');
    await cluster.set('k', 3);

    t.deepEqual(claimsIn(dataDir), claims);
    t.not(claims.length, 0);
  },
);

test.serial(
  'restarting a node keeps its lock file after its deleted socket was recreated @slow',
  async (t) => {
    const dataDir = directoryOf(t);
    await using cluster = await createCluster({ dataDir, size: 1, threads: 0 });
    const [claims, [socket]] = [claimsIn(dataDir), socketsIn(dataDir)];
    // The link keeps the new socket from getting the old inode.
    fs.linkSync(socket, join(directoryOf(t), 'socket'));
    fs.unlinkSync(socket);
    await cluster.restart('n1');
    await until(() => fs.existsSync(socket));

    await cluster.restart('n1');

    t.deepEqual(claimsIn(dataDir), claims);
  },
);

function replaceByCopy(directory, spare) {
  const moved = join(spare, 'moved');
  fs.renameSync(directory, moved);
  fs.cpSync(moved, directory, { recursive: true, filter: (path) => !fs.statSync(path).isSocket() });
}

/** Replaces each socket with one that nobody listens on, as restoring a `cp -a` copy does. */
async function replaceSockets(directory, spare) {
  for (const path of socketsIn(directory)) {
    const server = createServer().listen(join(spare, 's'));
    await once(server, 'listening');
    fs.renameSync(join(spare, 's'), path);
    server.close();
  }
}

const stops = {
  failed: async (cluster) => {
    await cluster.disk('n1', { errorChance: 1 });
    await cluster.set('k', 2).catch(() => {});
  },
  crashed: (cluster) => cluster.crash('n1', { restart: false }),
  running: () => {},
};

for (const [state, stop] of Object.entries(stops)) {
  for (const copy of [replaceSockets, replaceByCopy]) {
    test.serial(
      `restarting a ${state} node locks its directory again if it was replaced by a copy (${copy.name})`,
      async (t) => {
        const dataDir = directoryOf(t);
        await using cluster = await createCluster({ dataDir, size: 1, threads: 0 });
        await cluster.set('kept', 1);
        await stop(cluster);

        await copy(join(dataDir, 'n1'), directoryOf(t));
        await cluster.restart('n1');

        t.is((await whyLocked(join(dataDir, 'n1')))?.code, 'RAFT_STORAGE_LOCKED');
        t.is(await cluster.increment('kept'), 2);
      },
    );
  }
}

for (const how of ['was removed', 'is only a copy']) {
  test.serial(
    `a node that another process has locked out serves no reads if its own lock file ${how}`,
    async (t) => {
      const dataDir = directoryOf(t);
      await using cluster = await createCluster({ dataDir, size: 1, threads: 0 });
      await cluster.set('k', 1);
      await cluster.disk('n1', { errorChance: 1 });
      await t.throwsAsync(cluster.set('k', 2));

      if (how === 'was removed') for (const path of claimsIn(dataDir)) fs.unlinkSync(path);
      else replaceByCopy(join(dataDir, 'n1'), directoryOf(t));
      fs.writeFileSync(join(dataDir, 'n1', elsewhere), '');
      await t.throwsAsync(cluster.restart('n1'));

      await t.throwsAsync(cluster.get('k', { timeoutMs: 50 }), { code: 'RAFT_TIMEOUT' });
    },
  );
}

test('once the lock file is deleted, every create, rename, remove and write throws RAFT_STORAGE_LOST', (t) => {
  const directory = directoryOf(t);
  const [claim, path] = [join(directory, 'claim'), join(directory, 'file')];
  fs.writeFileSync(claim, '');
  const fence = new Fence(claim);
  using file = fence.disk.open(path, 'create');
  t.is(fence.loss, undefined);

  fs.unlinkSync(claim);

  for (const change of [
    () => file.write(Buffer.from('x'), 0),
    () => file.assertInPlace([]),
    () => fence.disk.open(`${path}2`, 'create'),
    () => fence.disk.rename(path, `${path}2`),
    () => fence.disk.remove(path),
  ]) {
    t.throws(change, { code: 'RAFT_STORAGE_LOST' });
  }
  t.deepEqual([fs.readdirSync(directory), file.size()], [['file'], 0]);
});

test.serial('a shared store recreates its sockets each time they are deleted @slow', async (t) => {
  const dataDir = directoryOf(t);
  const options = { dataDir, shared: true, size: 1, threads: 0 };
  await using host = await openStore(options);
  const before = socketsIn(dataDir);
  t.is(before.length, 4);

  for (const path of before) fs.unlinkSync(path);
  await until(() => before.every((path) => fs.existsSync(path)));
  t.deepEqual(socketsIn(dataDir), before);
  fs.rmSync(join(dataDir, '.sockets'), { recursive: true });
  const wanted = before.filter((path) => !basename(path).startsWith('holder~'));
  await until(() => wanted.every((path) => fs.existsSync(path)));

  await using peer = await openStore(options);
  await peer.set('k', 1);
  t.deepEqual([await host.get('k'), host.isHost, peer.isHost], [1, true, false]);
});

soak(
  'copying a data directory with the filter from docs/operations/data-directory.md skips its sockets, and the copy can be opened',
  async (t) => {
    const [dataDir, copy] = [directoryOf(t), directoryOf(t)];
    await using store = await openStore({ dataDir, shared: true, threads: 0 });
    await store.set('k', 1);
    const page = new URL('../../../docs/operations/data-directory.md', import.meta.url);
    const [, source] = /const isOfProcess = \/(.*)\/;/.exec(fs.readFileSync(page, 'utf8'));

    const filter = (path: string): boolean => !new RegExp(source).test(basename(path));
    fs.cpSync(dataDir, copy, { recursive: true, filter });

    await using copied = await openStore({ dataDir: copy, threads: 0 });
    t.is(await copied.get('k'), 1);
  },
);

test('unlocking a directory does not remove a new lock that a process of an early release (data format 1) has just taken', async (t) => {
  const directory = directoryOf(t);
  const lock = (number: number, pid: number): void => {
    const holder = JSON.stringify({ host: 'elsewhere', pid });
    fs.writeFileSync(join(directory, `holder-${number}.lock`), holder);
  };
  lock(1, 7);
  const list = (path: string): string[] => {
    lock(2, 8);
    return nodeFileSystem.list(path);
  };

  t.like(await revokeClaims(nodeSystem, directory, { ...nodeFileSystem, list }), [{ pid: 7 }]);

  t.like(readFormat1Lock(nodeSystem.files, directory), { holder: { pid: 8 } });
});
