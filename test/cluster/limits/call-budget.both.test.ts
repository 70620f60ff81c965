/**
 * Tests the call budget: the bytes that calls in flight may use in a process, which by default is
 * an eighth of the container's memory limit. The tests mock that limit.
 */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { ExecutionContext } from 'ava';
import { type Cluster, connect, createCluster, openStore, type Store } from '../../../src/index.ts';
import { etcdOfFile, quickEtcd, soakWithEtcd, urlOf } from '../../etcd/members.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { fill, large } from './bursts.ts';

const mebi = 2 ** 20;
const etcd = etcdOfFile(quickEtcd);
const patient = { requestTimeoutMs: 60_000 };
const quick = { ...patient, size: 1, threads: 0, syncPolicy: 'none' } as const;
const refused = { code: 'RAFT_OVERLOADED', details: { outstandingBytesMax: 4 * mebi } };
const { constrainedMemory } = process;

/** Mocks the memory limit. The budget is an eighth of it. */
function limit(t: ExecutionContext, mebibytes = 32): void {
  process.constrainedMemory = () => mebibytes * mebi;
  t.teardown(() => {
    process.constrainedMemory = constrainedMemory;
  });
}

/** How many writes each store accepts, if all of them are made in one tick. */
async function accepted(stores: Store[], count = 100, value: unknown = large): Promise<number[]> {
  const bursts = stores.map((store) =>
    Promise.allSettled(Array.from({ length: count }, (_, at) => store.set(`${at % 4}`, value))),
  );
  const results = await Promise.all(bursts);
  return results.map((calls) => calls.filter(({ status }) => status === 'fulfilled').length);
}

/** The budget holds 32 large writes, and one more batch of eight may be accepted on top. */
function isBudget(count = 0): boolean {
  return count >= 30 && count <= 41;
}

/** The first store gets the budget, and the second one call or batch. Then they change places. */
async function checkSharing(t: ExecutionContext, one: Store, other: Store): Promise<void> {
  for (const stores of [
    [one, other],
    [other, one],
  ]) {
    const [first, second = 0] = await accepted(stores);
    t.true(isBudget(first) && second >= 1 && second <= 9, `${first} and ${second}`);
  }
}

test.serial(
  'the clients of a cluster share one budget, and each can still send at least one call',
  async (t) => {
    limit(t);
    await using cluster = await createCluster(quick);
    await using other = await connect(await cluster.port());

    await checkSharing(t, cluster, other);
  },
);

soak('with memory to spare, a burst of 150,000 tiny calls is accepted', async (t) => {
  const { rss } = process.memoryUsage;
  t.teardown(() => Object.assign(process.memoryUsage, { rss }));
  process.memoryUsage.rss = () => 100 * mebi;
  limit(t, 256);
  await using cluster = await createCluster({ ...quick, retry: true });

  t.deepEqual(await accepted([cluster], 150_000, 1), [150_000]);
});

soak('a process that is near its memory limit gets only a quarter of the budget', async (t) => {
  const { rss } = process.memoryUsage;
  t.teardown(() => Object.assign(process.memoryUsage, { rss }));
  limit(t, 384);
  await using cluster = await createCluster({ ...quick, storeBytesMax: 8 * mebi });
  const mebibytesAt = async (resident: number): Promise<number> => {
    process.memoryUsage.rss = () => resident * mebi;
    const [count = 0] = await accepted([cluster], 500);
    return Math.round(count / 32) * 4;
  };

  t.deepEqual([await mebibytesAt(340), await mebibytesAt(330)], [12, 48]);
});

test.serial('an explicit outstandingBytesMax applies to each client separately', async (t) => {
  limit(t);
  await using cluster = await createCluster({ ...quick, outstandingBytesMax: 4 * mebi });
  await using other = await connect(await cluster.port());

  t.deepEqual((await accepted([cluster, other])).map(isBudget), [true, true]);
});

test.serial('the budget includes the heap overhead of each tiny call @slow', async (t) => {
  limit(t);
  await using cluster = await createCluster({ ...quick, retry: true });

  const [count = 0] = await accepted([cluster], 14_000, 1);

  t.true(count > 12_000 && count < 14_000, `${count}`);
});

test.serial(
  'calls release their share of the budget when they time out, are aborted, or their cluster closes',
  async (t) => {
    limit(t);
    await using cluster = await createCluster(quick);
    await using paused = await createCluster(quick);
    await paused.pause('n1');
    const controller = new AbortController();
    const burst = (options: object): Promise<unknown> =>
      Promise.allSettled(Array.from({ length: 100 }, () => paused.set('k', large, options)));

    await burst({ timeoutMs: 1 });
    const aborted = burst({ signal: controller.signal });
    controller.abort();
    await aborted;
    await Promise.all([burst({}), paused.close()]);
    await burst({});

    t.true(isBudget((await accepted([cluster]))[0]));
  },
);

test.serial('a burst of writes does not make reads, deletes or locks fail', async (t) => {
  limit(t);
  await using cluster = await createCluster(quick);
  const lock = await cluster.lock('lock');
  const keys = Array.from({ length: 100 }, (_, at) => `${at}`.repeat(400));

  const burst = accepted([cluster]);
  const reads = [1, 2, 3].map(() => cluster.getMany(keys, { node: 'n1' }));

  await t.notThrowsAsync(Promise.all([...reads, cluster.delete('a'), lock.release(), burst]));
});

async function burstInThread(t: ExecutionContext, cluster: Cluster): Promise<[Worker, number]> {
  const workerData = await cluster.port();
  const worker = new Worker(new URL('fixtures/bursts.ts', import.meta.url), { workerData });
  t.teardown(() => worker.terminate());
  const [count] = await once(worker, 'message');
  return [worker, count];
}

soak('threads share the budget, and a thread that dies releases its share', async (t) => {
  limit(t);
  await using cluster = await createCluster({ ...quick, threads: 1 });
  await cluster.pause('n1');

  const [worker, first] = await burstInThread(t, cluster);
  const [, second] = await burstInThread(t, cluster);
  const { refusal } = await fill(cluster);
  await worker.terminate();
  await until(async () => (await fill(cluster, 1)).refusal === undefined);

  t.true(isBudget(first) && second >= 1 && second <= 9, `${first} and ${second}`);
  t.like(refusal, refused);
  t.regex((refusal as Error).message, /all clients in this process share/);
});

soak("clients of a shared store use the budget of their own process, not the host's", async (t) => {
  const options = { ...quick, dataDir: directoryOf(t), shared: true };
  await using _ = await openStore(options);
  limit(t);
  await using one = await openStore(options);
  await using other = await openStore(options);

  await checkSharing(t, one, other);
});

soakWithEtcd('stores on etcd share the budget, unless they set outstandingBytesMax', async (t) => {
  limit(t);
  const url = urlOf(await etcd());
  await using one = await openStore(url, patient);
  await using other = await openStore(url, patient);
  await using stated = await openStore(url, { ...patient, outstandingBytesMax: 64 * mebi });

  await checkSharing(t, one, other);
  t.deepEqual(await accepted([stated]), [100]);
  const [tiny = 0] = await accepted([one], 1_200, 1);
  t.true(tiny > 1_000 && tiny < 1_200, `${tiny}`);
});
