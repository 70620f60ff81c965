/**
 * Tests canceling and snoozing jobs, with cases from the tests and bug reports of other queues.
 * Titles name the source of a case. A handler snoozes a job, with `job.snooze()`, to run it again
 * later.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { PermanentError } from '../../../src/features/queue/index.ts';
import { soak } from '../../support/soak.ts';
import { endOf, hourMs, kept, settle, staged, upTo } from './cases.ts';
import { gate, none, untilAbort } from './helpers.ts';

const reactions = {
  throws: () => Promise.reject(new Error('cleanup has failed')),
  'throws a PermanentError': () => Promise.reject(new PermanentError('never')),
  'returns a result': () => 'late',
  snoozes: (job) => job.snooze(0),
  'reports progress': (job) => job.progress('late'),
  'reports progress without awaiting it': (job) => void job.progress('late'),
  finishes: (job) => job.finish((tx) => tx.set('effect', 1)),
};

for (const [what, react] of Object.entries(reactions)) {
  soak(
    `a canceled job stays deleted if its handler then ${what} (tests of BullMQ and River)`,
    staged(async (t, { queue, store, work, runs }) => {
      const { id } = await queue.add('job', { ...kept, backoffMs: 0 });
      const [reasons, events] = [[], []];
      const worker = await work('a', async (job) => {
        reasons.push(await endOf(untilAbort(job)));
        await sleep(100);
        return react(job);
      });
      for (const event of ['completed', 'failed']) worker.on(event, () => events.push(event));
      const result = endOf(queue.result(id));
      await settle();

      t.true(await queue.cancel(id));
      await settle();

      t.deepEqual([reasons, await result], [['RAFT_JOB_CANCELLED'], 'RAFT_NO_JOB']);
      t.deepEqual([runs.length, events, await store.get('effect')], [1, [], undefined]);
      t.deepEqual([await queue.job(id), await queue.counts()], [undefined, none]);
      t.like(await queue.metrics(), { completedTotal: 0, failedTotal: 0 });
    }),
  );
}

soak(
  "exactly one of several concurrent cancel() calls succeeds, and other jobs keep running (BullMQ's tests)",
  staged(async (t, { on, queue, work }) => {
    const ids = await queue.addMany(upTo(20));
    const aborted = [];
    const handler = (job) => untilAbort(job).catch(() => aborted.push(job.data));
    for (const name of ['a', 'b']) await work(name, handler, { concurrency: 10 });
    await settle();

    const even = ids.filter((_, at) => at % 2 === 0);
    const cancel = (own) => Promise.all(even.map((id) => own.cancel(id)));
    const responses = await Promise.all(['a', 'b', 'c'].map((name) => on(name, cancel)));
    await settle();

    t.deepEqual(
      even.map((_, at) => responses.filter((list) => list[at]).length),
      Array(10).fill(1),
    );
    t.deepEqual(
      aborted.sort((a, b) => a - b),
      upTo(10).map((at) => 2 * at),
    );
    t.deepEqual(await queue.counts(), { ...none, active: 10 });
  }),
);

soak(
  "cancel() returns false for unknown, failed and completed jobs, and leaves them unchanged (River's tests)",
  staged(async (t, { queue, work, ran }) => {
    await work('a', ({ data }) => (data === 'done' ? 7 : Promise.reject(new Error('no'))));
    await queue.add('done', { ...kept, id: 'done' });
    await queue.add('failed', { id: 'failed', attemptsMax: 1 });
    await queue.add('backoff', { id: 'backoff', backoffMs: 60_000 });
    await settle();

    const responses = await Promise.all(
      ['none', 'done', 'failed', 'backoff'].map(queue.cancel, queue),
    );
    await sleep(hourMs / 2);

    t.deepEqual(responses, [false, false, false, true]);
    t.deepEqual([await queue.result('done'), await endOf(queue.result('failed'))], [7, 'no']);
    t.deepEqual(ran(), ['done', 'failed', 'backoff']);
  }),
);

soak(
  "cancel() in a transaction aborts the job only if the transaction commits (River's tests)",
  staged(async (t, { queue, store, work }) => {
    const { id } = await queue.add('job');
    const reasons = [];
    await work('a', async (job) => reasons.push(await endOf(untilAbort(job))));
    await settle();

    const undone = store.transaction(async (tx) => {
      await queue.cancel(id, { tx });
      throw new Error('undone');
    });
    t.is(await endOf(undone), 'undone');
    await settle();
    t.deepEqual([reasons, await queue.counts()], [[], { ...none, active: 1 }]);
    const twice = await store.transaction(async (tx) => {
      return [await queue.cancel(id, { tx }), await queue.cancel(id, { tx })];
    });
    await settle();

    t.deepEqual([twice, reasons], [[true, false], ['RAFT_JOB_CANCELLED']]);
  }),
);

soak(
  "whenever cancel() races with finish(), exactly one of them succeeds (BullMQ's tests)",
  staged(async (t, { queue, store, work, drained }) => {
    await work('a', (job) => sleep(100).then(() => job.finish((tx) => tx.set(job.data, true))));
    await settle();
    const seen = new Set();

    for (const step of upTo(40)) {
      const key = `done/${step}`;
      const { id } = await queue.add(key, step % 2 ? { ...kept, id: key } : {});
      await sleep(5 * step);
      const isCancelled = await queue.cancel(id);
      await drained();
      t.not(await store.has(key), isCancelled, key);
      seen.add(isCancelled);
    }

    t.is(seen.size, 2);
  }),
);

soak(
  "cancel() unblocks a closing worker, and a handler can cancel its own job (BullMQ's tests)",
  staged(async (t, { queue, work, ran }) => {
    const [, id] = await queue.addMany(['itself', 'held'], { backoffMs: 0 });
    const worker = await work('a', async (job, own) => {
      const aborted = endOf(untilAbort(job));
      if (job.data === 'itself') await own.cancel(job.id);
      throw new Error(await aborted);
    });
    await settle();
    const closed = worker.close();
    await settle();

    await queue.cancel(id);
    await closed;

    t.deepEqual([ran(), await queue.counts()], [['itself', 'held'], none]);
  }),
);

soak(
  'a job that is canceled after its worker crashed is not taken over by another worker',
  staged(async (t, { sim, queue, work, runs }) => {
    const { id } = await queue.add('job');
    await work('a', untilAbort, { leaseTtlMs: 5_000 });
    await settle();
    await work('b');
    sim.crash('a');

    t.true(await queue.cancel(id));
    await sleep(20_000);

    t.deepEqual([runs.length, await queue.counts()], [1, none]);
  }),
);

soak(
  'the handler of a canceled job cannot affect a new job with the same id (BullMQ 3232)',
  staged(async (t, { sim, queue, work }) => {
    const [late, refusals] = [gate(), []];
    const handler = async (job) => {
      if (job.data === 'new') return await sleep(10_000, 'of the new job');
      await late;
      refusals.push(await endOf(job.progress('old')), await endOf(job.finish(() => {})));
      return 'of the old job';
    };
    await queue.add('old', { ...kept, id: 'x' });
    await work('a', handler, { concurrency: 2 });
    await settle();

    sim.pause('a', { forMs: 500 });
    await queue.cancel('x');
    t.like(await queue.add('new', { ...kept, id: 'x' }), { added: true });
    await settle();
    late.open();

    t.is(await queue.result('x'), 'of the new job');
    t.deepEqual(refusals, ['RAFT_JOB_CANCELLED', 'RAFT_JOB_CANCELLED']);
    t.is((await queue.job('x')).progress, undefined);
  }),
);

soak(
  'snoozing does not use up attempts or lengthen a later backoff (Oban 245, 476)',
  staged(async (t, { queue, work, runs, drained }) => {
    await queue.add('job', { attemptsMax: 2, backoffMs: 10_000 });

    await work('a', (job) => {
      if (runs.length === 51) throw new Error('once');
      return runs.length < 60 && job.snooze(100);
    });
    await drained();

    const backoffMs = runs[51].at - runs[50].at;
    t.true(backoffMs >= 10_000 && backoffMs < 16_000, `${backoffMs}`);
    t.deepEqual(
      runs.map(({ attempt }) => attempt),
      [...Array(51).fill(1), ...Array(9).fill(2)],
    );
    t.deepEqual(await queue.counts(), none);
  }),
);

soak(
  "a snoozed job is delayed under the same id, and retry() and cancel() work on it (River's tests)",
  staged(async (t, { queue, work, ran }) => {
    const [woken, cancelled] = await queue.addMany(['woken', 'cancelled'], { priority: 3 });
    const worker = await work('a', (job) => ran().length < 3 && job.snooze(hourMs));
    worker.on('failed', () => t.fail('a snooze is no failure'));
    await settle();
    const job = await queue.job(woken);
    t.like(job, { id: woken, state: 'delayed', priority: 3, attempts: 0, error: undefined });
    t.true(Math.abs(job.dueAt - job.addedAt - hourMs) < 1_000);

    t.deepEqual([await queue.retry(woken), await queue.cancel(cancelled)], [true, true]);
    await sleep(2 * hourMs);

    t.deepEqual(ran(), ['woken', 'cancelled', 'woken']);
  }),
);

soak(
  'snooze() is ignored if the handler then throws, and is rejected after finish()',
  staged(async (t, { queue, work, ran, errors }) => {
    const [id] = await queue.addMany(['throws', 'finishes'], { attemptsMax: 1 });

    await work('a', async (job) => {
      if (job.data === 'finishes') return job.finish(() => {}).then(() => job.snooze(0));
      job.snooze(0);
      throw new Error('after all');
    });
    await settle();

    t.deepEqual([ran(), await queue.counts()], [['throws', 'finishes'], { ...none, failed: 1 }]);
    t.like(await queue.job(id), { error: { message: 'after all' } });
    t.deepEqual(errors.splice(0), ['RAFT_INVALID_OPTION']);
  }),
);
