/**
 * Tests how an attempt to run a job can end: retries, timeouts, `job.finish`, lost workers,
 * closing, and the retention of failed jobs. The tests run in virtual time.
 *
 * A worker claims (takes ownership of) jobs under a lease, and runs up to `concurrency` of them,
 * one in each slot. `job.finish()` commits the handler's writes together with the job's completion.
 */

import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { outside } from '../../../src/api/call-context.ts';
import { openQueue, PermanentError } from '../../../src/features/queue/index.ts';
import { test } from '../../support/soak.ts';
import { codeOf, drainedSoon, gate, none, untilAbort, virtually } from './helpers.ts';

const ignore = () => {};

test('the backoff between attempts doubles, has jitter, and does not block other jobs', (t) =>
  virtually(async ({ queue }) => {
    await queue.addMany(['a', 'b'], { attemptsMax: 4, backoffMs: 200 });
    await queue.add('fine');
    const starts = { a: [], b: [], fine: [] };
    const worker = queue.work(({ data }) => {
      starts[data].push(Date.now());
      if (data !== 'fine') throw 'a text';
    });
    await drainedSoon(queue);
    await worker.close();

    const pauses = (times) => times.slice(1).map((time, at) => (time - times[at]) / 2 ** at);
    const all = [...pauses(starts.a), ...pauses(starts.b)];
    t.true(all.length === 6 && all.every((ms) => ms >= 200 && ms < 330), `${all}`);
    t.true(Math.max(...all) - Math.min(...all) > 30);
    t.true(starts.fine[0] < starts.a[1]);
    t.is((await queue.jobs('failed')).jobs[0].error.message, 'a text');
  }));

test('a job that times out frees its slot, and its finish() fails with RAFT_TIMEOUT', (t) =>
  virtually(async ({ queue, store }) => {
    const { id } = await queue.add('hangs', { timeoutMs: 100, attemptsMax: 1 });
    await queue.add('next');
    const [late, next] = [gate(), gate()];
    const worker = queue.work(async (job) => {
      if (job.data === 'next') return next.open();
      await next;
      late.open([job.signal.reason.code, await codeOf(job.finish((tx) => tx.set('effect', 1)))]);
    });

    t.deepEqual(await late, ['RAFT_TIMEOUT', 'RAFT_TIMEOUT']);
    await worker.close();
    t.like(await queue.job(id), { state: 'failed', error: { code: 'RAFT_TIMEOUT' } });
    t.false(await store.has('effect'));
  }));

test('finish() commits at most once if it is called twice, late, without await, or around an exception', (t) =>
  virtually(async ({ queue, store }) => {
    const effect = (job) => job.finish((tx) => tx.increment(`effect/${job.data}`));
    const said = [];
    const ways = {
      twice: async (job) => said.push(await effect(job).then(() => codeOf(effect(job)))),
      unawaited: (job) => void effect(job),
      late: (job) => void sleep(50).then(async () => said.push(await codeOf(effect(job)))),
      throwsAfter: (job) => effect(job).then(() => Promise.reject(new Error('afterwards'))),
      throwsWithin: (job) => (job.attempt > 1 ? effect(job) : job.finish(() => JSON.parse('{'))),
    };
    await queue.addMany(Object.keys(ways), { backoffMs: 100 });
    const worker = queue.work((job) => ways[job.data](job));
    worker.on('error', (error) => said.push(error.message));
    await drainedSoon(queue);
    await worker.close();

    const effects = await store.getMany(Object.keys(ways).map((way) => `effect/${way}`));
    t.deepEqual(effects, [1, 1, undefined, 1, 1]);
    t.deepEqual(said.sort(), ['RAFT_INVALID_OPTION', 'RAFT_INVALID_OPTION', 'afterwards']);
    t.deepEqual(await queue.counts(), none);
  }));

test('a job can add a follow-up job with the same id, and each attempt gets a fresh copy of the data', (t) =>
  virtually(async ({ queue }) => {
    const data = { step: 1 };
    const adding = queue.add(data, { id: 'chain', backoffMs: 0 });
    data.step = 99;
    await adding;
    const steps = [];
    const worker = queue.work(async (job) => {
      steps.push(job.data.step++);
      if (steps.length === 1) throw new Error('once more');
      if (steps.length === 2) await job.finish((tx) => queue.add(job.data, { id: job.id, tx }));
    });
    await drainedSoon(queue);
    await worker.close();

    t.deepEqual(steps, [1, 1, 2]);
  }));

test('a worker that has lost its lease cannot finish its job, but later runs new jobs', (t) =>
  virtually(async ({ sim, on, queue, store }) => {
    await queue.add('first');
    const [started, taken, refused, again] = [gate(), gate(), gate(), gate()];
    const errors = [];
    const handler = async (job) => {
      if (job.data === 'second') return again.open();
      started.open();
      await taken;
      refused.open([await codeOf(job.finish((tx) => tx.increment('sent'))), job.signal.aborted]);
    };
    await on('a', (own) => void own.work(handler).on('error', ({ code }) => errors.push(code)));
    await started;
    sim.endLeases('a');
    const other = queue.work(async (job) => {
      await job.finish((tx) => tx.increment('sent', 10 * job.attempt));
      taken.open();
    });

    t.deepEqual(await refused, ['RAFT_LEASE_ENDED', true]);
    await other.close();
    t.is(await store.get('sent'), 20);
    await queue.add('second');
    await again;
    t.deepEqual(errors, ['RAFT_LEASE_ENDED']);
  }));

test('a job that crashes its workers fails without failing other jobs, and a long job is not taken over @slow', (t) =>
  virtually(async ({ sim, on, queue }) => {
    await queue.addMany(['before', 'poison', 'after']);
    const done = [];
    const handler = async (job) => {
      await sleep(job.data === 'poison' ? 10 : 200);
      if (job.data === 'poison') sim.crash('a');
      else done.push(job.data);
    };
    const living = (own) => once(own.work(handler, { concurrency: 3 }), 'close');
    for (let life = 0; life < 3; life += 1) t.is(await codeOf(on('a', living)), 'RAFT_STOPPED');
    const last = queue.work(handler);
    await drainedSoon(queue);
    await last.close();

    t.deepEqual(done.sort(), ['after', 'before']);
    const { jobs } = await queue.jobs('failed');
    t.like(jobs, [{ data: 'poison', attempts: 3, error: { code: 'RAFT_LEASE_ENDED' } }]);

    await queue.add('long');
    let starts = 0;
    const long = () => sleep(20_000, starts++);
    const workers = [queue.work(long), queue.work(long)];
    await drainedSoon(queue, 5_000);
    await Promise.all(workers.map((worker) => worker.close()));
    t.is(starts, 1);
  }));

test('worker.close() waits for running jobs, and puts claimed jobs that have not started back in the queue', (t) =>
  virtually(async ({ queue }) => {
    await queue.addMany([1, 2, 3]);
    const seen = [];
    const closed = gate();
    const worker = queue.work(
      async (job) => {
        seen.push(job.data);
        closed.open(outside(() => Promise.all([worker.close(), worker.close()])));
        await sleep(500);
        seen.push(job.signal.aborted);
      },
      { concurrency: 3 },
    );
    await closed;

    t.deepEqual(seen, [1, false]);
    const { jobs } = await queue.jobs('waiting');
    t.like(
      jobs,
      [2, 3].map((data) => ({ data, attempts: 0 })),
    );
    await queue.work(() => t.fail()).close();
    t.deepEqual(await queue.counts(), { ...none, waiting: 2 });
  }));

test('the signal of worker.close() aborts a running job, which is then available without backoff', (t) =>
  virtually(async ({ queue }) => {
    const { id } = await queue.add(1, { backoffMs: 60_000 });
    const started = gate();
    const worker = queue.work((job) => untilAbort(started.open(job) ?? job));
    const job = await started;
    await worker.close({ signal: AbortSignal.timeout(300) });

    t.is(job.signal.reason.code, 'RAFT_STOPPED');
    t.like(await queue.job(id), { state: 'waiting', attempts: 1, error: { code: 'RAFT_STOPPED' } });
  }));

test("a job runs exactly once if the response to the worker's claim is lost", (t) =>
  virtually(async ({ sim, on, queue }) => {
    const [attempts, errors] = [[], []];
    const work = (own) => own.work((job) => attempts.push(job.attempt));
    await on(
      'a',
      (own) => void work(own).on('error', (error) => errors.push(error.details.outcome)),
    );
    await sleep(100);
    sim.loseReply('a');
    await queue.add(1);
    await drainedSoon(queue, 2_000);

    t.deepEqual([attempts, errors], [[1], ['unknown']]);
  }));

test('a worker that resynchronizes after a lost response aborts a job that is no longer in the store @slow', (t) =>
  virtually(async ({ sim, on, queue, store }) => {
    const [started, next] = [gate<AbortSignal>(), gate()];
    const handler = (job) => {
      if (job.data === 'next') return next.open();
      started.open(job.signal);
      return untilAbort(job);
    };
    await queue.add('gone');
    await on('a', (own) => void own.work(handler, { concurrency: 2 }).on('error', ignore));
    const signal = await started;
    await store.delete({ prefix: 'balsa-queue/v1/q/active/' });

    sim.loseReply('a');
    await queue.add('next');
    await next;

    t.is(signal.reason?.message.startsWith('This worker no longer owns job'), true);
  }));

test('only the newest failedMax failed jobs are kept', (t) =>
  virtually(async ({ store }) => {
    const queue = openQueue(store, 'q', { failedMax: 3 });
    await queue.addMany([1, 2, 3, 4, 5, 6, 7], { attemptsMax: 1 });
    const fail = () => sleep(5).then(() => Promise.reject({ message: 'a plain object' }));
    const worker = queue.work(fail);
    await drainedSoon(queue);
    await worker.close();

    const { jobs } = await queue.jobs('failed');
    t.like(
      jobs,
      [5, 6, 7].map((data) => ({ data, error: { message: 'a plain object' } })),
    );
    t.is(await store.count({ prefix: 'balsa-queue/v1/q/id/' }), 3);
  }));

test('a job with a generated id can add a follow-up job with the same id in finish()', (t) =>
  virtually(async ({ queue }) => {
    await queue.add(1);
    const added = [];
    const worker = queue.work(async ({ id, data, finish }) => {
      if (data === 1) added.push((await finish((tx) => queue.add(2, { id, tx }))).added);
      else added.push((await queue.add(3, { id })).added);
    });
    await drainedSoon(queue);
    await worker.close();

    t.deepEqual(added, [true, false]);
  }));

test('30 jobs that have crashed two workers are retried at times spread over ten seconds @slow', (t) =>
  virtually(async ({ sim, on, queue }) => {
    await queue.addMany(Array(30).fill(0));
    const dying = (own) =>
      once(
        own.work(() => sleep(10).then(() => sim.crash('a')), { concurrency: 30 }),
        'close',
      );
    for (let life = 0; life < 2; life += 1) await codeOf(on('a', dying));
    const starts = [];
    const worker = queue.work(() => sleep(10, starts.push(Date.now())), { concurrency: 30 });
    await drainedSoon(queue, 2_000);
    await worker.close();

    const spanMs = starts.at(-1) - starts[0];
    t.true(starts.length === 30 && spanMs > 9_000 && spanMs < 10_000, `${spanMs}`);
  }));

test('an old failed job is kept if a newer one is removed while the failed jobs are being trimmed', (t) =>
  virtually(async ({ store, queue }) => {
    for (const data of [1, 2, 3]) await queue.add(data, { id: `${data}`, attemptsMax: 1 });
    const first = queue.work(() => sleep(5).then(() => Promise.reject(new Error('no'))));
    await drainedSoon(queue);
    await first.close();
    const trimmed = gate();
    const entries = store.entries.bind(store);
    let hasReadJobs = false;
    store.entries = async function* (range, options) {
      yield* entries(range, options);
      const isLastRead = hasReadJobs && range.lt?.endsWith('meta/f');
      hasReadJobs ||= range.prefix.endsWith('/failed/');
      if (!isLastRead) return;
      store.entries = entries;
      trimmed.open(await queue.remove('3'));
    };

    const worker = openQueue(store, 'q', { failedMax: 2 }).work(ignore);
    t.true(await trimmed);
    await sleep(1_000);
    await worker.close();

    t.deepEqual(
      (await queue.jobs('failed')).jobs.map(({ data }) => data),
      [1, 2],
    );
  }));

test('a job is not completed if its handler ignores a failed finish()', (t) =>
  virtually(async ({ queue, store }) => {
    const tooLarge = (job) => job.finish((tx) => tx.set('report', 'x'.repeat(600_000)));
    const invalid = () => Promise.reject(new PermanentError('invalid'));
    const ways = {
      caught: (job) => tooLarge(job).catch(ignore),
      forgotten: (job) => {
        tooLarge(job).catch(ignore);
        return sleep(100);
      },
      misspelled: (job) => job.finish(ignore, { timeout: 5 }).catch(ignore),
      permanent: (job) => job.finish(invalid).catch(ignore),
      repeated: (job) => tooLarge(job).catch(() => job.finish((tx) => tx.set('report', 'short'))),
      snoozed: (job) => tooLarge(job).catch(() => job.snooze(9e6)),
    };
    for (const id of Object.keys(ways)) await queue.add(id, { id, attemptsMax: 2, backoffMs: 1 });
    const completed = [];
    const worker = queue.work((job) => ways[job.id](job));
    worker.on('completed', ({ id }) => completed.push(id));
    await sleep(2_000);
    await worker.close();

    const { jobs } = await queue.jobs('failed');
    const failed = jobs.map(({ id, attempts, error }) => [
      id,
      attempts,
      error.code ?? error.message,
    ]);
    t.deepEqual(failed.sort(), [
      ['caught', 2, 'RAFT_VALUE_TOO_LARGE'],
      ['forgotten', 2, 'RAFT_VALUE_TOO_LARGE'],
      ['misspelled', 2, 'RAFT_INVALID_OPTION'],
      ['permanent', 1, 'invalid'],
    ]);
    t.deepEqual(completed, ['repeated']);
    t.is(await store.get('report'), 'short');
    t.like(await queue.job('snoozed'), { state: 'delayed', attempts: 0 });
  }));

test('by default, a queue keeps more than 10,000 failed jobs @slow', (t) =>
  virtually(async ({ queue }) => {
    await queue.addMany(Array(10_100).fill(0), { attemptsMax: 1 });
    const worker = queue.work(() => Promise.reject('outage'), { concurrency: 500 });
    await drainedSoon(queue);
    await sleep(2_000);
    await worker.close();

    t.deepEqual(await queue.counts(), { ...none, failed: 10_100 });
  }));
