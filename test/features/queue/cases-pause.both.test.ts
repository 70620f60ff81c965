/**
 * Tests pausing and resuming a queue, with cases from the tests and bug reports of other queues.
 * Titles name the source of a case.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { PermanentError } from '../../../src/features/queue/index.ts';
import { soak, test } from '../../support/soak.ts';
import { endOf, hourMs, kept, settle, staged, upTo } from './cases.ts';
import { gate, none, untilAbort } from './helpers.ts';

test.serial(
  'failed jobs that are retried while the queue is paused all run after resume() (Bull 2540)',
  staged(async (t, { queue, work, ran, runs, drained }) => {
    await work('a', () => runs.length <= 3 && Promise.reject(new PermanentError('no')));
    const ids = await queue.addMany([0, 1, 2]);
    await drained();
    await queue.pause();
    await queue.addMany([3, 4]);

    for (const id of ids) await queue.retry(id);
    await settle();
    t.deepEqual([await queue.counts(), runs.length], [{ ...none, waiting: 5 }, 3]);
    await queue.resume();
    await drained();

    t.deepEqual(ran().slice(3), upTo(5));
  }),
);

soak(
  'delayed and scheduled jobs that become due during a pause run only after resume() (Bull 1087, 1093)',
  staged(async (t, { queue, work, ran, drained }) => {
    await work('a');
    await queue.pause();
    await queue.add('delayed', { delayMs: 5_000 });
    await queue.schedule('hourly', '0 * * * *', { data: 'tick' });

    await sleep(2 * hourMs + 10_000);
    t.deepEqual([await queue.counts(), ran()], [{ ...none, waiting: 3 }, []]);
    await queue.resume();
    await drained();

    t.deepEqual(ran(), ['delayed', 'tick', 'tick']);
  }),
);

soak(
  "a worker that starts during a pause runs no job, not even a crashed worker's (Bull 247)",
  staged(async (t, { sim, queue, work, runs, drained }) => {
    await queue.add('held');
    await work('a', untilAbort, { leaseTtlMs: 1_000 });
    await settle();
    await queue.pause();
    sim.crash('a');

    await work('b');
    await sleep(10_000);
    t.deepEqual([await queue.counts(), runs.length], [{ ...none, waiting: 1 }, 1]);
    await queue.resume();
    await drained();

    t.like(runs, [{ by: 'a' }, { by: 'b', attempt: 2 }]);
  }),
);

const ends = {
  'is retried without backoff': [() => Promise.reject(new Error('again')), 2],
  'snoozes for 0 ms': [(job) => job.snooze(0), 1],
  'adds another job to its group': [(_, own) => own.add('next', { group: 'g' }), 1],
  'is replaced': [({ id }, own) => own.add('next', { id, replace: true }), 1],
} as const;

for (const [how, [end, attempt]] of Object.entries(ends)) {
  soak(
    `no job starts during a pause when a running job ${how} (BullMQ's tests)`,
    staged(async (t, { queue, work, runs, drained }) => {
      const paused = gate();
      await queue.add('first', { id: 'x', backoffMs: 0, group: 'g' });
      await work('a', (job, own) => runs.length === 1 && paused.then(() => end(job, own)));
      await settle();

      await queue.pause();
      paused.open();
      await settle();
      t.deepEqual([await queue.counts(), runs.length], [{ ...none, waiting: 1 }, 1]);
      await queue.resume();
      await drained();

      t.like(runs, [{ attempt: 1 }, { attempt }]);
    }),
  );
}

soak(
  'a worker that is not yet aware of a pause claims no job added after it (Bull 447)',
  staged(async (t, { sim, queue, work, ran, drained }) => {
    await Promise.all([work('a'), work('b')]);
    await settle();

    for (const round of upTo(20)) {
      if (round % 2) sim.pause('a', { forMs: round });
      await queue.pause();
      await queue.add(round);
      await sleep(300);
      t.is(ran().length, round);
      await queue.resume();
      await drained();
    }

    t.deepEqual(ran(), upTo(20));
  }),
);

soak(
  "pause() and resume() are idempotent, and a pause survives setLimits() and clear() (River's tests)",
  staged(async (t, { queue, work, ran, drained }) => {
    await queue.resume();
    t.false(await queue.isPaused());
    await Promise.all([queue.pause(), queue.pause()]);
    await queue.setLimits({});
    await queue.clear();
    await work('a');
    await queue.add('held');
    await settle();
    t.deepEqual([await queue.isPaused(), ran()], [true, []]);

    await queue.resume();
    await drained();

    t.deepEqual(ran(), ['held']);
  }),
);

soak(
  'a handler can pause its own queue, and workers still wake up after rapid pauses and resumes',
  staged(async (t, { queue, work, ran }) => {
    await queue.addMany(upTo(3));
    await work('a', (_, own) => own.pause());

    for (const round of upTo(3)) {
      await settle();
      t.deepEqual(ran(), upTo(round + 1));
      await queue.resume();
    }
    await settle();
    for (const _ of upTo(5)) await queue.pause().then(() => queue.resume());
    await queue.add(3);
    await settle();

    t.deepEqual(ran(), upTo(4));
  }),
);

soak(
  "a pause does not count toward a job's timeoutMs, or delay worker.close() (BullMQ's tests)",
  staged(async (t, { queue, work }) => {
    await queue.pause();
    const { id } = await queue.add('slow', { ...kept, timeoutMs: 1_000, attemptsMax: 1 });
    const [leaving] = [await work('a'), await work('b', () => sleep(900, 'done'))];
    await sleep(60_000);

    const beganMs = Date.now();
    await leaving.close();
    t.true(Date.now() - beganMs < 500);
    await queue.resume();

    t.is(await endOf(queue.result(id)), 'done');
  }),
);
