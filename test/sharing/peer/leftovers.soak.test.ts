/**
 * Tests starting a store after its process was killed and left sockets and lock files behind, also
 * as a different user of the same group. The files of a dead process must be removed, but never
 * those of a live one. Two tests cover what an interrupted export or node removal could leave
 * behind.
 */
import { execFileSync, execSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import { createCluster } from '../../../src/index.ts';
import { markedName } from '../../../src/storage/directory/process-mark.ts';
import { lockDirectory } from '../../../src/storage/owner/lock.ts';
import { balsa } from '../../cli/balsa.ts';
import { ann, bob, commonFolder, hasUsers, programOf } from '../../cli/users.ts';
import { until } from '../../support/until.ts';

const withUsers = hasUsers ? test.serial : test.serial.skip;

const dataDirOf = (t: ExecutionContext): string => join(commonFolder(t), 'data');

/** Lists the leftover sockets, lock files and their folders. */
function leftIn(dataDir: string): string[] {
  const names = fs.readdirSync(dataDir, { recursive: true }) as string[];
  return names.filter((name) => /\.sockets|owner~|holder~/.test(name)).sort();
}

/** How an administrator gives the group access. */
const grants = {
  "as Kubernetes' fsGroup grants it": 'chmod -R g+rwX .',
  'to everything except the sockets': 'find . ! -type s -exec chmod g+rwX {} +',
  'in a sticky directory': 'chmod -R g+rwX . && chmod +t .',
};

for (const [how, grant] of Object.entries(grants)) {
  for (const shared of [false, true]) {
    withUsers(
      `after the process is killed, another user can start the store, given group access ${how} (shared: ${shared})`,
      async (t) => {
        const dataDir = dataDirOf(t);
        const options = { dataDir, size: 1, shared };
        // Only the socket of a peer proves that the holder of a lock is dead.
        const hasProof = shared && !grant.startsWith('find');
        const first = await programOf(t, ann, options, hasProof ? 'lock' : '');
        await until(() => fs.existsSync(join(dataDir, '.sockets', 'host')));
        await first.kill();
        execSync(grant, { cwd: dataDir });

        const program = await programOf(t, bob, options, 'lock');

        const get = ['get', 'starts', '--data-dir', dataDir, '--timeout-ms', '60000'];
        t.like(await balsa(get, { user: bob }), { stdout: '2\n' });
        t.regex((await balsa(get, { user: ann })).stderr, /RAFT_ACCESS_DENIED/);
        t.like(await balsa(get), { stdout: '2\n' });
        await program.close();
        t.deepEqual(leftIn(dataDir), grant.endsWith('+t .') ? ['.sockets'] : []);
      },
    );
  }
}

withUsers(
  'leftover files that only the previous user can read do not keep another user from starting',
  async (t) => {
    const dataDir = dataDirOf(t);
    const options = { dataDir, size: 1, shared: true };
    await (await programOf(t, ann, options)).kill();
    execSync('chmod g+rwX . n1 n1/*.wal n1/*.json', { cwd: dataDir });
    execFileSync('sh', ['-c', 'umask 77; echo > n1/unfinished.snapshot-part'], {
      ...ann,
      cwd: dataDir,
    });

    const [first, second] = await Promise.all([0, 1].map(() => programOf(t, bob, options)));

    t.is(fs.statSync(join(dataDir, '.sockets')).mode & 0o777, 0o700);
    t.false(fs.existsSync(join(dataDir, 'n1/unfinished.snapshot-part')));
    await first?.close();
    await second?.close();
    // The folder that was moved aside is deleted once a process has permission to empty it.
    execSync('chmod -R g+rwX .', { cwd: dataDir });
    await (await programOf(t, bob, options)).close();
    t.deepEqual(leftIn(dataDir), []);
  },
);

withUsers(
  "another user's sockets are not removed while one of that user's processes is alive",
  async (t) => {
    const dataDir = dataDirOf(t);
    const options = { dataDir, size: 1, shared: true };
    const host = await programOf(t, ann, options);
    const guest = await programOf(t, ann, options);
    execSync('chmod -R g+rwX .', { cwd: dataDir });
    const before = leftIn(dataDir);

    await t.throwsAsync(programOf(t, bob, options), { message: /RAFT_STORAGE_FAILED/ });
    t.deepEqual(leftIn(dataDir), before);
    guest.signal('SIGSTOP');
    await host.kill();
    await t.throwsAsync(programOf(t, bob, options), { message: /RAFT_STORAGE_FAILED/ });
    t.deepEqual(leftIn(dataDir), before);
  },
);

withUsers(
  'another user can run balsa unlock on a directory whose owner process cannot be proven dead',
  async (t) => {
    const dataDir = dataDirOf(t);
    await (await programOf(t, ann, { dataDir, size: 1 })).close();
    fs.writeFileSync(join(dataDir, 'n1', 'holder~0123456789abcdef~7~1~2~0a1b2c3d~far'), '');
    execSync('chmod -R g+rwX .', { cwd: dataDir });
    await t.throwsAsync(programOf(t, bob, { dataDir }), { message: /balsa unlock/ });

    t.like(await balsa(['unlock', dataDir], { user: bob }), { exitCode: 0, stderr: '' });

    t.is((await programOf(t, bob, { dataDir })).starts, 2);
  },
);

withUsers(
  'an export succeeds even if a dead process left a partial backup file that this user may not delete',
  async (t) => {
    const dataDir = dataDirOf(t);
    await (await programOf(t, bob, { dataDir, size: 1 })).close();
    const cwd = join(dataDir, '..');
    fs.chmodSync(cwd, 0o1777);
    const [, mark] = markedName('backup.part').split(`~${process.pid}~`);
    fs.writeFileSync(join(cwd, `backup.part~${'0'.repeat(16)}~${2 ** 22 + 1}~${mark}`), '');

    const ended = await balsa(['snapshot', 'export', 'backup', '--data-dir', 'data'], {
      cwd,
      user: bob,
    });

    t.like(ended, { exitCode: 0, stderr: '' });
  },
);

for (const shared of [false, true]) {
  test.serial(
    `opening the store removes all sockets left by dead processes (shared: ${shared})`,
    async (t) => {
      const dataDir = dataDirOf(t);
      await (await programOf(t, {}, { dataDir, size: 1, shared: true })).kill();
      // Add the sockets that a kill at other moments would leave behind.
      const names = ['yield', 'busy', 'busy.0a1b2c', 'host.0a1b2c', `@${'0'.repeat(16)}.0a1b2c`];
      const folder = join(dataDir, '.sockets');
      for (const name of names) fs.linkSync(join(folder, 'host'), join(folder, name));

      await (await programOf(t, {}, { dataDir, shared })).close();

      t.deepEqual(leftIn(dataDir), []);
    },
  );
}

test.serial(
  "opening the store removes a folder that contains only a dead process's lock files, and no other folder",
  async (t) => {
    const dataDir = dataDirOf(t);
    await (await programOf(t, {}, { dataDir, size: 1 })).kill();
    const claim = fs.readdirSync(join(dataDir, 'n1')).filter((name) => name.includes('~'));
    for (const folder of ['n2', 'notes', 'empty', 'living']) fs.mkdirSync(join(dataDir, folder));
    for (const folder of ['n2', 'notes']) {
      for (const name of claim) fs.linkSync(join(dataDir, 'n1', name), join(dataDir, folder, name));
    }
    fs.writeFileSync(join(dataDir, 'notes', 'mine'), '');
    using lock = await lockDirectory(join(dataDir, 'living'));

    await (await createCluster({ dataDir, threads: 0 })).close();

    t.deepEqual(fs.readdirSync(dataDir).sort(), ['empty', 'living', 'n1', 'notes']);
    t.true(fs.existsSync(lock.file));
  },
);

test.serial(
  'while a node is being removed, members.json lists its directory until that directory has been deleted',
  async (t) => {
    const dataDir = dataDirOf(t);
    const elsewhere = `${dataDir}-elsewhere`;
    await using cluster = await createCluster({ dataDir, size: 1, threads: 0 });
    const node = await cluster.addNode('far', { dataDir: elsewhere });
    let [isRemoving, wasForgotten] = [true, false];

    const removal = cluster.removeNode(node).finally(() => {
      isRemoving = false;
    });
    // Each step of the removal waits for a turn of the event loop.
    while (isRemoving) {
      const membershipRecord = fs.readFileSync(join(dataDir, 'n1', 'members.json'), 'utf8');
      wasForgotten ||= fs.existsSync(elsewhere) && !membershipRecord.includes(elsewhere);
      await setImmediate();
    }
    await removal;

    t.false(wasForgotten);
    t.false(fs.existsSync(elsewhere));
  },
);
