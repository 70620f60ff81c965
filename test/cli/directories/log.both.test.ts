/** Tests `balsa log verify`, `inspect` and `rebuild` on the data directory of a closed cluster. */
import { cpSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { createCluster } from '../../../src/index.ts';
import { damageLog, directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { balsaHere } from '../in-process.ts';

/** The directory of a cluster that has run and is closed. */
async function closedCluster(t: ExecutionContext, writes = 20): Promise<string> {
  const dataDir = directoryOf(t);
  await using cluster = await createCluster({ dataDir, threads: 0 });
  for (let at = 0; at < writes; at += 1) await cluster.set(`k${at}`, at);
  await cluster.waitForConverged();
  return dataDir;
}

test.serial(
  'balsa log verify checks every node, and reports a corrupt record with its offset and exit code 1 @slow',
  async (t) => {
    const dataDir = await closedCluster(t);

    const sound = await balsaHere(['log', 'verify', dataDir]);
    t.is(sound.exitCode, 0, sound.stderr);
    t.regex(
      sound.stdout,
      /n1: n1, term \d+, voted for .*, entries 1 to 2\d, snapshot index 0, 1 segment\n/,
    );
    t.is(sound.stdout.trim().split('\n').length, 3);

    damageLog(join(dataDir, 'n2'));
    const damaged = await balsaHere(['log', 'verify', join(dataDir, 'n2')]);
    t.is(damaged.exitCode, 1);
    t.regex(
      damaged.stderr,
      /RAFT_STORAGE_CORRUPT: .*n2\/0000000001\.wal is corrupt at offset \d+: a log record that/,
    );
  },
);

test.serial(
  'balsa log inspect prints every record, in human-readable form and as JSON lines',
  async (t) => {
    const dataDir = await closedCluster(t);
    const directory = join(dataDir, 'n1');

    const text = await balsaHere(['log', 'inspect', directory]);
    const json = await balsaHere(['log', 'inspect', directory, '--json']);

    t.regex(text.stdout, /^1:32 +head +previousEnd 0/);
    t.regex(text.stdout, /entry +index 1, term \d+, kind noop/);
    const lines = json.stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
    const entries = lines.filter(({ type }) => type === 'entry');
    t.deepEqual(entries.map(({ fields }) => fields.index).slice(0, 3), [1, 2, 3]);
    t.is(lines.at(-1).nodeId, 'n1');
  },
);

test.serial(
  'balsa log rebuild recreates a deleted node directory, and the node then rejoins the cluster @slow',
  async (t) => {
    const dataDir = await closedCluster(t);
    const [n1, n2, n3] = ['n1', 'n2', 'n3'].map((node) => join(dataDir, node)) as [
      string,
      string,
      string,
    ];
    rmSync(n2, { recursive: true });

    const rebuilt = await balsaHere(['log', 'rebuild', n2, n1, n3]);

    t.is(rebuilt.exitCode, 0, rebuilt.stderr);
    t.regex(
      rebuilt.stdout,
      /Rebuilt n2 in .*n2 from .*, with entries up to index \d+ and term \d+/,
    );
    await using cluster = await createCluster({ dataDir });
    const { index } = await cluster.set('after', 1);
    await cluster.waitForApplied(index, { nodes: cluster.nodes });
    t.truthy((await cluster.waitForConverged()).digest);
    t.is(await cluster.get('k19'), 19);
    t.true(cluster.status().nodes.every(({ failure }) => failure === undefined));
  },
);

soak(
  "balsa log rebuild moves a damaged node's files to a set-aside folder instead of deleting them",
  async (t) => {
    const dataDir = await closedCluster(t);
    const [n1, n2, n3] = ['n1', 'n2', 'n3'].map((node) => join(dataDir, node)) as [
      string,
      string,
      string,
    ];
    damageLog(n3);

    const rebuilt = await balsaHere(['log', 'rebuild', n3, n1, n2]);

    t.is(rebuilt.exitCode, 0, rebuilt.stderr);
    t.true(readdirSync(join(n3, 'set-aside-1')).includes('0000000001.wal'));
    await using cluster = await createCluster({ dataDir });
    t.is(await cluster.get('k0'), 0);
  },
);

soak(
  'balsa log rebuild fails unless it is given all other nodes and the cluster is closed',
  async (t) => {
    const dataDir = await closedCluster(t);
    const [n1, n2, n3] = ['n1', 'n2', 'n3'].map((node) => join(dataDir, node)) as [
      string,
      string,
      string,
    ];

    for (const others of [[n1], [n1, n1], [n1, join(dataDir, 'nowhere')]]) {
      const refused = await balsaHere(['log', 'rebuild', n2, ...others]);
      t.true(refused.exitCode !== 0, others.join());
      t.regex(refused.stderr, /RAFT_/);
    }
    t.is((await balsaHere(['log', 'inspect', join(dataDir, 'nowhere')])).exitCode, 2);

    await using cluster = await createCluster({ dataDir });
    const refused = await balsaHere(['log', 'rebuild', n2, n1, n3]);
    t.regex(refused.stderr, /RAFT_STORAGE_LOCKED/);
    t.is(await cluster.get('k0'), 0);
  },
);

const losses: Readonly<Record<string, (node: (id: string) => string, other: string) => void>> = {
  'is gone': (node) => rmSync(node('n2'), { recursive: true }),
  'was renamed': (node) => renameSync(node('n2'), node('n2.bak')),
  'has lost its identity': (node) => rmSync(join(node('n2'), 'identity.json')),
  'has lost its log': (node) => rmSync(join(node('n2'), '0000000001.wal')),
  'is a copy of another node': (node) => cpSync(node('n1'), node('n2'), { recursive: true }),
  'belongs to another cluster': (node, other) =>
    cpSync(join(other, 'n2'), node('n2'), { recursive: true }),
};

for (const [what, lose] of Object.entries(losses)) {
  soak(`balsa log verify names a node that ${what}, and checks the others`, async (t) => {
    const dataDir = await closedCluster(t, 1);
    lose((id) => join(dataDir, id), await closedCluster(t, 1));

    const { exitCode, stdout, stderr } = await balsaHere(['log', 'verify', dataDir]);

    t.is(exitCode, 1);
    t.regex(stderr, /^balsa: RAFT_STORAGE_(?:LOST|CORRUPT): [^\n]*\/n2\b[^\n]*\n$/);
    t.regex(stdout, /n3: n3, term/);
  });
}

soak('balsa log verify fails for a node directory without identity.json', async (t) => {
  const directory = join(await closedCluster(t, 1), 'n1');
  rmSync(join(directory, 'identity.json'));

  t.is((await balsaHere(['log', 'verify', directory])).exitCode, 1);
});
