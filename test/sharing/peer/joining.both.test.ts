/**
 * Tests opening a store with `shared: true`. The first process becomes the host, and later ones
 * join it as clients if their options are compatible.
 */
import { execFile } from 'node:child_process';
import { cpSync, existsSync, readdirSync, rmSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { platformOf } from '../../../src/base/runtime/platform.ts';
import { createCluster } from '../../../src/cluster/create-cluster.ts';
import { openStore } from '../../../src/open-store.ts';
import { codeOf } from '../../api/suite/stage.ts';
import { pretend } from '../../support/pretence.ts';
import { soak, test } from '../../support/soak.ts';
import { machineOf } from './puppet.ts';

test.serial(
  "a second openStore() joins as a client, and is rejected if its options conflict with the host's",
  async (t) => {
    const machine = machineOf(t, { size: 1, codec: 'json' });
    const host = await machine.open();
    const guest = await machine.open({ size: undefined, codec: undefined });

    await guest.set('a', { date: '1970' });

    t.deepEqual([host.isHost, guest.isHost], [true, false]);
    t.deepEqual(await host.get('a'), { date: '1970' });
    t.deepEqual(host.peek('a'), { date: '1970' });
    t.throws(() => guest.peek('a'), { code: 'RAFT_TRY_GET', message: /another process/ });
    t.is(statSync(join(machine.dataDir, '.sockets')).mode & 0o777, 0o700);
    const others = [
      ['nodes', { size: 3 }],
      ['codec', { codec: 'balsa' }],
      ['syncPolicy', { syncPolicy: 'none' }],
      ['outstandingMax', { outstandingMax: 10 }],
      ['machines', { machines: { jobs: new URL('file:///jobs.js') } }],
    ] as const;
    for (const [option, options] of others) {
      const error = await t.throwsAsync(machine.open(options));
      t.like(error, { code: 'RAFT_INVALID_OPTION', details: { option } });
    }
    await Promise.all([guest.close(), host.close()]);
    t.deepEqual(readdirSync(machine.dataDir), ['n1']);
  },
);

test.serial(
  'shared and non-shared opens of one directory reject each other, with an error that mentions shared: true @slow',
  async (t) => {
    const machine = machineOf(t, { size: 1 });
    const refusal = { code: 'RAFT_STORAGE_LOCKED', message: /shared: true/ };

    const own = await machine.open({ shared: false });
    await t.throwsAsync(machine.open(), refusal);
    await own.close();

    await machine.open();
    await t.throwsAsync(machine.open({ shared: false }), refusal);
  },
);

test.serial(
  'invalid uses of the shared option are rejected, and no directory is created',
  async (t) => {
    const { dataDir, open } = machineOf(t);
    const wrong = [
      () => openStore({ shared: true }),
      () => open({ shared: 'yes' }),
      () => open({ autostart: false }),
      () => open({ restoreFrom: 'backup' }),
      () => createCluster({ dataDir, shared: true }),
    ];

    for (const call of wrong) t.is(await codeOf(call), 'RAFT_INVALID_OPTION');

    t.false(existsSync(dataDir));
  },
);

soak('a shared store whose first start fails leaves no directory behind', async (t) => {
  const { dataDir, open } = machineOf(t);

  const opening = open({ machines: { jobs: new URL('./nowhere.js', import.meta.url) } });

  await t.throwsAsync(opening, { code: 'RAFT_MACHINE_FAILED' });
  t.false(existsSync(dataDir));
});

soak('processes that start concurrently on a new directory have exactly one host', async (t) => {
  const machine = machineOf(t);

  const puppets = await Promise.all(Array.from({ length: 8 }, () => machine.fork()));

  const counts = await Promise.all(puppets.map(({ run }) => run((store) => store.increment('n'))));
  const hosts = await Promise.all(puppets.map(({ run }) => run((store) => store.isHost)));
  t.deepEqual(counts.sort(), [1, 2, 3, 4, 5, 6, 7, 8]);
  t.is(hosts.filter(Boolean).length, 1);
});

for (const platform of ['linux', 'darwin'] as const) {
  soak(`a dataDir far longer than the socket path limit works (${platform})`, async (t) => {
    const machine = machineOf(t, { size: 1 });
    const dataDir = join(machine.dataDir, 'é'.repeat(100), 'long path '.repeat(20));
    pretend(t, platformOf(platform));
    const host = await machine.open({ dataDir });
    const guest = await machine.open({ dataDir });
    const { token } = await guest.lock('a');

    await host.close();

    t.deepEqual(await guest.locks(), [{ name: 'a', token, waiters: 0 }]);
  });
}

soak(
  'a store with a separate path for each node can be shared, and survives a host failover',
  async (t) => {
    const machine = machineOf(t);
    const dataDir = Object.fromEntries(
      ['n1', 'n2', 'n3'].map((id) => [id, `${machine.dataDir}-${id}`]),
    );
    const host = await machine.fork({ dataDir });
    const guest = await machine.open({ dataDir, nodes: ['n3', 'n1', 'n2'] });
    await guest.set('a', 1);

    await host.kill();

    t.is(await guest.increment('a'), 2);
    t.is(await guest.get('a', { node: 'n1' }), 2);
  },
);

soak('custom state machines serve all processes, even after a host failover', async (t) => {
  const pile = new URL('../../cluster/fixtures/pile-machine.ts', import.meta.url);
  const machine = machineOf(t, { machines: { pile } });
  const host = await machine.fork();
  const guest = await machine.open();
  const first = await guest.machine('pile').submit('ab');

  await host.kill();

  t.is(first.result, 2);
  await guest.machine('pile').submit('cde');
  t.is(await guest.machine('pile').query(null), 5);
});

soak(
  'a process that exits without close() leaves a directory whose copy opens with its lock released',
  async (t) => {
    const machine = machineOf(t, { size: 1 });
    const host = await machine.fork();
    await host.run((store) => store.lock('a', { ttlMs: 3_600_000 }).then(() => undefined));
    void host.run(() => process.exit());
    await new Promise((resolve) => host.child.once('exit', resolve));

    cpSync(machine.dataDir, `${machine.dataDir}-copy`, { recursive: true });

    const store = await machine.open({ dataDir: `${machine.dataDir}-copy` });
    t.is((await store.lock('a', { timeoutMs: 60_000 })).name, 'a');
  },
);

soak(
  'a client whose directory was replaced fails with RAFT_STORAGE_LOST instead of using the new store',
  async (t) => {
    const machine = machineOf(t, { size: 1 });
    const host = await machine.fork();
    const guest = await machine.fork({ requestTimeoutMs: 2_000 });
    guest.child.kill('SIGSTOP');
    await host.kill();
    rmSync(machine.dataDir, { recursive: true });
    const other = await machine.open();
    guest.child.kill('SIGCONT');

    const writing = guest.run((store) => store.set('a', 1, { timeoutMs: 60_000 }));

    await t.throwsAsync(writing, { code: 'RAFT_STORAGE_LOST', message: /removed or replaced/ });
    t.is(await other.get('a'), undefined);
  },
);

soak(
  'a store that is not shared emits BALSA_NOT_SHARED once in a node:cluster worker',
  async (t) => {
    const { dataDir } = machineOf(t);
    const file = fileURLToPath(new URL('./fixtures/cluster-worker.ts', import.meta.url));
    const warningsOf = async (kind: string): Promise<number> => {
      const { stderr } = await promisify(execFile)(process.execPath, [file, kind, dataDir], {
        cwd: dirname(dataDir),
      });
      return stderr.split('[BALSA_NOT_SHARED]').length - 1;
    };

    t.deepEqual([await warningsOf('private'), await warningsOf('shared')], [1, 0]);
  },
);
