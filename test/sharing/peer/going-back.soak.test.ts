/**
 * Tests that a client process's watch fails, instead of waiting forever, when the shared store is
 * rolled back to a revision before the one that the watch has reached.
 */
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { createCluster } from '../../../src/index.ts';
import { balsaHere } from '../../cli/in-process.ts';
import { directoryOf } from '../../support/directory.ts';
import { machineOf } from './puppet.ts';

/**
 * Freezes a client process whose watch has seen 20 more writes than the copy and the backup
 * contain.
 */
async function frozenWatcher(t: ExecutionContext) {
  const machine = machineOf(t, { size: 1 });
  const [copy, backup] = [join(directoryOf(t), 'copy'), join(directoryOf(t), 'backup')];
  const cluster = await createCluster({ dataDir: machine.dataDir, size: 1, threads: 0 });
  const { revision } = await cluster.set('a', 0);
  await cluster.exportSnapshot(backup);
  await cluster.close();
  cpSync(join(machine.dataDir, 'n1'), copy, { recursive: true });
  const host = await machine.fork();
  const guest = await machine.fork({ requestTimeoutMs: 2_000, retry: true });
  await guest.run(async (store, kept) => {
    kept.watch = store.watch('a');
    for (let value = 1; value <= 20; value += 1) {
      await store.set('a', value);
      await kept.watch.next();
    }
  });
  guest.child.kill('SIGSTOP');
  await host.kill();
  const next = (): Promise<unknown> => {
    guest.child.kill('SIGCONT');
    return guest.run(async (_, kept) => (await kept.watch.next()).value);
  };
  return { machine, guest, copy, backup, next, revision };
}

for (const host of ['another process', 'the watcher']) {
  test.serial(
    `a watch fails with RAFT_COMPACTED when ${host} opens an older copy of the store, and a new watch works`,
    async (t) => {
      const { machine, guest, copy, next, revision } = await frozenWatcher(t);
      rmSync(join(machine.dataDir, 'n1'), { recursive: true });
      cpSync(copy, join(machine.dataDir, 'n1'), { recursive: true });
      if (host === 'another process') await machine.open();

      const error = await t.throwsAsync(next);

      t.like(error, { code: 'RAFT_COMPACTED', details: { isRestored: true, revision } });
      const seen = await guest.run(async (store) => {
        const watch = store.watch('a');
        await store.set('a', 'new');
        return (await watch.next()).value;
      });
      t.like(seen, { revision: revision + 1 });
    },
  );
}

test.serial(
  'a watch fails with RAFT_STORAGE_LOST if the store was deleted and created again',
  async (t) => {
    const { machine, next } = await frozenWatcher(t);
    rmSync(machine.dataDir, { recursive: true });
    await machine.open();

    await t.throwsAsync(next, { code: 'RAFT_STORAGE_LOST' });
  },
);

test.serial(
  'a watch fails with RAFT_STORAGE_LOST if the store was replaced by a backup',
  async (t) => {
    const { machine, backup, next } = await frozenWatcher(t);
    const words = ['snapshot', 'import', backup, '--data-dir', machine.dataDir, '--replace'];
    t.like(await balsaHere(words), { exitCode: 0 });

    await t.throwsAsync(next, { code: 'RAFT_STORAGE_LOST' });
  },
);

test.serial(
  "a watch continues after a host failover, and a later watch's start revision is validated",
  async (t) => {
    const { machine, next } = await frozenWatcher(t);
    const host = await machine.open();
    const { revision } = await host.set('a', 21);
    const late = await machine.fork();
    const first = (since: number): Promise<unknown> =>
      late.run(async (store, _, since) => (await store.watch('a', { since }).next()).value, since);

    t.like(await first(revision - 1), { revision });
    t.like(await next(), { revision });
    await t.throwsAsync(first(revision + 1), { code: 'RAFT_INVALID_OPTION' });
  },
);
