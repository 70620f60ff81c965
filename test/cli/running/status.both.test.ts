/**
 * Tests `balsa status`, which reports the health of a running or closed data directory. The command
 * reaches a running cluster through a socket in the directory.
 */
import { readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isRaftError } from '../../../src/base/errors.ts';
import { lockDirectories } from '../../../src/storage/directory/directory-lock.ts';
import { damageLog } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { balsaHere } from '../in-process.ts';
import {
  codesOf,
  kill,
  patient,
  placeOf,
  runningCluster,
  startProgram,
  statusOf,
} from './running.ts';

const sound = { n1: null, n2: null, n3: null };

function filesIn(dataDir: string): string[] {
  return readdirSync(dataDir, { recursive: true, encoding: 'utf8' })
    .sort()
    .map((name) => `${name} ${statSync(join(dataDir, name)).mtimeMs}`);
}

test.serial(
  'balsa status detects a crashed node and a deleted node directory, and writes nothing',
  async (t) => {
    const { cluster, dataDir } = await runningCluster(t);
    const words = ['--data-dir', dataDir, ...patient];
    const [follower = ''] = cluster.nodes.filter((id) => id !== cluster.leaderId);
    const lastIndex = (): number => Math.max(...cluster.status().nodes.map((n) => n.lastLogIndex));
    const [before, leaderId] = [lastIndex(), cluster.leaderId];

    const healthy = await balsaHere(['status', ...words]);
    t.is(lastIndex(), before, 'it writes nothing');
    await cluster.crash(follower, { restart: false });
    const hurt = await statusOf(words);
    await cluster.close();
    const files = filesIn(dataDir);
    const closed = await statusOf(words);
    t.deepEqual(filesIn(dataDir), files);
    rmSync(join(dataDir, 'n2'), { recursive: true });
    const lost = await statusOf(words);

    t.is(healthy.exitCode, 0, healthy.stdout);
    t.regex(
      healthy.stdout,
      /is running and healthy: 3 of 3 nodes can serve requests\. The leader is n\d\.\n\nnode +state/,
    );
    t.like(hurt, { exitCode: 1, state: 'running', isHealthy: false, leaderId });
    t.deepEqual(codesOf(hurt), { ...sound, [follower]: 'RAFT_NODE_DOWN' });
    t.like(closed, { exitCode: 0, state: 'closed', isHealthy: true, leaderId: null });
    t.is(lost.exitCode, 1);
    t.deepEqual(codesOf(lost), { ...sound, n2: 'RAFT_STORAGE_LOST' });
  },
);

soak(
  'a node whose directory is deleted while the cluster is idle is reported as RAFT_STORAGE_LOST',
  async (t) => {
    const { dataDir } = await runningCluster(t);

    rmSync(join(dataDir, 'n1'), { recursive: true });
    const status = await statusOf(['--data-dir', dataDir, ...patient]);

    t.like(status, { exitCode: 1, state: 'running' });
    t.is(codesOf(status)['n1'], 'RAFT_STORAGE_LOST');
  },
);

soak('a node that is paused, cut off or has a failed disk is not healthy', async (t) => {
  const { cluster, dataDir } = await runningCluster(t, { size: 5 });
  const [one = '', other = ''] = cluster.nodes.filter((id) => id !== cluster.leaderId);

  await cluster.pause(one);
  await cluster.disk(other, { errorChance: 1 });
  const failed = cluster.once('storage-failed');
  await cluster.set('k', 1);
  await failed;
  const hurt = await statusOf(['--data-dir', dataDir, ...patient]);
  await cluster.restart([one, other]);
  cluster.isolate(one);
  const cut = await statusOf(['--data-dir', dataDir, '--timeout-ms', '3000']);

  t.like(codesOf(hurt), { [one]: 'RAFT_NODE_DOWN', [other]: 'RAFT_STORAGE_FAILED' });
  t.is(hurt.problems.length, 2);
  t.is(cut.exitCode, 1);
  t.not(codesOf(cut)[one], null);
});

soak(
  'a store that has reached storeBytesMax is reported as unhealthy with RAFT_OVERLOADED',
  async (t) => {
    const { cluster, dataDir } = await runningCluster(t, { size: 1, storeBytesMax: 2 ** 20 });
    for (let at = 0; ; at += 1) {
      const error = await cluster.set(`k${at}`, 'v'.repeat(10_000)).then(
        () => {},
        (cause) => cause,
      );
      if (isRaftError(error)) break;
    }

    const status = await statusOf(['--data-dir', dataDir, ...patient]);

    t.is(status.exitCode, 1);
    t.deepEqual(codesOf(status), { n1: 'RAFT_OVERLOADED' });
  },
);

soak(
  "status works while the application's main thread is blocked, and reports a suspended process as unreachable",
  async (t) => {
    const { dataDir } = placeOf(t);
    const program = await startProgram(t, dataDir, 'block');

    const blocked = await statusOf(['--data-dir', dataDir, ...patient]);
    program.kill('SIGSTOP');
    await until(() => / T /.test(readFileSync(`/proc/${program.pid}/stat`, 'utf8')));
    const frozen = await statusOf(['--data-dir', dataDir, '--timeout-ms', '500']);
    await kill(program);
    const killed = await statusOf(['--data-dir', dataDir, ...patient]);

    t.like(blocked, { exitCode: 0, state: 'running' });
    t.like(frozen, { exitCode: 1, state: 'unreachable', problems: [{ code: 'RAFT_TIMEOUT' }] });
    t.like(killed, { exitCode: 0, state: 'closed' });
  },
);

soak(
  'corruption in a closed directory is reported, with terminal escape sequences neutralized',
  async (t) => {
    const { cluster, dataDir } = await runningCluster(t);
    for (let at = 0; at < 20; at += 1) await cluster.set(`k${at}`, at);
    await cluster.waitForConverged({ timeoutMs: 60_000 });
    await cluster.close();
    damageLog(join(dataDir, 'n3'));
    writeFileSync(join(dataDir, 'n1', 'identity.json'), '\u001b[2J\u009b');
    const odd = `${dataDir}\u001b[2J`;
    renameSync(dataDir, odd);

    const { exitCode, stdout } = await balsaHere(['status', '--data-dir', odd]);

    t.is(exitCode, 1);
    t.regex(stdout, /is closed and unhealthy: 1 of 3 nodes can start/);
    t.regex(stdout, /\nn3 +closed +RAFT_STORAGE_CORRUPT\n/);
    t.true(stdout.includes('\\u001b[2J'));
    t.notRegex(stdout.replaceAll('\n', ''), /\p{Cc}/u);
  },
);

soak('a locked directory without a socket is reported as unreachable, not as closed', async (t) => {
  const { cluster, dataDir } = await runningCluster(t, { size: 1 });
  await cluster.close();
  using _lock = await lockDirectories([join(dataDir, 'n1')]);

  const status = await statusOf(['--data-dir', dataDir, '--timeout-ms', '300']);

  t.like(status, { exitCode: 1, state: 'unreachable' });
});

test.serial(
  'balsa status rejects a location without a cluster and does not create one',
  async (t) => {
    const { directory, dataDir } = placeOf(t);

    for (const words of [[], ['--data-dir', dataDir], ['--data-dir', directory]]) {
      const { exitCode, stderr } = await balsaHere(['status', ...words]);
      t.is(exitCode, 2);
      t.regex(stderr, /^balsa: RAFT_INVALID_OPTION: .*\n$/);
    }
    t.deepEqual(readdirSync(directory), []);
  },
);
