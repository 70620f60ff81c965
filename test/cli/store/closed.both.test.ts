/**
 * Tests `balsa get`, `set`, `delete`, `keys` and `watch` on a closed data directory, where the
 * command has to start the nodes itself, without the application's options or state machines.
 *
 * The command replays the log, so it must use the limits and the codec (value encoding) that the
 * directory records. The later tests cover directories of earlier releases, and commands that are
 * run as root.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { chmodSync, lstatSync, readdirSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bytesIn, listMachine, unpack } from '../../releases/fixtures/stored.ts';
import { directoryOf } from '../../support/directory.ts';
import { needing } from '../../support/slow.ts';
import { soak, test } from '../../support/soak.ts';
import { balsa, lineWith, start } from '../balsa.ts';
import { closedPlace, placeAt } from './stores.ts';

const pileMachine = new URL('../../cluster/fixtures/pile-machine.ts', import.meta.url);
const commands = [['get', 'a'], ['set', 'a', '1'], ['delete', 'a'], ['keys'], ['watch']] as const;

test.serial(
  'set and get work on a closed directory, whatever its nodes are called @slow',
  async (t) => {
    const place = await closedPlace(t, async () => {}, { nodes: ['x', 'y'], size: 2, threads: 0 });

    const set = await place.run('set', 'a', '{"b":[1]}');
    const got = await place.run('get', 'a');

    t.like(set, { exitCode: 0, stderr: '' });
    t.regex(set.stdout, /^\d{15,}\n$/);
    t.deepEqual(got, { exitCode: 0, stdout: '{"b":[1]}\n', stderr: '' });
  },
);

test.serial('a directory without a store is rejected, and nothing is created', async (t) => {
  const empty = directoryOf(t);
  const missing = join(empty, 'missing');

  for (const [name, ...rest] of [...commands, ['lock', 'a', 'true']]) {
    for (const [dataDir, found] of [
      [empty, 'does not contain a cluster'],
      [missing, 'does not exist'],
    ] as const) {
      const { exitCode, stdout, stderr } = await placeAt(dataDir).run(name, ...rest);

      t.deepEqual([exitCode, stdout], [2, '']);
      t.true(stderr.includes(`${dataDir} ${found}.`), stderr);
    }
  }
  t.deepEqual(readdirSync(empty), []);
});

soak(
  "get rejects the path of a single node's directory, but works on a cluster that has lost one node's directory",
  async (t) => {
    const place = await closedPlace(t, (cluster) => cluster.set('a', 1), { size: 3 });
    rmSync(join(place.dataDir, 'n1'), { recursive: true });

    const ofNode = await placeAt(join(place.dataDir, 'n2')).run('get', 'a');

    t.regex(ofNode.stderr, /is the directory of a single node/);
    t.like(await balsa(place.words('get', 'a')), { exitCode: 0, stdout: '1\n' });
  },
);

soak(
  "CLI writes made without a custom state machine's module do not lose that state machine's state",
  async (t) => {
    const options = { machines: { pile: pileMachine }, stateMachine: listMachine, size: 3 };
    const first = await closedPlace(t, (c) => c.machine('pile').submit('abc'), options);
    // Enough data to trigger a snapshot when a node closes.
    for (const key of ['a', 'b', 'c']) {
      const input = 'x'.repeat(500_000);
      t.like(await balsa(first.words('set', key), { input }), { exitCode: 0, stderr: '' });
    }

    t.is((await first.run('keys')).stdout, 'a\nb\nc\n');
    await using cluster = await first.open();
    t.is(await cluster.machine('pile').query(null), 3);
    t.is((await cluster.get<string>('c'))?.length, 500_000);
  },
);

const ticketMachine = new URL('../../cluster/fixtures/ticket-machine.ts', import.meta.url);

for (const [what, command] of [
  ['errors', 'no'],
  ['long results', 500_000],
]) {
  soak(
    `without the custom state machine, get returns the right value from a log whose commands caused ${what}`,
    async (t) => {
      const write = async (cluster) => {
        const submit = (_, at) =>
          cluster.submit(command, at < 2 ? { once: `${at}` } : {}).catch(() => {});
        await Promise.all([...Array.from({ length: 12 }, submit), cluster.increment('sum')]);
        await cluster.transaction(async (tx) => tx.set('sum', 10 * (await tx.get('sum'))));
      };
      const place = await closedPlace(t, write, { stateMachine: ticketMachine });

      t.is((await place.run('get', 'sum')).stdout, '10\n');
    },
  );
}

soak(
  "the CLI uses the application's stored limits for the value size and the store size",
  async (t) => {
    const large = 'x'.repeat(3 * 2 ** 20);
    const limits = { entryBytesMax: 2 ** 23, valueBytesMax: 2 ** 22, storeBytesMax: 7 * 2 ** 20 };
    const place = await closedPlace(t, (c) => c.set('a', large), { ...limits, size: 3 });

    const got = await place.run('get', 'a', '--raw');
    const set = await place.run('set', 'b', large);
    const refused = await place.run('set', 'c', large);

    t.true(got.stdout === large);
    t.like(set, { exitCode: 0, stderr: '' });
    t.regex(refused.stderr, /RAFT_OVERLOADED/);
    t.is((await place.run('delete', 'a')).stdout, '1\n');
    t.is((await place.run('set', 'c', large)).exitCode, 0);
  },
);

soak(
  "the CLI replays the log with the application's outstandingMax, so a write with an old serial number is not dropped",
  async (t) => {
    const place = await closedPlace(
      t,
      async (cluster) => {
        await cluster.increment('count', 1, { once: { session: 'job', serial: 1 } });
        // With the default of `outstandingMax`, the next number is forgotten after this one.
        await cluster.increment('count', 1, { once: { session: 'job', serial: 100_000 } });
        await cluster.increment('count', 1, { once: { session: 'job', serial: 2 } });
      },
      { outstandingMax: 2 ** 20 },
    );

    t.is((await place.run('get', 'count')).stdout, '3\n');
  },
);

for (const name of ['015d181-killed', '8a61e6b-json']) {
  soak(
    `a directory of an earlier release is left unchanged unless --upgrade is given (${name})`,
    async (t) => {
      const { dataDir, expected } = unpack(t, name);
      const [[key, value]] = Object.entries(expected) as [[string, unknown]];
      const place = placeAt(dataDir);
      const codec = ['--codec', name.endsWith('json') ? 'json' : 'balsa'];
      const before = bytesIn(dataDir);

      const got = await place.run('get', key);
      const count = await place.run('keys', '--count');
      const refused = await place.run('set', 'new', '1', ...codec);
      const watching = start(place.words('watch'));
      await lineWith(watching, 'Waiting for an application', 'stderr');
      watching.process.kill('SIGINT');

      t.deepEqual(JSON.parse(got.stdout), value);
      t.is(Number(count.stdout), Object.keys(expected).length);
      t.is(refused.exitCode, 2);
      t.regex(refused.stderr, /earlier version.*--upgrade/);
      t.is((await watching.ended).exitCode, 130);
      t.deepEqual(bytesIn(dataDir), before);
      const patient = start(place.words('watch', '--limit', '1'));
      await lineWith(patient, 'Waiting for an application', 'stderr');
      t.is((await place.run('set', 'new', '1', '--upgrade', ...codec)).exitCode, 0);
      t.like(JSON.parse((await patient.ended).stdout), { key: 'new', value: 1 });
    },
  );
}

soak('set requires --codec on a directory that does not record its codec', async (t) => {
  const { dataDir } = unpack(t, '8a61e6b-json');
  const before = bytesIn(dataDir);

  const { exitCode, stderr } = await placeAt(dataDir).run('set', 'new', '1', '--upgrade');

  t.is(exitCode, 2);
  t.regex(stderr, /does not record its codec.* Set --codec/);
  t.deepEqual(bytesIn(dataDir), before);
});

soak(
  '--upgrade fails with RAFT_WRONG_MACHINE on a directory that has a custom state machine',
  async (t) => {
    const { dataDir } = unpack(t, '015d181-machine');
    const before = bytesIn(dataDir);

    const listed = await placeAt(dataDir).run('keys');
    const refused = await placeAt(dataDir).run('set', 'a', '1', '--upgrade', '--codec', 'balsa');

    t.deepEqual(listed, { exitCode: 0, stdout: '', stderr: '' });
    t.regex(refused.stderr, /RAFT_WRONG_MACHINE/);
    t.deepEqual(bytesIn(dataDir), before);
  },
);

const asRoot = needing(process.geteuid?.() === 0, soak);
const nobody = 65_534;

function ownersIn(directory: string): number[] {
  const names = readdirSync(directory, { recursive: true }) as string[];
  return [...new Set(names.map((name) => lstatSync(join(directory, name)).uid))];
}

/** Root is rejected if the owner cannot read the installation, as in a private home directory. */
const isReadable =
  spawnSync('test', ['-r', fileURLToPath(import.meta.url)], { uid: nobody, gid: nobody }).status ===
  0;
const asRootForOwner = needing(isReadable && process.geteuid?.() === 0, soak);

asRootForOwner(
  "commands run as root leave no root-owned file in another user's directory, even if killed",
  async (t) => {
    const place = await closedPlace(t, (cluster) => cluster.set('a', 1), { size: 3 });
    chmodSync(dirname(place.dataDir), 0o755);
    execFileSync('chown', ['-R', `${nobody}:${nobody}`, place.dataDir]);

    for (const key of ['b', 'c', 'd']) {
      const input = 'x'.repeat(500_000);
      t.like(await balsa(place.words('set', key), { input }), { exitCode: 0, stderr: '' });
    }
    const got = await balsa(place.words('get', 'a'));
    const copy = join(dirname(place.dataDir), 'copy');
    const migrated = await balsa(['migrate', '--from', place.dataDir, '--to', copy]);
    const into = await balsa(['migrate', '--from', copy, '--to', place.dataDir, '--replace']);
    const [n1 = '', ...others] = ['n1', 'n2', 'n3'].map((node) => join(place.dataDir, node));
    rmSync(n1, { recursive: true });
    const rebuilt = await balsa(['log', 'rebuild', n1, ...others]);
    const locking = start(
      place.words('lock', 'a', '--', 'sh', '-c', 'echo $(id -u) $(id -g); cat'),
    );
    const ids = await lineWith(locking, ' ');
    locking.process.kill('SIGKILL');
    await locking.ended;

    t.is(got.stdout, '1\n');
    t.is(migrated.exitCode, 0, migrated.stderr);
    t.regex(into.stderr, /RAFT_ACCESS_DENIED/);
    t.is(rebuilt.exitCode, 0, rebuilt.stderr);
    t.is(ids, '0 0');
    t.deepEqual(ownersIn(place.dataDir), [nobody]);
  },
);

asRoot(
  "snapshot import --replace run as root reads a root-owned backup and keeps the directory's owner",
  async (t) => {
    const file = join(directoryOf(t), 'backup');
    const place = await closedPlace(t, (cluster) => cluster.exportSnapshot(file));
    chmodSync(dirname(place.dataDir), 0o755);
    execFileSync('chown', ['-R', `${nobody}:${nobody}`, place.dataDir]);

    const ended = await balsa([
      'snapshot',
      'import',
      file,
      '--data-dir',
      place.dataDir,
      '--replace',
    ]);

    t.like(ended, { exitCode: 0, stderr: '' });
    t.deepEqual(ownersIn(place.dataDir), [nobody]);
  },
);
