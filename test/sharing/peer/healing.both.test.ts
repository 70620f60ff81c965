/**
 * Tests that every process of a shared store can monitor it, and that the store recovers
 * automatically from failed disks and failed hosts.
 */
import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { openAsOperator } from '../../../src/cluster/shared/operator.ts';
import { openStore } from '../../../src/open-store.ts';
import { patient, statusOf } from '../../cli/running/running.ts';
import { directoryOf } from '../../support/directory.ts';
import { trials } from '../../support/seeds.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { machineOf } from './puppet.ts';

test.serial(
  'a client process gets status, metrics and events, and can replace a node',
  async (t) => {
    const machine = machineOf(t, { size: 1, threads: 0, name: 'shop' });
    const [host, guest] = [await machine.open(), await machine.open()];
    const kinds: string[] = [];
    guest.onAny(({ kind }) => kinds.push(kind));
    await guest.set('a', 1);

    t.like(await guest.status(), { leaderId: 'n1', hostPid: process.pid });
    t.like(await guest.metrics(), { voters: 1, restarts: 0 });
    t.regex(await guest.prometheus(), /^balsa_has_leader\{cluster="shop"\} 1$/m);
    const removed = guest.once('node-removed');
    t.is(await guest.replaceNode('n1'), 'n2');
    t.like(await removed, { nodeId: 'n1' });
    await t.throwsAsync(guest.replaceNode('n1'), { code: 'RAFT_UNKNOWN_NODE' });

    // The client may briefly reconnect to the closing host, so wait until it is the host itself.
    const found = new Promise((resolve) =>
      guest.on('host-found', (one) => one.isHost && resolve(one)),
    );
    await host.close();
    t.deepEqual((await guest.status()).configuration.voters, ['n2']);
    t.like(await found, { hostPid: process.pid });
    t.is(await guest.get('a'), 1);
    await guest.close();
    const own = kinds.filter((kind) => /^host|closed/.test(kind));
    t.regex(own.join(' '), /^(?:host-lost host-found )+closed$/);
    await t.throwsAsync(guest.status(), { code: 'RAFT_STOPPED' });
  },
);

test.serial('the host automatically restarts a node whose disk has failed', async (t) => {
  const machine = machineOf(t, { threads: 0 });
  const store = await machine.open();
  await using operator = await openAsOperator(machine.dataDir, { timeoutMs: 60_000 });
  const [failed, started] = [store.once('storage-failed'), store.once('node-started')];

  await operator.call('order', [{ kind: 'disk', node: 'n2', faults: { errorChance: 1 } }]);
  await store.set('a', 1);

  t.like(await failed, { nodeId: 'n2', code: 'RAFT_STORAGE_FAILED' });
  t.like(await started, { nodeId: 'n2', incarnation: 2 });
  t.is(await store.get('a', { node: 'n2' }), 1);
});

if (spawnSync('prlimit', ['--version']).status === 0) {
  soak(
    'a host that runs out of file descriptors steps down, and works again as a client process later',
    async (t) => {
      const machine = machineOf(t);
      const host = await machine.fork();
      const other = await machine.open();
      const limitTo = (count: number) =>
        execFileSync('prlimit', [`--pid=${host.child.pid}`, `--nofile=${count}:`]);
      await host.run((store, kept) => {
        kept.steppedDown = store.once('host-stepped-down');
      });
      limitTo(3);

      await until(async () => {
        await other.set('page', 'x'.repeat(100_000)).catch(() => undefined);
        return other.isHost;
      });

      t.is(await other.increment('n'), 1);
      t.like(await host.run((_, kept) => kept.steppedDown), { kind: 'host-stepped-down' });
      limitTo(1_024);
      await until(() => host.run((store) => store.get('n').catch(() => 0)));
      t.is(await host.run((store) => store.increment('n')), 2);
      const { takeovers } = await statusOf(['--data-dir', machine.dataDir, ...patient]);
      t.true(
        takeovers.some(
          ({ cause, pidBefore }) => cause === 'step-down' && pidBefore === host.child.pid,
        ),
      );
    },
  );
}

soak('a process whose working directory was deleted can still become the host', async (t) => {
  const machine = machineOf(t, { size: 1 });
  const host = await machine.open();
  const guest = await machine.fork();
  const release = join(machine.dataDir, '..', 'release');
  mkdirSync(release);
  await guest.run((_, __, path) => process.chdir(path), release);
  rmSync(release, { recursive: true });

  await host.close();

  t.is(await guest.run((store) => store.increment('n')), 1);
  const cwd = await guest.run(() => process.cwd());
  t.deepEqual(readdirSync(cwd), []);
  void guest.run(() => process.exit());
  await new Promise((resolve) => guest.child.once('exit', resolve));
  t.throws(() => readdirSync(cwd), { code: 'ENOENT' });
});

const processes = trials(48, 200);

soak(
  `${processes} short-lived processes, 16 at a time, increment a counter to exactly ${processes}`,
  async (t) => {
    t.timeout(600_000);
    const { dataDir } = machineOf(t);
    const file = fileURLToPath(new URL('./fixtures/short-process.ts', import.meta.url));
    const counts: number[] = [];
    let left = processes;
    const lane = async (): Promise<void> => {
      for (; left-- > 0;) {
        counts.push(Number((await promisify(execFile)(process.execPath, [file, dataDir])).stdout));
      }
    };

    await Promise.all(Array.from({ length: 16 }, lane));

    t.deepEqual(
      counts.sort((a, b) => a - b),
      Array.from({ length: processes }, (_, at) => at + 1),
    );
  },
);

for (const [what, spoil] of [
  ['is lost', (path: string) => renameSync(path, `${path}-gone`)],
  [
    'can no longer be written',
    (path: string) => {
      renameSync(path, `${path}-gone`);
      writeFileSync(path, '');
    },
  ],
] as const) {
  soak(`processes join and take over when the first node's disk ${what}`, async (t) => {
    const root = directoryOf(t);
    const dataDir = { n1: join(root, 'a'), n2: join(root, 'b'), n3: join(root, 'c') };
    const options = { dataDir, shared: true, threads: 0, requestTimeoutMs: 60_000 } as const;
    await using host = await openStore(options);
    const { token } = await host.lock('job');

    spoil(dataDir.n1);
    await using guest = await openStore(options);

    t.deepEqual(await guest.locks(), [{ name: 'job', token, waiters: 0 }]);
    await host.close();
    t.is(await guest.increment('n'), 1);
  });
}
