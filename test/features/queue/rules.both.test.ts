/**
 * Tests the operations that affect all workers of a queue: pause, cancel and limits. The tests run
 * in virtual time. To claim a job is to take ownership of it. At most `activeMax` jobs run at a
 * time, and at most `startsMax` start in any window of `windowMs`.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { soak, test } from '../../support/soak.ts';
import { codeOf, drainedSoon, gate, none, otherKeysOf, untilAbort, virtually } from './helpers.ts';

const never = () => Promise.reject(new Error('thrown'));

test('a pause applies to every worker, survives clear(), and leaves the limits unchanged', (t) =>
  virtually(async ({ on, queue }) => {
    const runs = [];
    const work = (own) => void own.work(({ data }) => void runs.push(data)).on('error', () => {});
    await on('a', work);
    await sleep(200);
    await queue.setLimits({ activeMax: 3 });
    await queue.pause();
    await queue.clear();
    await queue.add(1);
    await on('b', work);
    await sleep(1_000);
    t.deepEqual([runs, await queue.isPaused()], [[], true]);

    await queue.resume();
    await drainedSoon(queue);
    t.deepEqual([runs, await queue.limits()], [[1], { activeMax: 3 }]);
  }));

soak('a worker that has not been notified of a pause claims no job', (t) =>
  virtually(async ({ store, queue }) => {
    const watch = store.watch.bind(store);
    store.watch = (_, options) => watch('silent', options);
    await queue.addMany([1, 2]);
    const runs = [];
    queue.work(({ data }) => runs.push(data) && queue.pause());
    await sleep(1_000);

    t.deepEqual([runs, await queue.counts()], [[1], { ...none, waiting: 1 }]);
  }),
);

test("cancel() aborts a running job and rejects its finish(), without affecting the worker's other job", (t) =>
  virtually(async ({ on, queue, store }) => {
    const [id, neighbour] = await queue.addMany(['cancelled', 'neighbour'], { keepMs: 100 });
    const [said, events] = [gate(), []];
    const handler = async (job) => {
      if (job.data === 'neighbour') return await said.then(() => job.attempt);
      await job.progress(1);
      const aborted = await codeOf(untilAbort(job));
      said.open([aborted, await codeOf(job.finish((tx) => tx.set('effect', 1)))]);
      throw new Error('ignored');
    };
    await on('a', (own) => void own.work(handler, { concurrency: 2 }).on('failed', events.push));
    await sleep(200);
    const result = queue.result(neighbour);

    t.deepEqual([await queue.cancel(id), await queue.cancel(id)], [true, false]);
    t.deepEqual(await said, ['RAFT_JOB_CANCELLED', 'RAFT_JOB_CANCELLED']);
    t.is(await result, 1);
    await sleep(1_000);
    t.deepEqual([events, await queue.counts(), await otherKeysOf(store)], [[], none, []]);
  }));

soak('a job that is canceled during its finish(), or just before it throws, is not retried', (t) =>
  virtually(async ({ on, queue, store }) => {
    await queue.addMany(['finishes', 'throws'], { backoffMs: 0 });
    const said = [];
    const cancel = (job) => on('b', (other) => other.cancel(job.id));
    queue.work(async (job) => {
      if (job.data === 'throws') return await cancel(job).then(never);
      const code = async (tx) => tx.set('effect', await cancel(job));
      said.push(await codeOf(job.finish(code)));
    });
    await sleep(2_000);

    t.deepEqual([said, await queue.counts()], [['RAFT_JOB_CANCELLED'], none]);
    t.like(await queue.metrics(), { completedTotal: 0, failedTotal: 0 });
    t.false(await store.has('effect'));
  }),
);

soak('retry(), remove() and cancel() with tx take effect only if the transaction commits', (t) =>
  virtually(async ({ queue, store }) => {
    const { id: running } = await queue.add('running', { priority: 1 });
    const [retried, removed] = await queue.addMany([1, 2], { delayMs: 1e6 });
    const started = gate();
    queue.work((job) =>
      job.data === 'running' ? untilAbort(started.open(job) ?? job) : undefined,
    );
    const { signal } = await started;
    const change = async (tx) => {
      const own = await queue.add('own', { tx, id: 'own' });
      return [
        await queue.retry(retried, { tx }),
        await queue.remove(removed, { tx }),
        await queue.remove(removed, { tx }),
        await queue.remove(running, { tx }),
        await queue.cancel(running, { tx }),
        await queue.cancel(own.id, { tx }),
        (await queue.add('again', { tx, id: 'own' })).added,
      ];
    };

    await t.throwsAsync(
      store.transaction((tx) => change(tx).then(never)),
      { message: 'thrown' },
    );
    t.deepEqual(await queue.counts(), { ...none, active: 1, delayed: 2 });
    t.deepEqual(await store.transaction(change), [true, true, false, false, true, true, true]);
    await drainedSoon(queue);
    t.is(signal.reason.code, 'RAFT_JOB_CANCELLED');
    t.like(await queue.metrics(), { completedTotal: 2 });
  }),
);

test('limits apply across all workers, and time spent waiting for them does not count toward timeoutMs', (t) =>
  virtually(async ({ on, queue }) => {
    await queue.setLimits({ activeMax: 2, startsMax: 3, windowMs: 500 });
    await queue.addMany(Array(9).fill(0), { timeoutMs: 100, attemptsMax: 1 });
    const [starts, active] = [[], []];
    let running = 0;
    const handler = async () => {
      starts.push(Date.now());
      active.push(++running);
      await sleep(50);
      running -= 1;
    };
    for (const name of ['a', 'b'])
      await on(name, (own) => void own.work(handler, { concurrency: 4 }));
    await drainedSoon(queue);

    const spans = starts.slice(3).map((time, at) => time - starts[at]);
    t.true(spans.length === 6 && spans.every((ms) => ms >= 500 && ms < 600), `${spans}`);
    t.deepEqual([Math.max(...active), await queue.counts()], [2, none]);
  }));

soak('the capacity that a closing or dead worker frees under activeMax is reused', (t) =>
  virtually(async ({ sim, on, queue }) => {
    await queue.setLimits({ activeMax: 3 });
    await queue.addMany([500, 1e6, 1e6], { attemptsMax: 1 });
    await on('a', async (own) => {
      const worker = own.work((job) => sleep(job.data), { concurrency: 3 });
      void sleep(200).then(() => worker.close());
    });
    await sleep(100);
    await queue.addMany([1, 2, 3, 4]);
    let starts = 0;
    queue.work((job) => ++starts && untilAbort(job), { concurrency: 9 });
    const startsAfter = (step) => Promise.resolve(step).then(() => sleep(2_000).then(() => starts));

    t.is(await startsAfter(), 1);
    t.is(await startsAfter(sim.crash('a')), 3);
    t.is(await startsAfter(queue.setLimits({})), 4);
  }),
);

soak('a slow claim does not let more than startsMax jobs start in one window', (t) =>
  virtually(async ({ store, queue }) => {
    await queue.setLimits({ startsMax: 2, windowMs: 1_000 });
    await queue.addMany([1, 2, 3, 4]);
    const atomic = store.atomic.bind(store);
    store.atomic = () => {
      const write = atomic();
      const [move, commit] = [write.move.bind(write), write.commit.bind(write)];
      write.move = (...args) => {
        store.atomic = atomic;
        write.commit = (options) => sleep(400).then(() => commit(options));
        return move(...args);
      };
      return write;
    };
    const starts = [];
    queue.work(() => void starts.push(Date.now()), { concurrency: 2 });
    await drainedSoon(queue);

    t.true(starts[2] - starts[0] >= 1_000, `${starts}`);
  }),
);
