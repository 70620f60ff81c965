/**
 * Tests that a handler can overwrite properties and methods of its job object without affecting the
 * worker.
 */
import test from 'ava';
import { staged } from './cases.ts';

const readOnly = ['constructor', 'signal', 'finish'];

test.serial(
  'a handler can assign to job.group, job.progress and job.snooze, and the stored job is unaffected',
  staged(async (t, { queue, work, drained }) => {
    await queue.addMany([1, 2], { group: 'g', attemptsMax: 1, keepMs: 60_000 });

    await work('a', (job) => {
      t.false(Object.hasOwn(job, 'progress'));
      const names = Object.getOwnPropertyNames(Object.getPrototypeOf(job));
      for (const name of names.filter((one) => !readOnly.includes(one))) job[name] = 1;
      Object.assign(job, { progress: job.progress + job.data });
      return { ...job };
    });
    await drained();

    const { jobs } = await queue.jobs('completed');
    const kept = { group: 'g', progress: undefined };
    t.like(
      jobs,
      [2, 3].map((progress) => ({ ...kept, result: { progress, snooze: 1, group: 1 } })),
    );
  }),
);
