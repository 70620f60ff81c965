/** Tests that a failed job gives its id to the next job that is added with it, and is kept. */
import { mock } from 'node:test';
import { openQueue, PermanentError } from '../../../src/features/queue/index.ts';
import { JobWriter } from '../../../src/features/queue/writer.ts';
import { RaftError } from '../../../src/index.ts';
import { onEachStore, soakOnEachStore } from '../adapters/stores.ts';
import { drained, none } from './helpers.ts';

const ways = {
  'add()': (queue, _store, data, id) => queue.add(data, { id }),
  'add() with tx': (queue, store, data, id) =>
    store.transaction((tx) => queue.add(data, { id, tx })),
};

/** Runs the waiting jobs, and resolves to their data. Those with the data `bad` fail. */
async function runAll(queue, bad = 'bad'): Promise<unknown[]> {
  const ran = [];
  const handle = ({ data }) => {
    ran.push(data);
    if (data === bad) throw new PermanentError('the server is down');
  };
  const worker = queue.work(handle, { concurrency: 50 });
  await drained(queue);
  await worker.close();
  return ran;
}

for (const [way, add] of Object.entries(ways)) {
  onEachStore(
    `${way} takes the id of a failed job, which is kept under a new id`,
    async (t, store) => {
      const queue = openQueue(store, 'q');
      await queue.add('bad', { id: 'x', group: 'g' });
      await runAll(queue);
      const { id: _, ...before } = await queue.job('x');

      const results = await Promise.all(['a', 'b'].map((data) => add(queue, store, data, 'x')));

      t.deepEqual(results.map(({ added }) => added).sort(), [false, true]);
      t.deepEqual(await queue.counts(), { ...none, waiting: 1, failed: 1 });
      t.like(await queue.job('x'), { state: 'waiting' });
      t.false(await queue.retry('x'));
      const [failed] = (await queue.jobs('failed')).jobs;
      t.deepEqual(failed, { ...before, id: failed.id, originalId: 'x' });
      t.deepEqual(await queue.job(failed.id), failed);
      await t.throwsAsync(queue.result(failed.id), { message: 'the server is down' });

      t.true(await queue.retry(failed.id));
      const seen = [];
      const worker = queue.work(({ id, originalId }) => void seen.push([id, originalId]));
      await drained(queue);
      await worker.close();
      t.deepEqual(seen.sort(), [
        [failed.id, 'x'],
        ['x', undefined],
      ]);
      t.deepEqual(await queue.counts(), none);
      t.is(await store.count({ prefix: 'balsa-queue/v1/q/id/' }), 0);
    },
  );

  onEachStore(
    `${way} keeps every failed job of an id, even of a generated one`,
    async (t, store) => {
      const queue = openQueue(store, 'q');
      const { id } = await queue.add('bad');
      for (const data of ['bad', 'good']) {
        await runAll(queue);
        t.true((await add(queue, store, data, id)).added);
      }
      const { jobs } = await queue.jobs('failed');
      t.like(jobs, [{ originalId: id }, { originalId: id }]);

      t.true(await queue.remove(jobs[0].id));
      t.like(await queue.job(id), { data: 'good' });
      t.true(await queue.remove(id));
      t.deepEqual((await queue.jobs('failed')).jobs, [jobs[1]]);
    },
  );
}

onEachStore(
  'concurrent adds that take the ids of failed jobs keep their order',
  async (t, store) => {
    const queue = openQueue(store, 'q');
    // With their renames, these jobs do not fit into one commit on etcd.
    const ids = Array.from({ length: 70 }, (_, at) => `job/${at}`);
    await Promise.all(ids.map((id) => queue.add('bad', { id })));
    await runAll(queue);

    await Promise.all(ids.flatMap((id) => [queue.add(id, { id }), queue.add(`after ${id}`)]));

    t.deepEqual(await queue.counts(), { ...none, waiting: 140, failed: 70 });
    t.deepEqual(
      await runAll(queue),
      ids.flatMap((id) => [id, `after ${id}`]),
    );
  },
);

onEachStore('a transaction that throws leaves the id with the failed job', async (t, store) => {
  const queue = openQueue(store, 'q');
  await queue.add('bad', { id: 'x' });
  await runAll(queue);

  const adding = store.transaction(async (tx) => {
    await queue.add('good', { id: 'x', tx });
    throw new Error('rolled back');
  });

  await t.throwsAsync(adding, { message: 'rolled back' });
  t.like(await queue.job('x'), { state: 'failed', originalId: undefined });
});

soakOnEachStore(
  'the largest job can take the id of a failed job of the same size',
  async (t, store) => {
    const queue = openQueue(store, 'q');
    const { details } = await t.throwsAsync(queue.add('x'.repeat(2 ** 20)));
    const [bad, good] = ['a', 'b'].map((letter) => letter.repeat(details.valueBytesMax - 16));
    await queue.add(bad, { id: 'x' });
    await runAll(queue, bad);

    const results = await Promise.all([queue.add(good, { id: 'x' }), queue.add('next')]);

    t.like(results, [{ added: true }, { added: true }]);
    const [failed] = (await queue.jobs('failed')).jobs;
    t.true(failed.originalId === 'x' && failed.data === bad);
    t.true((await queue.job('x')).data === good);
  },
);

onEachStore(
  'an add that waits behind a renamed job is known not to be applied',
  async (t, store) => {
    const queue = openQueue(store, 'q');
    // Two of these jobs do not fit into one commit, so the second id needs its own.
    const bad = 'x'.repeat(200_000);
    for (const id of ['x', 'y']) await queue.add(bad, { id });
    await runAll(queue, bad);
    const stop = new AbortController();
    const { rename } = JobWriter.prototype;
    const spy = mock.method(JobWriter.prototype, 'rename', function (job) {
      queueMicrotask(() => stop.abort(new RaftError('RAFT_TIMEOUT', 'The caller gave up.')));
      rename.call(this, job);
    });
    t.teardown(() => spy.mock.restore());

    const first = queue.add(1, { id: 'x' });
    const error = await t.throwsAsync(queue.add(2, { id: 'y', signal: stop.signal }));

    t.true((await first).added);
    t.like(await queue.job('y'), { state: 'failed' });
    t.like(await error.settle(), { done: false });
  },
);
