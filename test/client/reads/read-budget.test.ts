/**
 * Tests the read budget: after a certain amount of reading from shared memory, reads wait for the
 * next event-loop iteration so that they cannot starve it. In the simulator, the budget is 6,000
 * reads instead of a length of time.
 *
 * The waiting reads form a queue. A loop in the titles is an async function that makes one read
 * after another.
 */
import { inspect } from 'node:util';
import test from 'ava';
import type { Store } from '../../../src/api/store.ts';
import { Simulated } from '../simulated.ts';

const large = 'x'.repeat(256_000);

async function written(): Promise<Simulated> {
  const cluster = new Simulated();
  await cluster.run(cluster.reader.setMany(Object.entries({ a: 1, large })));
  return cluster;
}

const reads: Record<string, (store: Store) => Promise<unknown>> = {
  get: (store) => store.get('large'),
  'get with options': (store) => store.get('large', { timeoutMs: 1_000 }),
  entry: (store) => store.entry('large'),
  getMany: (store) => store.getMany(['a', 'large']),
  transaction: (store) => store.transaction((tx) => tx.get('large')),
};

for (const [name, read] of Object.entries(reads)) {
  test(`40 concurrent loops of ${name} share one budget, and are spread over many event-loop iterations`, async (t) => {
    using cluster = await written();
    const readsAt = new Map<number, number>();
    const loop = async (): Promise<void> => {
      for (let i = 0; i < 3; i += 1) {
        await read(cluster.reader);
        const nowMs = cluster.time.nowMs();
        readsAt.set(nowMs, (readsAt.get(nowMs) ?? 0) + 1);
      }
    };

    await cluster.run(Promise.all(Array.from({ length: 40 }, loop)));

    t.true(readsAt.size >= 15, `${[...readsAt.values()]}`);
  });
}

test('a loop of transactions that read and write nothing lets timers run', async (t) => {
  using cluster = await written();
  const beganMs = cluster.time.nowMs();
  const loop = async (): Promise<number> => {
    let count = 0;
    for (; count < 20_000 && cluster.time.nowMs() === beganMs; count += 1) {
      await cluster.reader.transaction(() => undefined);
    }
    return count;
  };

  t.true((await cluster.run(loop())) < 20_000);
});

test('a read that waits for the budget uses the key and revision from the time of the call, and sends no message', async (t) => {
  using cluster = await written();
  const { reader } = cluster;
  const { attempts } = reader.counters;
  const key = Buffer.from('a');

  const list = reader.getMany([...Array(100).fill('large'), key]);
  const before = Array.from({ length: 100 }, () => reader.get('large'));
  const waiting = [list.then((values) => values.at(-1)), reader.get(key)];
  key.fill('b');
  await cluster.run(reader.set('a', 2));

  t.deepEqual(await cluster.run(Promise.all(waiting)), [1, 1]);
  t.is((await Promise.all(before)).length, 100);
  t.is(reader.counters.attempts, attempts + 1);
});

test('a read that waits for the budget can be aborted', async (t) => {
  using cluster = await written();
  const controller = new AbortController();
  const before = cluster.reader.getMany(Array(20).fill('large'));

  const read = cluster.reader.get('a', { signal: controller.signal });
  controller.abort(new Error('enough'));

  await t.throwsAsync(cluster.run(read), { message: 'enough' });
  await cluster.run(before);
});

const smallReads: Record<string, (store: Store) => Promise<unknown>> = {
  get: (store) => store.get('a'),
  has: (store) => store.has('a'),
  getMany: (store) => store.getMany(['a', 'missing']),
  'getMany without keys': (store) => store.getMany([]),
  'an empty transaction': (store) => store.transaction(() => undefined),
};

for (const [name, read] of Object.entries(smallReads)) {
  test(`loops of ${name} do not starve the reads that are waiting`, async (t) => {
    using cluster = await written();
    // In the simulator, a spent budget is renewed after 1 ms.
    const endMs = cluster.time.nowMs() + 6;
    let longestMs = 0;
    const loop = async (): Promise<void> => {
      while (cluster.time.nowMs() < endMs) {
        const beganMs = cluster.time.nowMs();
        await read(cluster.reader);
        longestMs = Math.max(longestMs, cluster.time.nowMs() - beganMs);
      }
    };

    await cluster.run(Promise.all(Array.from({ length: 1_024 }, loop)));

    t.true(longestMs < 2.5, `a read waited for ${longestMs} ms`);
  });
}

test('a read does not wait once all waiting reads have resumed', async (t) => {
  using cluster = await written();
  await cluster.run(Promise.all(Array.from({ length: 40 }, () => cluster.reader.get('large'))));
  await cluster.run(cluster.reader.set('a', 2));

  const read = cluster.reader.get('a');

  t.is(await Promise.race([read, Promise.resolve('still waiting')]), 2);
});

test('if more loops are waiting than one event-loop iteration can resume, most reads still complete without being queued', async (t) => {
  using cluster = await written();
  const endMs = cluster.time.nowMs() + 12;
  const counts = { all: 0, queued: 0 };
  const loop = async (): Promise<void> => {
    for (; cluster.time.nowMs() < endMs; counts.all += 1) {
      const read = cluster.reader.get('a');
      if (inspect(read).includes('pending')) counts.queued += 1;
      await read;
    }
  };

  await cluster.run(Promise.all(Array.from({ length: 7_000 }, loop)));

  t.true(counts.queued < counts.all / 3, inspect(counts));
});
