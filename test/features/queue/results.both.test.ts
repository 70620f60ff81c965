/**
 * Tests job results, progress, `PermanentError`, `job.snooze()` and worker events, in virtual time.
 * A result is stored only if the job has `keepMs`. `job.finish(callback)` commits the callback's
 * writes together with the job's completion, and `job.snooze()` makes the job run again later.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { openQueue, PermanentError, queuePrometheus } from '../../../src/features/queue/index.ts';
import { soak, test } from '../../support/soak.ts';
import {
  codeOf,
  drainedSoon,
  gate,
  none,
  noting,
  otherKeysOf,
  untilAbort,
  virtually,
} from './helpers.ts';

const keepMs = 60_000;

test('a completed job keeps its result and its id until keepMs has passed', (t) =>
  virtually(async ({ queue, store }) => {
    const { id } = await queue.add(2, { keepMs: 3_000 });
    const result = queue.result(id);
    const worker = queue.work((job) => job.progress('half').then(() => new Set([job.data])));

    t.deepEqual(await result, new Set([2]));
    await worker.close();
    const shown = { id, state: 'completed', data: 2, progress: 'half', result: new Set([2]) };
    t.like((await queue.jobs('completed')).jobs, [shown]);
    t.deepEqual([await queue.counts(), (await queue.add(3, { id })).added], [none, false]);
    await sleep(4_000);
    t.is(await codeOf(queue.result(id)), 'RAFT_NO_JOB');
    t.is(await store.count({ prefix: 'balsa-queue/v1/q/', lt: 'balsa-queue/v1/q/meta/' }), 0);
  }));

soak('result() waits without polling the store, and gets the result even with keepMs: 1', (t) =>
  virtually(async ({ store, queue }) => {
    const spy = noting(store, { callTimeoutMs: 500 });
    const { id } = await queue.add(0, { keepMs: 1 });
    const result = spy.queue.result(id);
    await sleep(100);
    spy.calls = [];
    await sleep(20_000);
    t.deepEqual(spy.calls, []);

    queue.work(() => 'at last');
    t.is(await result, 'at last');
  }),
);

soak(
  'result() rejects with a specific error for each way in which a job can end without a result',
  (t) =>
    virtually(async ({ store }) => {
      const queue = openQueue(store, 'q', { failedMax: 0 });
      const options = { keepMs, backoffMs: 10 };
      const [threw, large, odd, cancelled] = await queue.addMany(
        ['threw', 'large', 'odd', 'x'],
        options,
      );
      const [unkept, unkeptFails] = await queue.addMany(['unkept', 'threw'], { backoffMs: 10 });
      const ids = [threw, unkeptFails, large, odd, cancelled, unkept, 'never added'];
      const errors = Promise.all(ids.map((id) => queue.result(id).catch((error) => error)));
      const timedOut = codeOf(queue.result(threw, { timeoutMs: 50 }));
      await sleep(100);
      await queue.cancel(cancelled);
      const [runs, reported] = [[], []];
      const worker = queue.work(({ data }) => {
        runs.push(data);
        if (data === 'threw') throw Object.assign(new TypeError('no server'), { code: 'EDOWN' });
        return { large: 'x'.repeat(2 ** 20), odd: () => {} }[data];
      });
      worker.on('error', ({ code }) => reported.push(code));

      const refusals = ['RAFT_VALUE_TOO_LARGE', 'RAFT_VALUE_NOT_CLONEABLE'];
      t.deepEqual(
        (await errors).map(({ code }) => code),
        ['EDOWN', 'EDOWN', ...refusals, ...Array(3).fill('RAFT_NO_JOB')],
      );
      t.like((await errors)[0], { name: 'TypeError', message: 'no server' });
      t.is(await timedOut, 'RAFT_TIMEOUT');
      t.deepEqual([reported, runs.filter((data) => data === 'large').length], [refusals, 1]);
      t.like(await queue.job(large), { state: 'completed', error: { code: refusals[0] } });
    }),
);

soak(
  "after finish(), the result is the handler's return value, or the callback's if the handler throws or crashes",
  (t) =>
    virtually(async ({ sim, on, queue }) => {
      const ways = {
        returns: () => sleep(500, 'of the handler'),
        large: () => 'x'.repeat(2 ** 20),
        throws: () => Promise.reject(new Error('afterwards')),
        dies: () => sleep(2_000).then(() => sim.crash('a')),
      };
      const ids = await queue.addMany(Object.keys(ways), { keepMs });
      const results = Promise.all(ids.map((id) => queue.result(id).catch(({ code }) => code)));
      let runs = 0;
      const handler = (job) => job.finish(() => `of the code ${runs++}`).then(ways[job.data]);
      await on('a', (own) => void own.work(handler).on('error', () => {}));

      t.deepEqual(await results, [
        'of the handler',
        'RAFT_VALUE_TOO_LARGE',
        'of the code 2',
        'of the code 3',
      ]);
    }),
);

test('progress is visible immediately, and a tight loop makes few commits', (t) =>
  virtually(async ({ store, queue }) => {
    const spy = noting(store);
    const { id } = await queue.add(0);
    const [looped, seen] = [gate(), []];
    spy.queue.work(async (job) => {
      for (const percent of [10, 20]) {
        await job.progress({ percent });
        seen.push((await queue.job(id)).progress.percent);
      }
      seen.push(await codeOf(job.progress('x'.repeat(20_000))));
      spy.calls = [];
      for (let row = 1; row <= 5_000; row += 1) await job.progress(row);
      looped.open();
      await untilAbort(job);
    });
    await looped;
    await sleep(300);

    t.deepEqual(seen, [10, 20, 'RAFT_VALUE_TOO_LARGE']);
    t.like((await queue.jobs('active')).jobs, [{ progress: 5_000 }]);
    t.true(spy.calls.length <= 12, `${spy.calls.length}`);
  }));

soak('progress() fails with RAFT_LEASE_ENDED in a worker that has lost its job', (t) =>
  virtually(async ({ sim, on, queue, store }) => {
    const { id } = await queue.add(0, { keepMs });
    const [started, refused] = [gate(), gate()];
    const stale = async (job) => {
      started.open(await job.progress('old'));
      await queue.result(id);
      void job.progress('unawaited');
      refused.open(await codeOf(job.progress('stale')));
    };
    await on('a', (own) => void own.work(stale).on('error', () => {}));
    await started;
    sim.endLeases('a');
    queue.work(async (job) => {
      t.is((await queue.job(id)).progress, undefined);
      await job.progress('done');
    });

    t.is(await refused, 'RAFT_LEASE_ENDED');
    t.is((await queue.job(id)).progress, 'done');
    t.is(await store.count({ prefix: 'balsa-queue/v1/q/progress/' }), 0);
  }),
);

test('snooze() does not use up an attempt, PermanentError skips the remaining attempts, and events fire after their commit', (t) =>
  virtually(async ({ queue, store }) => {
    class NoUser extends PermanentError {}
    await queue.add('snoozes', { priority: 5, attemptsMax: 1 });
    await queue.addMany(['permanent', 'throws once'], { backoffMs: 300 });
    const [starts, events] = [[], []];
    const worker = queue.work((job) => {
      if (job.data === 'permanent') throw new NoUser('no such user');
      if (job.data === 'throws once') return job.attempt > 1 ? 7 : JSON.parse('{');
      if (starts.push(Date.now()) < 3) return job.snooze(500);
    });
    const note = async (event, job, more) =>
      events.push([event, job.data, job.attempt, more, (await queue.job(job.id))?.state]);
    worker.on('failed', (job, _, state) => note('failed', job, state));
    worker.on('completed', (job, result) => note('completed', job, result));
    await drainedSoon(queue);

    t.deepEqual(events, [
      ['failed', 'permanent', 1, 'failed', 'failed'],
      ['failed', 'throws once', 1, 'delayed', 'delayed'],
      ['completed', 'throws once', 2, 7, undefined],
      ['completed', 'snoozes', 1, undefined, undefined],
    ]);
    t.true(starts[2] - starts[0] >= 1_000);
    t.like(await queue.metrics(), { completedTotal: 2, failedTotal: 1 });
    t.regex(await queuePrometheus(store), /^balsa_queue_completed_total{queue="q"} 2$/m);
  }));

soak('an event is emitted once, even if the response to its commit is lost', (t) =>
  virtually(async ({ sim, on, queue }) => {
    await queue.addMany(['returns', 'throws', 'finishes'], { attemptsMax: 1 });
    const events = [];
    const handler = async (job) => {
      await sleep(100);
      sim.loseReply('a');
      if (job.data === 'throws') throw new Error('no');
      if (job.data === 'finishes') await job.finish(() => {});
    };
    await on('a', (own) => {
      const worker = own.work(handler).on('error', () => {});
      for (const name of ['completed', 'failed'])
        worker.on(name, (job) => events.push(`${job.data} ${name}`));
    });
    await drainedSoon(queue, 2_000);
    await sleep(20_000);

    t.deepEqual(events, ['returns completed', 'throws failed', 'finishes completed']);
  }),
);

soak('finish() and snooze() exclude each other, and snooze() rejects a negative time', (t) =>
  virtually(async ({ queue }) => {
    await queue.addMany([0, 1]);
    const said = [];
    const snooze = (job, ms) => codeOf((async () => job.snooze(ms))());
    queue.work(async (job) => {
      if (job.data === 0) said.push(await job.finish(() => {}).then(() => snooze(job, 5)));
      else
        said.push(
          await snooze(job, -1),
          await snooze(job, 9e6),
          await codeOf(job.finish(() => {})),
        );
    });
    await sleep(1_000);

    const refused = 'RAFT_INVALID_OPTION';
    t.deepEqual(said, [refused, refused, undefined, refused]);
    t.deepEqual(await queue.counts(), { ...none, delayed: 1 });
  }),
);

soak("a finish() result that doesn't fit in its transaction does not make the job run again", (t) =>
  virtually(async ({ sim, on, queue }) => {
    const large = 'x'.repeat(400_000);
    const ids = await queue.addMany(['returns', 'dies'], { keepMs, attemptsMax: 1 });
    const results = Promise.all(ids.map((id) => queue.result(id).catch(({ code }) => code)));
    const code = (tx) => ['a', 'b'].map((key) => tx.set(key, large)) && large;
    const handler = (job) =>
      job.finish(code).then((value) => (job.data === 'dies' ? sim.crash('a') : value));
    await on('a', (own) => void own.work(handler).on('error', () => {}));

    t.true((await results)[0] === large);
    t.is((await results)[1], 'RAFT_LEASE_ENDED');
    t.like(await queue.metrics(), { completedTotal: 2, failedTotal: 0 });
  }),
);

soak(
  "result() gets the handler's value even if the handler runs for longer than keepMs after finish()",
  (t) =>
    virtually(async ({ queue, store }) => {
      const { id } = await queue.add(0, { keepMs: 200 });
      const result = queue.result(id);
      queue.work((job) => job.finish(() => {}).then(() => sleep(1_500, 'late')));

      t.is(await result, 'late');
      await sleep(1_000);
      t.deepEqual(await otherKeysOf(store), []);
    }),
);

soak(
  'a job completes with its result if the response to finish() is lost during a pause and the next read fails',
  (t) =>
    virtually(async ({ sim, queue }) => {
      const { id } = await queue.add(0, { keepMs });
      const completed = gate();
      await sim.run('a', async (store) => {
        const get = store.get.bind(store);
        const handler = async (job) => {
          await queue.pause();
          await sleep(200);
          sim.loseReply('a');
          store.get = () => {
            store.get = get;
            return Promise.reject(new Error('no answer'));
          };
          await job.finish(() => 'of the code');
        };
        const worker = openQueue(store, 'q').work(handler);
        worker.on('error', () => {}).on('completed', (_, result) => completed.open(result));
      });

      t.deepEqual([await queue.result(id), await completed], ['of the code', 'of the code']);
    }),
);
