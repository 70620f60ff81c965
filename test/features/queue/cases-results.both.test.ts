/**
 * Tests job results and progress, with cases from bug reports of other queues. Titles name the
 * source of a case. `queue.result()` waits for a job's result, which is stored only if the job has
 * `keepMs`. A handler can snooze its job, to run it again later.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { soak, test } from '../../support/soak.ts';
import { endOf, hourMs, kept, settle, staged, upTo } from './cases.ts';
import { gate, none, untilAbort } from './helpers.ts';

soak(
  "result() returns a short job's result whether it is called before, during or after the run (BullMQ 383, Bull 1906)",
  staged(async (t, { on, queue, work }) => {
    await work('a', ({ data }) => data);

    for (const waitMs of upTo(30)) {
      const options = { ...kept, delayMs: waitMs % 3, ...(waitMs % 2 && { id: `job ${waitMs}` }) };
      const { id } = await queue.add(waitMs, options);
      t.is(await on('b', (own) => sleep(waitMs / 2).then(() => own.result(id))), waitMs);
    }
  }),
);

soak(
  'result() rejects with RAFT_NO_JOB for a job without keepMs, before and after it completes (BullMQ 85, Bull 2504)',
  staged(async (t, { queue, work }) => {
    const { id } = await queue.add('job');
    const early = endOf(queue.result(id));
    await settle();

    await work('a');

    t.deepEqual([await early, await endOf(queue.result(id))], ['RAFT_NO_JOB', 'RAFT_NO_JOB']);
  }),
);

const removals = {
  remove: (queue, id) => queue.remove(id),
  cancel: (queue, id) => queue.cancel(id),
  clear: (queue) => queue.clear(),
};

test.serial(
  'result() rejects when its waiting, delayed or grouped job is removed (BullMQ 2341, Bull 1371) @slow',
  staged(async (t, { queue }) => {
    for (const [way, takeAway] of Object.entries(removals)) {
      await queue.add('first', { group: 'g' });
      for (const options of [{}, { id: 'x' }, { delayMs: hourMs }, { group: 'g' }]) {
        const { id } = await queue.add('job', { ...kept, ...options });
        const result = endOf(queue.result(id));
        await sleep(100);

        await takeAway(queue, id);

        t.is(await result, 'RAFT_NO_JOB', way);
      }
    }
  }),
);

soak(
  'result() keeps waiting through retries, snoozes, a worker crash and a compaction',
  staged(async (t, { sim, on, queue, work, runs }) => {
    const { id } = await queue.add('job', { ...kept, attemptsMax: 5 });
    const result = on('waiter', (own) => own.result(id));
    const steps = [
      () => Promise.reject(new Error('not yet')),
      (job) => job.snooze(5_000),
      () => sim.crash('a'),
      () => 'at last',
    ];
    const handler = (job) => steps[runs.length - 1](job);
    await work('a', handler, { leaseTtlMs: 1_000 });
    await sleep(10_000);

    const fault = sim.cutOff('waiter');
    await work('b', handler);
    await settle();
    await sim.compact();
    fault.release();

    t.is(await result, 'at last');
  }),
);

soak(
  'empty and falsy results are returned unchanged (BullMQ 555, Bull 1491)',
  staged(async (t, { queue, work }) => {
    const values = [undefined, null, false, 0, '', [], 1n, new Date(5), new Map([[1, 2]])];
    const ids = await queue.addMany(upTo(values.length), kept);

    await work('a', ({ data }) => values[data], { concurrency: 4 });

    t.deepEqual(await Promise.all(ids.map(queue.result, queue)), values);
    t.deepEqual((await queue.jobs('completed')).jobs.map(({ id }) => id).sort(), ids.sort());
  }),
);

soak(
  'with keepMs: 1, callers that are already waiting still receive the result (BullMQ 801)',
  staged(async (t, { on, queue, work }) => {
    const { id } = await queue.add('job', { keepMs: 1 });
    const results = ['b', 'c'].map((name) => on(name, (own) => endOf(own.result(id))));
    await settle();

    await work('a', () => 'brief');

    t.deepEqual(await Promise.all(results), ['brief', 'brief']);
  }),
);

soak(
  'a result that cannot be stored does not rerun its job or affect other jobs in the same commit',
  staged(async (t, { queue, work, ran, errors }) => {
    const values = [() => {}, 'x'.repeat(2 ** 25), 'fine'];
    const ids = await queue.addMany(upTo(3), kept);

    await work('a', ({ data }) => values[data], { concurrency: 3 });

    const results = await Promise.all(ids.map((id) => endOf(queue.result(id))));
    await settle();
    t.deepEqual(results.slice(1), ['RAFT_VALUE_TOO_LARGE', 'fine']);
    t.deepEqual(errors.splice(0).sort(), results.slice(0, 2).sort());
    t.deepEqual([ran(), await queue.counts()], [upTo(3), none]);
  }),
);

soak(
  'one result() call timing out does not affect the others, and a retried job gets a new result',
  staged(async (t, { queue, work, runs }) => {
    const { id } = await queue.add('job', { ...kept, attemptsMax: 1 });
    const limits = [{ timeoutMs: 100 }, { signal: AbortSignal.timeout(200) }, {}];
    const waits = limits.map((options) => queue.result(id, options).catch(({ name }) => name));
    await settle();

    await work('a', () => (runs.length === 1 ? Promise.reject(new RangeError('no')) : 'yes'));
    t.deepEqual(await Promise.all(waits), ['RaftError', 'TimeoutError', 'RangeError']);
    await queue.retry(id);

    t.is(await queue.result(id), 'yes');
  }),
);

soak(
  "progress() after a job has completed leaves no key and does not reserve the job's id (Bull 2286)",
  staged(async (t, { queue, store, work, drained }) => {
    const jobs = [];
    const countKeys = () => store.count({ prefix: 'balsa-queue/' });
    await work('a', (job) => {
      jobs.push(job);
      for (const step of upTo(job.data)) void job.progress(step);
    });
    await queue.add(0, { id: 'x' });
    await drained();
    const before = await countKeys();

    await queue.add(100, { id: 'x' });
    await drained();
    for (const job of jobs) await endOf(job.progress('late'));
    await settle();

    t.deepEqual([await countKeys(), await queue.job('x')], [before, undefined]);
  }),
);

soak(
  'a tight loop of progress() calls takes few commits, and other processes see the latest value (Bull 1900)',
  staged(async (t, { queue, store, work }) => {
    const { id } = await queue.add('job', kept);
    const seen = gate();
    const revision = async () => (await store.set('probe', 1)).revision;
    const before = await revision();

    await work('a', async (job) => {
      for (const step of upTo(10_000)) await job.progress(step);
      await seen;
      for (const step of upTo(100)) void job.progress(`last ${step}`);
    });
    await settle();
    t.like(await queue.job(id), { state: 'active', progress: 9_999 });
    seen.open();
    await queue.result(id);

    t.like(await queue.job(id), { state: 'completed', progress: 'last 99' });
    t.true((await revision()) - before < 60);
  }),
);

soak(
  'a job keeps its progress when an attempt fails, and the next attempt starts without progress',
  staged(async (t, { sim, queue, work }) => {
    const { id } = await queue.add('job', { backoffMs: hourMs });
    const handler = async (job) => {
      if (job.attempt !== 3) await job.progress(`of ${job.attempt}`);
      return job.attempt === 1 ? Promise.reject(new Error('no')) : untilAbort(job);
    };
    const shown = async () => {
      await sleep(5_000);
      const { state, progress } = await queue.job(id);
      return [state, progress];
    };

    await work('a', handler, { leaseTtlMs: 1_000 });
    t.deepEqual(await shown(), ['delayed', 'of 1']);
    await queue.retry(id);
    t.deepEqual(await shown(), ['active', 'of 2']);
    sim.crash('a');
    await work('b', handler);
    t.deepEqual(await shown(), ['active', undefined]);
  }),
);

soak(
  'a progress update in flight does not make finish() conflict and retry',
  staged(async (t, { queue, work }) => {
    const { id } = await queue.add('job', { ...kept, attemptsMax: 1 });

    await work('a', async (job) => {
      const timer = setInterval(() => job.progress(Date.now()).catch(() => {}), 20);
      let calls = 0;
      await job.finish(async () => {
        calls += 1;
        await sleep(1_000);
      });
      clearInterval(timer);
      return calls;
    });

    t.is(await endOf(queue.result(id)), 1);
  }),
);

soak(
  "result() distinguishes its own timeout (details.outcome) from the job's timeout (details.jobId)",
  staged(async (t, { queue, work }) => {
    const { id } = await queue.add('job', { ...kept, attemptsMax: 1, timeoutMs: 1_000 });
    await work('a', () => sleep(60_000));
    const errorAfter = (timeoutMs: number) => queue.result(id, { timeoutMs }).catch((one) => one);

    const [ofWait, ofJob] = [await errorAfter(100), await errorAfter(10_000)];

    t.like(ofWait, { code: 'RAFT_TIMEOUT', details: { outcome: 'rejected', jobId: undefined } });
    t.like(ofJob, { ...(await queue.job(id)).error, details: { outcome: undefined, jobId: id } });
  }),
);

soak(
  'a loop that awaits progress() waits for at most ten slow commits',
  staged(async (t, { queue, store }) => {
    const { id } = await queue.add('job', kept);
    const atomic = store.atomic.bind(store);
    store.atomic = () => {
      const write = atomic();
      const commit = write.commit.bind(write);
      return Object.assign(write, { commit: (call) => sleep(250).then(() => commit(call)) });
    };
    queue.work(async (job) => {
      const beganAt = Date.now();
      for (let row = 1; row <= 100; row += 1) await job.progress(row).then(() => sleep(10));
      return Date.now() - beganAt;
    });

    t.true((await queue.result(id)) < 4_000);
    t.is((await queue.job(id)).progress, 100);
  }),
);

soak(
  'a fractional snooze time is rounded up, and the snooze does not use an attempt',
  staged(async (t, { queue, work, runs }) => {
    const { id } = await queue.add('job');

    await work('a', (job) => job.snooze(60_000.4));
    await settle();

    t.like(await queue.job(id), { state: 'delayed', attempts: 0, dueAt: runs[0].at + 60_001 });
  }),
);
