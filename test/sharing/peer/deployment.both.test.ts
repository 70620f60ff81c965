/**
 * Tests that other processes on a shared store's directory cannot break the application: a
 * different release, a process run as root, or a CLI command. `copyAtRest()` makes the temporary
 * copy of a closed directory on which a read-only command can work.
 */
import { once } from 'node:events';
import { chownSync, lstatSync, mkdirSync, readdirSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { createCluster } from '../../../src/cluster/create-cluster.ts';
import { copyAtRest } from '../../../src/storage/directory/directory-copy.ts';
import { lineWith, start } from '../../cli/balsa.ts';
import { soak, test } from '../../support/soak.ts';
import { machineOf } from './puppet.ts';

let modules = 0;

/** The options of a release whose machine has these fields. */
function releaseOf(dataDir: string, fields: object) {
  modules += 1;
  const path = join(dirname(dataDir), `machine-${modules}.mjs`);
  const methods = 'apply: () => 1, query: () => 1, snapshot: () => Buffer.alloc(0), restore() {}';
  const made = `{ ${methods}, ...${JSON.stringify(fields)} }`;
  writeFileSync(path, `export const createStateMachine = () => (${made});`);
  return { machines: { sum: pathToFileURL(path) } };
}

for (const threads of [0, 1]) {
  const register = threads === 0 ? test.serial : soak;
  register(
    `a process cannot join unless its state machine could take over from the host's (threads: ${threads}) @slow`,
    async (t) => {
      const { dataDir, open, fork } = machineOf(t, { size: 1, threads });
      const first = releaseOf(dataDir, { name: 'sum', version: 1 });
      const host = await (threads === 0 ? open(first) : fork(first));
      const join = (fields: object) => open(releaseOf(dataDir, fields));
      const wrong = 'RAFT_WRONG_MACHINE';

      await t.throwsAsync(join({ name: 'other', version: 1 }), { code: wrong, message: /'other'/ });
      await t.throwsAsync(join({ name: 'sum', version: 2 }), { code: wrong, message: /replays/ });
      await t.throwsAsync(join({ name: 'sum', apply: 0 }), { code: 'RAFT_MACHINE_FAILED' });

      const next = await join({ name: 'sum', version: 2, replays: [1] });
      await next.machine('sum').submit(1);
      await ('kill' in host ? host.kill() : host.close());
      t.is((await next.machine('sum').submit(1)).result, 1);
    },
  );
}

soak(
  "a process that cannot see any node's directory gets a BALSA_CANNOT_HOST warning when it joins",
  async (t) => {
    const { dataDir, open } = machineOf(t, { size: 1 });
    const paths = { n1: `${dataDir}-1` };
    const host = await open({ dataDir: paths });
    await host.replaceNode('n1', { dataDir: `${dataDir}-2` });
    const warned = once(process, 'warning');
    // As in a container that has only the first directory.
    renameSync(`${dataDir}-2`, `${dataDir}-hidden`);

    await open({ dataDir: paths });

    renameSync(`${dataDir}-hidden`, `${dataDir}-2`);
    t.like((await warned)[0], { code: 'BALSA_CANNOT_HOST' });
  },
);

if (process.geteuid?.() === 0) {
  test.serial(
    "files that root creates in another user's data directory are owned by that user @slow",
    async (t) => {
      const { dataDir, open } = machineOf(t, { size: 1, threads: 0 });
      const restored = `${dataDir}-restored`;
      for (const path of [dataDir, restored]) {
        mkdirSync(path);
        chownSync(path, 65_534, 65_534);
      }
      const backup = join(dataDir, 'backup');

      const store = await open();
      await store.set('a', 1);
      await store.close();
      const cluster = await createCluster({ dataDir, threads: 0 });
      await cluster.exportSnapshot(backup);
      await cluster.close();
      await (await createCluster({ dataDir: restored, restoreFrom: backup, threads: 0 })).close();

      const ofRoot = (path: string) =>
        readdirSync(path, { recursive: true }).filter(
          (name) => lstatSync(join(path, name)).uid === 0,
        );
      t.deepEqual([ofRoot(dataDir), ofRoot(restored)], [['backup'], []]);
    },
  );
}

soak(
  'a suspended balsa watch on a closed directory does not keep the application from starting',
  async (t) => {
    const { dataDir, open } = machineOf(t, { size: 1 });
    await (await open()).close();
    const watch = start(['watch', '--limit', '1', '--data-dir', dataDir]);
    t.teardown(() => watch.process.kill('SIGKILL'));
    await lineWith(watch, 'Watching', 'stderr');
    watch.process.kill('SIGSTOP');

    const store = await open();
    await store.set('a', 1);

    watch.process.kill('SIGCONT');
    t.true(store.isHost);
    t.like(JSON.parse((await watch.ended).stdout), { key: 'a', value: 1 });
  },
);

test.serial(
  'copyAtRest() holds no lock, and fails if the store is open or its files change during the copy @slow',
  async (t) => {
    const { dataDir, open } = machineOf(t, { size: 1, threads: 0 });
    const n1 = join(dataDir, 'n1');
    await (await open()).close();

    await using _copy = await copyAtRest({ n1 });
    const store = await open();
    await t.throwsAsync(copyAtRest({ n1 }), { code: 'RAFT_STORAGE_LOCKED' });
    await store.close();

    // The list of nodes is read before the copy, for it, and after it.
    let reads = 0;
    const changing = {
      get n1() {
        reads += 1;
        if (reads === 2) writeFileSync(join(n1, 'late.wal'), '');
        return n1;
      },
    };
    await t.throwsAsync(copyAtRest(changing), { code: 'RAFT_STORAGE_LOCKED' });
  },
);
