/**
 * Tests the `threads` option, with which nodes share a worker thread or run on the caller's thread.
 * With `threads: 0`, nodes must not block the caller's thread with disk I/O, such as an fsync. The
 * `worker` option names the module that the threads run, such as `balsa/worker`.
 */

import { once } from 'node:events';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { Worker } from 'node:worker_threads';
import type { ExecutionContext } from 'ava';
import { type Cluster, createCluster } from '../../src/index.ts';
import { directoryOf } from '../support/directory.ts';
import { soak, test } from '../support/soak.ts';

const quick = { electionTimeout: { minMs: 100, maxMs: 200 }, heartbeatMs: 30 };

for (const threads of [0, 1]) {
  const where = threads === 0 ? "on the caller's thread" : 'on one thread';

  test.serial(
    `${where}, pause and crash affect only one node, which catches up afterwards`,
    async (t) => {
      await using cluster = await createCluster({ ...quick, threads });
      await cluster.set('k', 1);
      const [first] = await cluster.pause(await cluster.waitForLeader());
      const before = cluster.status().nodes.find(({ id }) => id === first);

      await cluster.set('k', 2);

      t.not(cluster.leaderId, first);
      const { lastApplied } = cluster.status().nodes.find(({ id }) => id === first) ?? {};
      t.is(lastApplied, before?.lastApplied, 'a paused node does nothing');
      cluster.resume(first as string);
      await cluster.waitForConverged();
      const [second] = await cluster.crash(await cluster.waitForLeader(), { restart: false });
      await cluster.set('k', 3);
      await cluster.restart(second as string);
      await cluster.waitForConverged();
      t.is(await cluster.get('k', { node: second as string, consistency: 'stale' }), 3);
    },
  );

  soak(`${where}, all nodes can die simultaneously without losing data`, async (t) => {
    await using cluster = await createCluster({ ...quick, threads });
    for (let round = 1; round <= 5; round += 1) {
      await cluster.set('round', round);
      await cluster.crash('all');
      t.is(await cluster.get('round'), round);
    }
  });

  soak(
    `${where}, writes on disk survive a crash and a reopen, and a leader with a failing disk is replaced`,
    async (t) => {
      const options = { ...quick, threads, dataDir: directoryOf(t) };
      const reopened = async (use: (cluster: Cluster) => Promise<void>): Promise<void> => {
        await using cluster = await createCluster(options);
        await use(cluster);
      };
      await reopened(async (cluster) => {
        await cluster.set('a', 1);
        await cluster.crash(await cluster.waitForLeader());
        await cluster.set('b', 2);
      });
      await reopened(async (cluster) => {
        t.deepEqual(await cluster.getMany(['a', 'b']), [1, 2]);
        const [leader] = await cluster.disk('leader', { errorChance: 1 });
        await cluster.set('c', 3);
        t.not(cluster.leaderId, leader, 'a node whose disk fails is ended');
      });
    },
  );

  soak(`${where}, a custom state machine applies commands`, async (t) => {
    const stateMachine = new URL('./fixtures/ledger-machine.ts', import.meta.url);
    await using cluster = await createCluster({ ...quick, threads, stateMachine });

    t.like(await cluster.submit({ kind: 'add', by: 2 }), { result: { total: 2 } });
  });

  soak(
    `${where}, a state machine that fails to load rejects the start with its error`,
    async (t) => {
      const stateMachine = new URL('data:text/javascript,throw new Error("spoilt")');

      await t.throwsAsync(createCluster({ threads, stateMachine }), {
        code: 'RAFT_MACHINE_FAILED',
        message: /spoilt/,
      });
    },
  );
}

soak('with threads: 0, a stalled disk blocks neither the caller nor the other nodes', async (t) => {
  await using cluster = await createCluster({ ...quick, threads: 0, dataDir: directoryOf(t) });
  await cluster.set('k', 1);

  await cluster.disk('leader', { stallChance: 1, stallMs: 3_600_000 });

  for (let value = 2; value < 50; value += 1) await cluster.set('k', value);
  t.is(await cluster.get('k'), 49);
});

/** Replaces functions of `node:fs` in this thread, until the test ends. */
function replaceInFs(t: ExecutionContext, functions: object): void {
  const originals = Object.keys(functions).map((name) => [name, Reflect.get(fs, name)]);
  const install = (chosen: object): void => {
    Object.assign(fs, chosen);
    syncBuiltinESMExports();
  };
  install(functions);
  t.teardown(() => install(Object.fromEntries(originals)));
}

soak(
  'with threads: 0, a start, export, close or restore never calls fsync synchronously',
  async (t) => {
    const folder = directoryOf(t);
    const backup = `${folder}/backup`;
    const wait = (): void => t.fail(new Error('a sync blocked the thread').stack);
    replaceInFs(t, { fsyncSync: wait, fdatasyncSync: wait });
    const first = { dataDir: `${folder}/first` };
    const restored = { dataDir: `${folder}/second`, restoreFrom: backup };

    for (const [at, options] of [first, first, restored].entries()) {
      await using cluster = await createCluster({ ...options, threads: 0 });
      t.is(await cluster.increment('starts'), at + 1);
      await cluster.exportSnapshot(backup);
    }
  },
);

soak(
  'a first start, an export and a restore fail with RAFT_STORAGE_FAILED if an fsync fails',
  async (t) => {
    const folder = directoryOf(t);
    const restoreFrom = `${folder}/backup`;
    await using cluster = await createCluster({ threads: 0 });
    await cluster.exportSnapshot(restoreFrom);
    const fdatasync = (_: number, done: (error: Error) => void): unknown =>
      setImmediate(done, new Error('EIO'));
    replaceInFs(t, { fdatasync });
    const failed = { code: 'RAFT_STORAGE_FAILED', message: /EIO/ };

    await t.throwsAsync(cluster.exportSnapshot(`${folder}/other`), failed);
    t.deepEqual(fs.readdirSync(folder), ['backup']);
    await t.throwsAsync(createCluster({ dataDir: `${folder}/new` }), failed);
    await t.throwsAsync(createCluster({ dataDir: `${folder}/restored`, restoreFrom }), failed);
  },
);

test.serial(
  'an fsync that fails during close() is reported in a storage-failed event that names the directory',
  async (t) => {
    const dataDir = directoryOf(t);
    const cluster = await createCluster({ size: 1, threads: 0, dataDir });
    const messages: string[] = [];
    cluster.on('storage-failed', ({ message }) => messages.push(message));
    const fdatasync = (_: number, done: (error: Error) => void): unknown =>
      setImmediate(done, new Error('EIO'));
    await cluster.set('k', 1);
    replaceInFs(t, { fdatasync });

    await cluster.close();

    t.is(messages.length, 1);
    t.true(messages[0]?.includes(dataDir), messages[0]);
  },
);

for (const [sync, when, status, files] of [
  ['fdatasync', 'before', 'rejected', []],
  ['fsync', 'after', 'fulfilled', ['backup']],
] as const) {
  test.serial(
    `an export's promise is ${status} if the caller aborts ${when} the file is renamed to its final name`,
    async (t) => {
      const folder = directoryOf(t);
      await using cluster = await createCluster({ size: 1, threads: 0 });
      const aborter = new AbortController();
      const abort = (_: number, done: () => void): void => {
        aborter.abort();
        // The node responds to this call only after it has seen the abort.
        void cluster.inspect('n1').then(() => done());
      };
      replaceInFs(t, { [sync]: abort });

      const exporting = cluster.exportSnapshot(`${folder}/backup`, { signal: aborter.signal });

      t.like(await Promise.allSettled([exporting]), [{ status }]);
      t.deepEqual(fs.readdirSync(folder), [...files]);
    },
  );
}

soak(
  'a node that is crashed while it is reading its directory at startup does not go on to open its files',
  async (t) => {
    await using cluster = await createCluster({ size: 1, threads: 0, dataDir: directoryOf(t) });
    const { readdir } = fs.promises;
    t.teardown(() => Object.assign(fs.promises, { readdir }));
    const reading = new Promise<(entries: []) => void>((resolve) => {
      Object.assign(fs.promises, { readdir: () => new Promise(resolve) });
    });
    const starting = t.throwsAsync(cluster.restart('n1'));
    const endReading = await reading;
    await cluster.crash('n1', { restart: false });
    await starting;
    const { openSync } = fs;
    const opened: unknown[] = [];
    const open: typeof openSync = (path, ...rest) => {
      opened.push(path);
      return openSync(path, ...rest);
    };
    replaceInFs(t, { openSync: open });

    endReading([]);
    await new Promise((resolve) => setImmediate(resolve));

    t.deepEqual(opened, []);
  },
);

soak('a shared thread that is stuck in an endless loop can be crashed and closed', async (t) => {
  const machine = `export const createStateMachine = () => ({
    apply() {},
    query(isStuck) { while (isStuck); return 'free'; },
    snapshot: () => new Uint8Array(),
    restore() {},
  })`;
  const stateMachine = new URL(`data:text/javascript,${encodeURIComponent(machine)}`);
  await using cluster = await createCluster({ ...quick, threads: 1, stateMachine });
  const getStuck = (): Promise<unknown> =>
    t.throwsAsync(cluster.query(true, { timeoutMs: 500 }), { code: 'RAFT_TIMEOUT' });

  await getStuck();
  await cluster.crash('n1');
  t.is(await cluster.query(false), 'free');
  await getStuck();
  await cluster.close();
});

soak(
  'a shared thread whose worker module throws fails the start with RAFT_WORKER_FAILED',
  async (t) => {
    const worker = new URL('data:text/javascript,throw new Error("no such worker")');

    await t.throwsAsync(createCluster({ threads: 1, worker }), {
      code: 'RAFT_WORKER_FAILED',
      message: /no such worker/,
    });
  },
);

for (const threads of [0, 1, 2]) {
  soak(`with balsa/worker as the worker module, two nodes run on ${threads} threads`, async (t) => {
    const worker = new URL(import.meta.resolve('balsa/worker'));
    await using cluster = await createCluster({ size: 2, threads, worker });

    t.is(await cluster.increment('k'), 1);
  });
}

test.serial('a configuration with more threads than nodes is rejected', async (t) => {
  await t.throwsAsync(createCluster({ threads: 4 }), { code: 'RAFT_INVALID_OPTION' });
});

soak(
  'a thread shared by several nodes never blocks in Atomics.wait, while a dedicated thread does',
  async (t) => {
    const stateMachine = new URL('./fixtures/wait-machine.ts', import.meta.url);
    const waitsWith = async (threads: number): Promise<unknown> => {
      await using cluster = await createCluster({ threads, stateMachine, dataDir: directoryOf(t) });
      await cluster.set('k', 1);
      return await cluster.query(null);
    };

    t.is(await waitsWith(1), 0);
    t.is(await waitsWith(2), 0);
    t.not(await waitsWith(3), 0, 'the thread of a single node does block');
  },
);

test.serial(
  "a client thread that is given a removed node's internal id can reach the remaining nodes @slow",
  async (t) => {
    await using cluster = await createCluster({ ...quick, size: 2, threads: 1 });
    await cluster.removeNode('n1');
    const ids = [];

    // The id is free a moment after the removal, and a new client takes the id that was freed last.
    while (!ids.includes(1)) {
      const workerData = { port: await cluster.port() };
      const thread = new Worker(new URL('fixtures/pinging-thread.ts', import.meta.url), {
        workerData,
      });
      t.teardown(() => thread.terminate());
      ids.push(...(await once(thread, 'message')));
    }

    t.is(await cluster.get('pings'), ids.length);
  },
);
