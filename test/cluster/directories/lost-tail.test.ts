/**
 * Tests a cleanly closed store in which the end of some nodes' logs has been overwritten with zeros.
 * The store has no state machine and is small, so it has no snapshot.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { createCluster } from '../../../src/index.ts';
import { balsaHere } from '../../cli/in-process.ts';
import { directoryOf } from '../../support/directory.ts';

const writes = 20;

/** Creates the store, and erases the log of the first `damaged` nodes from the last write on. */
async function storeWithLostTails(t: ExecutionContext, size: number, damaged: number) {
  const options = { dataDir: join(directoryOf(t), 'data'), size, threads: 0 };
  const cluster = await createCluster(options);
  for (let at = 1; at <= writes; at += 1) await cluster.set(`key ${at}`, at);
  await cluster.close();
  const paths = Array.from({ length: damaged }, (_, at) => {
    return join(options.dataDir, `n${at + 1}`, '0000000001.wal');
  });
  for (const path of paths) {
    const bytes = readFileSync(path);
    // A node that was behind at the close lacks the last write, and loses its last records instead.
    const start = bytes.indexOf(`key ${writes}`);
    writeFileSync(path, bytes.fill(0, start < 0 ? bytes.findLastIndex(Boolean) - 64 : start));
  }
  return { options, logs: () => paths.map((path) => readFileSync(path)) };
}

for (const [size, damaged, tag] of [
  [1, 1, ''],
  [3, 2, ' @slow'],
  [3, 3, ' @slow'],
] as const) {
  test.serial(
    `if ${damaged} of ${size} logs have lost their end, the store opens only after "member recover"${tag}`,
    async (t) => {
      const { options, logs } = await storeWithLostTails(t, size, damaged);
      const { dataDir } = options;
      const before = logs();

      const refusal = { code: 'RAFT_STORAGE_CORRUPT', message: /balsa member recover/ };
      await t.throwsAsync(async () => (await createCluster(options)).close(), refusal);
      const backup = join(dataDir, '..', 'backup');
      const exported = await balsaHere(['snapshot', 'export', backup, '--data-dir', dataDir]);
      t.not(exported.exitCode, 0);
      t.true(logs().every((log, at) => log.equals(before[at])));

      const recovery = ['member', 'recover', '--data-dir', dataDir, '--accept-data-loss'];
      t.like(await balsaHere(recovery), { exitCode: 0 });
      await using cluster = await createCluster(options);
      t.is(await cluster.get('key 1'), 1);
    },
  );
}

test.serial('if one of three logs has lost its end, only that node stays down @slow', async (t) => {
  const { options } = await storeWithLostTails(t, 3, 1);

  await using cluster = await createCluster(options);

  t.is(await cluster.count(), writes);
  t.is(cluster.status().nodes[0]?.failure?.code, 'RAFT_STORAGE_CORRUPT');
});
