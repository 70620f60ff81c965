/**
 * Tests `peek()` and other reads from shared memory, while other threads change, kill or replace
 * the node whose memory is being read. `peek()` is a synchronous `get()`, which throws RAFT_TRY_GET
 * if it cannot read an up-to-date value.
 */
import { once } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { isRaftError } from '../../../src/base/errors.ts';
import { type Cluster, createCluster } from '../../../src/index.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import type { Peeked, PeekerData } from '../fixtures/peeking-thread.ts';

const quick = {
  electionTimeout: { minMs: 100, maxMs: 200 },
  heartbeatMs: 30,
  requestTimeoutMs: 60_000,
};
const tryGet = { code: 'RAFT_TRY_GET' };

/** Returns the key's value from `peek()`, or 'unreadable' if it cannot be read now. */
function glance(cluster: Cluster): unknown {
  try {
    return cluster.peek('count');
  } catch (error) {
    if (!isRaftError(error, 'RAFT_TRY_GET')) throw error;
    return 'unreadable';
  }
}

/** Each function injects a fault, and resolves to a function that heals it. */
const faults: Readonly<Record<string, (cluster: Cluster) => Promise<() => unknown>>> = {
  'is killed': async (cluster) => {
    await cluster.crash(await cluster.waitForLeader());
    return () => undefined;
  },
  'is cut off': async (cluster) => {
    const fault = cluster.isolate(await cluster.waitForLeader());
    return () => fault.release();
  },
  'is paused': async (cluster) => {
    const paused = await cluster.pause(await cluster.waitForLeader());
    return () => cluster.resume(paused);
  },
  'is restarted with all others': async (cluster) => {
    await cluster.restart('all');
    return () => undefined;
  },
};

for (const [what, hurt] of Object.entries(faults)) {
  soak(`no thread reads a stale value when the leader ${what}`, async (t) => {
    await using cluster = await createCluster(quick);
    const words = new Int32Array(new SharedArrayBuffer(8));
    const workerData: PeekerData = { port: await cluster.port(), words };
    const worker = new Worker(new URL('../fixtures/peeking-thread.ts', import.meta.url), {
      workerData,
    });
    t.teardown(() => worker.terminate());
    t.deepEqual(await once(worker, 'message'), ['ready']);
    let count = 0;
    const countOn = async (): Promise<void> => {
      for (let step = 0; step < 40; step += 1) {
        count += 1;
        await cluster.set('count', count);
        Atomics.store(words, 0, count);
        t.true([count, 'unreadable'].includes(glance(cluster) as number));
        t.is(await cluster.get('count'), count);
      }
    };

    await countOn();
    for (let round = 0; round < 2; round += 1) {
      const heal = await hurt(cluster);
      await countOn();
      await heal();
      await countOn();
    }

    Atomics.store(words, 1, 1);
    const [{ read, stale }] = (await once(worker, 'message')) as [Peeked];
    t.deepEqual(stale, []);
    t.true(read > count, `${read} reads`);
  });
}

test.serial(
  'without a leader, peek() throws RAFT_TRY_GET, while get() waits for the next leader',
  async (t) => {
    await using cluster = await createCluster({ ...quick, autostart: false });
    t.throws(() => cluster.peek('count'), tryGet);
    await cluster.restart('all');
    await cluster.set('count', 1);
    t.is(cluster.peek('count'), 1);

    const resigned = cluster.once('leader-stepped-down');
    const fault = cluster.isolate('all');
    await resigned;

    t.throws(() => cluster.peek('count'), tryGet);
    const late = cluster.get('count');
    fault.release();
    t.is(await late, 1);
  },
);

soak('peek() can read data that was loaded from disk after a restart', async (t) => {
  const dataDir = directoryOf(t);
  {
    await using cluster = await createCluster({ ...quick, dataDir });
    await cluster.set('count', 7);
  }
  await using cluster = await createCluster({ ...quick, dataDir });

  // After the leader has served this read, its memory is readable.
  await cluster.getMany(['count']);

  t.is(cluster.peek('count'), 7);
});

soak('a tight loop of reads does not starve the event loop', async (t) => {
  await using cluster = await createCluster({ size: 1 });
  for (const read of [
    () => cluster.get('is done'),
    async () => (await cluster.entry('is done'))?.value,
    () => cluster.transaction((tx) => tx.get('is done')),
    () => cluster.get('is done', { timeoutMs: 60_000 }),
    async () => (await cluster.getMany(['is done']))[0],
  ]) {
    await cluster.set('is done', false);
    const written = setImmediate().then(() => cluster.set('is done', true));
    while (!(await read()));
    t.true(await read());
    // A read may see the value before the write has its answer.
    await written;
  }
});
