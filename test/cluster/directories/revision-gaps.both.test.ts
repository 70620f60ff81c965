/**
 * Tests that revisions and fencing tokens are never reused when a store loses writes, for example
 * by being restored from a backup. The revision skips ahead, and reading or watching a revision in
 * the resulting gap fails with RAFT_COMPACTED.
 */
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { type Cluster, type ClusterOptions, createCluster } from '../../../src/index.ts';
import { skipEntry } from '../../../src/state-machine/commands/revision-skip.ts';
import { StateMachine } from '../../../src/state-machine/state-machine.ts';
import { balsaHere } from '../../cli/in-process.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';

const options = { threads: 0, requestTimeoutMs: 60_000 };

interface Paths {
  readonly dataDir: string;
  readonly backup: string;
  /** The files of n1 at the time of the backup. */
  readonly copy: string;
}

async function tokenOf(cluster: Cluster): Promise<number> {
  return await cluster.withLock('l', ({ token }) => token);
}

/** The key is 1 and 2 before the backup, and 3 after it. */
async function lose(t: ExecutionContext) {
  const [dataDir = '', backup = '', copy = ''] = ['data', 'backup', 'copy'].map((name) =>
    join(directoryOf(t), name),
  );
  const early = await createCluster({ ...options, dataDir });
  const { revision: first } = await early.set('a', 1);
  const { revision: kept } = await early.set('a', 2);
  await early.exportSnapshot(backup);
  await early.waitForConverged();
  await early.close();
  cpSync(join(dataDir, 'n1'), copy, { recursive: true });
  await using late = await createCluster({ ...options, dataDir });
  const { revision: lost } = await late.set('a', 3);
  return { dataDir, backup, copy, first, kept, lost, token: await tokenOf(late) };
}

async function succeed(...words: string[]): Promise<void> {
  const { exitCode, stderr } = await balsaHere(words);
  if (exitCode !== 0) throw new Error(stderr);
}

const ways: Record<string, (paths: Paths) => Promise<ClusterOptions>> = {
  'restoreFrom in memory': async ({ backup }) => ({ restoreFrom: backup }),
  'restoreFrom on disk': async ({ backup, dataDir }) => {
    rmSync(dataDir, { recursive: true });
    return { restoreFrom: backup, dataDir };
  },
  'snapshot import': async ({ backup, dataDir }) => {
    rmSync(dataDir, { recursive: true });
    await succeed('snapshot', 'import', backup, '--data-dir', dataDir);
    return { dataDir };
  },
  'snapshot import --replace': async ({ backup, dataDir }) => {
    await succeed('snapshot', 'import', backup, '--data-dir', dataDir, '--replace');
    return { dataDir };
  },
  'member recover': async ({ copy, dataDir }) => {
    rmSync(dataDir, { recursive: true });
    cpSync(copy, join(dataDir, 'n1'), { recursive: true });
    await succeed('member', 'recover', '--data-dir', dataDir, '--accept-data-loss');
    return { dataDir };
  },
};

for (const [at, [way, restore]] of Object.entries(ways).entries()) {
  (at === 0 ? test.serial : soak)(
    `after ${way}, revisions and fencing tokens skip ahead, and reads in the gap fail @slow`,
    async (t) => {
      const { first, kept, lost, token, ...paths } = await lose(t);

      await using cluster = await createCluster({ ...options, ...(await restore(paths)) });

      const early = cluster.watch('a', { since: lost });
      const { revision } = await cluster.atomic().commit();
      const gap = { code: 'RAFT_COMPACTED', details: { revision } };
      t.true(revision > token);
      t.like(await t.throwsAsync(early.next()), gap);
      for (const within of [lost, revision - 1]) {
        t.like(await t.throwsAsync(cluster.watch('a', { since: within }).next()), gap);
        t.like(await t.throwsAsync(cluster.get('a', { revision: within })), gap);
        t.like(await t.throwsAsync(cluster.count({}, { revision: within })), gap);
      }
      t.like(await cluster.entry('a'), { value: 2, revision: kept, createRevision: first });
      t.is(cluster.peek('a'), 2);
      t.is(await cluster.get('a', { revision: first }), 1);
      t.is(await tokenOf(cluster), revision + 1);
      await cluster.set('a', 4);
      for (const since of [kept, revision]) {
        await using watch = cluster.watch('a', { since });
        t.like((await watch.next()).value, { revision: revision + 2 });
      }
      await cluster.waitForConverged();
    },
  );
}

for (const place of ['memory', 'a data directory']) {
  test.serial(
    `a new store in ${place} does not accept a revision from the deleted store that it replaces`,
    async (t) => {
      const dataDir = join(directoryOf(t), 'data');
      const open = () =>
        createCluster({ ...options, size: 1, ...(place !== 'memory' && { dataDir }) });
      const old = await open();
      const { revision } = await old.set('a', 'old');
      const token = await tokenOf(old);
      await old.close();
      rmSync(dataDir, { recursive: true, force: true });

      await using cluster = await open();
      const early = cluster.watch('a', { since: revision });
      await cluster.set('a', 'new');

      t.false((await cluster.set('a', 'stale', { ifRevision: revision })).succeeded);
      t.true((await tokenOf(cluster)) > token);
      await cluster.set('a', 'newer');
      const gap = { code: 'RAFT_COMPACTED' };
      await t.throwsAsync(early.next(), gap);
      await t.throwsAsync(cluster.watch('a', { since: revision }).next(), gap);
      await t.throwsAsync(cluster.get('a', { revision }), gap);
    },
  );
}

test.serial(
  'watches and reads from before the first write still work after an export and restore',
  async (t) => {
    const restoreFrom = join(directoryOf(t), 'backup');
    const first = await createCluster({ ...options, size: 1 });
    const early = first.watch('a');
    await first.transaction(async (tx) => tx.set('a', await tx.count({})));
    t.like((await early.next()).value.changes, [{ value: 0 }]);
    await first.exportSnapshot(restoreFrom);
    await first.close();

    await using cluster = await createCluster({ ...options, size: 1, restoreFrom });
    const { createRevision } = await cluster.entry('a');

    t.is(await cluster.count({}, { revision: 1 }), 0);
    for (const since of [0, 1, createRevision - 1]) {
      await using watch = cluster.watch('a', { since });
      t.like((await watch.next()).value, { revision: createRevision });
    }
  },
);

soak(
  "each restore continues above the previous one's revisions, and earlier gaps survive in snapshots",
  async (t) => {
    const { backup, lost, first } = await lose(t);
    const again = join(directoryOf(t), 'again');
    await using one = await createCluster({ ...options, restoreFrom: backup });
    await one.set('a', 5);
    await one.exportSnapshot(again);
    const tokens = [await tokenOf(one)];

    for (const restoreFrom of [backup, again, again]) {
      await using cluster = await createCluster({ restoreFrom, requestTimeoutMs: 60_000 });
      const token = await tokenOf(cluster);
      const node = await cluster.addNode();
      for (const revision of [lost, ...tokens]) {
        await t.throwsAsync(cluster.get('a', { revision, node }), { code: 'RAFT_COMPACTED' });
      }
      t.is(await cluster.get('a', { revision: first, node }), 1);
      t.true(token > Math.max(...tokens));
      tokens.push(token);
    }
  },
);

soak(
  'after a compaction into the gap, RAFT_COMPACTED reports a revision that can be read',
  async (t) => {
    const { backup, first, lost } = await lose(t);
    await using cluster = await createCluster({ ...options, restoreFrom: backup });

    await cluster.compact(lost);

    const { details } = await t.throwsAsync(cluster.get('a', { revision: first }));
    t.is(await cluster.get('a', { revision: details.revision }), 2);
    t.is(cluster.peek('a'), 2);
  },
);

test('the revision skips to a value derived from the wall clock, or by a fixed step if the clock is implausible', (t) => {
  const machine = new StateMachine();
  const years = [1970, 2200, 2030, 2029];

  const revisions = years.map((year, index) => {
    const entry = skipEntry({ index, term: 1 }, Date.UTC(year, 0, 1));
    machine.apply({ bytes: entry.payload, start: 0, end: entry.byteLength }, entry);
    return machine.revision;
  });

  const in2030 = 1_826 * 86_400_000 * 4_000;
  t.deepEqual(revisions, [1 + 2 ** 40, 1 + 2 ** 41, in2030, in2030 + 2 ** 40]);
});

test.serial(
  'a watch from a future revision fails, even if writes immediately pass that revision',
  async (t) => {
    await using cluster = await createCluster(options);

    const { revision } = await cluster.set('a', 1);
    const watch = cluster.watch({}, { since: revision + 20 });
    await Promise.all(Array.from({ length: 30 }, (_, at) => cluster.set(`${at}`, at)));

    await t.throwsAsync(watch.next(), {
      code: 'RAFT_INVALID_OPTION',
      message: new RegExp(`latest revision is ${revision}\\.`),
    });
  },
);

soak(
  'a watch from a valid revision does not fail while nodes are replaying their logs or lagging',
  async (t) => {
    const { dataDir, token } = await lose(t);
    await using cluster = await createCluster({ ...options, dataDir, autostart: false });

    await using watch = cluster.watch('a', { since: token });
    await cluster.restart(['n1', 'n2']);
    const { revision } = await cluster.set('a', 4);
    await cluster.set('a', 5);
    await cluster.restart('n3');
    await using pinned = cluster.watch('a', { since: revision, node: 'n3' });

    t.like((await watch.next()).value, { revision });
    t.like((await pinned.next()).value, { revision: revision + 1 });
  },
);
