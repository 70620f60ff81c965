/**
 * Tests a state machine's `version` and `replays`: one version's commands are never silently
 * replayed by another version. `replays` lists the earlier versions whose commands a state machine
 * can apply. Replay is needed after a crash, whereas a clean close saves a snapshot.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { createCluster } from '../../../src/index.ts';
import { balsaHere } from '../../cli/in-process.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';

function open(dataDir: string | undefined, query: string, options: object = {}) {
  const stateMachine = new URL(`../fixtures/sum-machine.ts?${query}`, import.meta.url);
  return createCluster({ dataDir, stateMachine, threads: 0, tickMs: 50, ...options });
}

/** Leaves the command 5 in the logs, and in no snapshot. */
async function killed(dataDir: string, query: string): Promise<void> {
  await using cluster = await open(dataDir, query);
  await cluster.submit(5);
  await cluster.waitForConverged();
  for (const id of cluster.nodes) await cluster.crash(id, { restart: false });
}

test.serial(
  'after a clean close, the next version restores the state from a snapshot, also on a new node @slow',
  async (t) => {
    const dataDir = directoryOf(t);
    {
      await using first = await open(dataDir, 'version=1', { threads: 3 });
      await first.crash('n3', { restart: false });
      await first.submit(5);
    }

    await using second = await open(dataDir, 'version=2');
    await second.submit(10);
    await second.addNode();

    t.is(await second.query('restored from', { node: 'n1' }), '1');
    for (const node of second.nodes) t.is(await second.query('sum', { node }), 25);
  },
);

soak(
  'after the nodes crash, a different version is rejected until the old one has opened and closed the store',
  async (t) => {
    const dataDir = directoryOf(t);
    await killed(dataDir, 'version=1');

    for (const query of ['version=2', '']) {
      await t.throwsAsync(open(dataDir, query), {
        code: 'RAFT_WRONG_MACHINE',
        message: /version .1/,
      });
    }
    t.is((await balsaHere(['set', 'key', 'value', '--data-dir', dataDir])).stderr, '');
    await (await open(dataDir, 'version=1')).close();

    await using cluster = await open(dataDir, 'version=2');
    t.deepEqual([await cluster.query('sum'), await cluster.get('key')], [5, 'value']);
  },
);

test.serial(
  "a version replays the versions it lists, and is given each command's version @slow",
  async (t) => {
    const dataDir = directoryOf(t);
    await killed(dataDir, 'version=2');

    await using cluster = await open(dataDir, 'version=3&replays=2');
    await cluster.submit(100);

    t.is(await cluster.query('sum'), 310);
  },
);

test.serial(
  'a state machine that gains its first version is rejected if its commands have no receipts @slow',
  async (t) => {
    const dataDir = directoryOf(t);
    await killed(dataDir, '');
    for (const id of ['n1', 'n2', 'n3']) rmSync(join(dataDir, id, 'machines.receipts'));

    await t.throwsAsync(open(dataDir, 'version=2'), { code: 'RAFT_WRONG_MACHINE' });
  },
);

soak(
  'a node that was down when the old version closed fails to start, and can be replaced',
  async (t) => {
    const dataDir = directoryOf(t);
    {
      await using first = await open(dataDir, 'version=1');
      await first.submit(5);
      await first.waitForConverged();
      await first.crash('n3', { restart: false });
    }

    await using second = await open(dataDir, 'version=2');
    t.is(second.status().nodes[2].failure?.code, 'RAFT_WRONG_MACHINE');
    await second.replaceNode('n3');

    t.is(await second.query('sum', { node: 'n4' }), 5);
  },
);

test.serial('an export tells the next state machine version which version wrote it', async (t) => {
  const file = join(directoryOf(t), 'export');
  await using first = await open(':memory:', 'version=1');
  await first.submit(5);
  await first.exportSnapshot(file);

  await using restored = await open(':memory:', 'version=2', { restoreFrom: file });

  t.is(await restored.query('restored from'), '1');
});

test.serial('names and versions too long for a log entry are rejected at startup', async (t) => {
  const opening = open(':memory:', `version=${'1'.repeat(4_000)}`, { entryBytesMax: 4_096 });

  await t.throwsAsync(opening, { code: 'RAFT_INVALID_OPTION', message: /entryBytesMax/ });
});
