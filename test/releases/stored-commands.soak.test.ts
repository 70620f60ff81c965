/**
 * Tests the `balsa log` and `balsa snapshot` commands on data that earlier releases have stored.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { type ClusterOptions, createCluster } from '../../src/index.ts';
import { balsaHere } from '../cli/in-process.ts';
import { bytesIn, contentsOf, listMachine, unpack } from './fixtures/stored.ts';

async function contentsIn(options: ClusterOptions): Promise<unknown> {
  await using cluster = await createCluster({ threads: 0, ...options });
  return await contentsOf(cluster);
}

const formats = [
  ['015d181-killed', 1, {}],
  ['8a61e6b-json', 2, { codec: 'json' }],
] as const;

for (const [name, format, options] of formats) {
  test.serial(
    `log verify, log inspect and snapshot export read data format ${format} without upgrading it`,
    async (t) => {
      const { folder, dataDir, expected } = unpack(t, name);
      const before = bytesIn(dataDir);
      const file = join(folder, 'new.balsa');

      const verified = await balsaHere(['log', 'verify', dataDir]);
      const inspected = await balsaHere(['log', 'inspect', join(dataDir, 'n2'), '--json']);
      const exported = await balsaHere(['snapshot', 'export', file, '--data-dir', dataDir]);

      t.is(verified.stdout.split(`data format ${format}`).length, 4);
      t.like(JSON.parse(inspected.stdout.trim().split('\n').at(-1) ?? ''), { format });
      t.regex(exported.stdout, /includes every acknowledged write/);
      t.deepEqual(await contentsIn({ restoreFrom: file, ...options }), expected);
      t.deepEqual(bytesIn(dataDir), before);
    },
  );

  test.serial(
    `a node that is rebuilt from nodes in data format ${format} has all the data`,
    async (t) => {
      const { dataDir, expected } = unpack(t, name);
      const [n1 = '', n2 = '', n3 = ''] = ['n1', 'n2', 'n3'].map((node) => join(dataDir, node));
      rmSync(n2, { recursive: true });
      const before = bytesIn(n3);

      t.is((await balsaHere(['log', 'rebuild', n2, n1, n3])).exitCode, 0);

      t.deepEqual(bytesIn(n3), before);
      rmSync(n3, { recursive: true });
      t.deepEqual(await contentsIn({ dataDir, ...options }), expected);
    },
  );
}

test.serial(
  'exporting a format 1 state machine includes only its snapshot, and the output says so',
  async (t) => {
    const { folder, dataDir, expected } = unpack(t, '015d181-machine');
    const file = join(folder, 'new.balsa');

    const words = ['snapshot', 'export', file, '--data-dir', dataDir, '--allow-stale'];
    const { stdout } = await balsaHere(words);

    const index = Number(
      /up to log index (\d+) to .*\. Later writes are not included/.exec(stdout)?.[1],
    );
    const saved = (expected as [string, number][]).filter(([, at]) => at <= index);
    t.true(saved.length > 0);
    t.deepEqual(await contentsIn({ restoreFrom: file, stateMachine: listMachine }), saved);
  },
);

test.serial(
  "import --replace replaces a stopped cluster's state with a file, and keeps its node ids",
  async (t) => {
    const { folder, exported, expected } = unpack(t, '015d181-closed');
    const options = { dataDir: join(folder, 'own'), nodes: ['a', 'b'], threads: 0 };
    const command = ['snapshot', 'import', exported, '--data-dir', options.dataDir, '--replace'];
    {
      await using cluster = await createCluster(options);
      await cluster.set('replaced', 1);
      t.regex((await balsaHere(command)).stderr, /RAFT_STORAGE_LOCKED/);
    }

    const { stdout } = await balsaHere(command);

    t.regex(stdout, /Restored .* to .* \(\d+ bytes, 2 nodes\)/);
    t.deepEqual(await contentsIn(options), expected);
  },
);

test.serial(
  'import --replace works on a format 1 cluster with a lost node, and on a missing directory',
  async (t) => {
    const { folder, exported, expected } = unpack(t, '015d181-closed');
    const old = unpack(t, '015d181-imported').dataDir;
    rmSync(join(old, 'n1'), { recursive: true });

    for (const dataDir of [old, join(folder, 'missing')]) {
      await balsaHere(['snapshot', 'import', exported, '--data-dir', dataDir, '--replace']);

      t.is((await balsaHere(['log', 'verify', dataDir])).stdout.match(/entries/g)?.length, 3);
      t.deepEqual(await contentsIn({ dataDir }), expected);
    }
  },
);

test.serial('import --replace rejects a file written for other state machines', async (t) => {
  const [store, machine] = [unpack(t, '015d181-closed'), unpack(t, '015d181-machine')];

  for (const [{ exported }, { dataDir }] of [
    [store, machine],
    [machine, store],
  ] as const) {
    const before = bytesIn(dataDir);
    const ended = await balsaHere([
      'snapshot',
      'import',
      exported,
      '--data-dir',
      dataDir,
      '--replace',
    ]);

    t.regex(ended.stderr, /RAFT_WRONG_MACHINE/);
    t.deepEqual(bytesIn(dataDir), before);
  }
});
