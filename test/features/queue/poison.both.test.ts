/**
 * Tests that a poison job, which crashes its process, fails without making other jobs fail. The
 * jobs that were running during a crash are "suspects", and are retried in isolation. The tests run
 * in virtual time.
 */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { openQueue } from '../../../src/features/queue/index.ts';
import { soak } from '../../support/soak.ts';
import { codeOf, otherKeysOf, virtually } from './helpers.ts';

/** Restarts a process with a worker on each queue, until all jobs have ended. */
async function survive({ sim, store }, names: string[], run) {
  const queues = names.map((name) => openQueue(store, name));
  const isDrained = async () => {
    const counts = await Promise.all(queues.map((queue) => queue.counts()));
    return counts.every(({ waiting, delayed, active }) => waiting + delayed + active === 0);
  };
  const events = [];
  const living = async (own) => {
    const handler = (job) => run(job, () => sim.crash('a'), own);
    for (const name of names) {
      const worker = openQueue(own, name).work(handler, { concurrency: 8 });
      worker.on(
        'failed',
        ({ data }, { code }, state) => state === 'failed' && events.push([data, code]),
      );
    }
    await once(new EventTarget(), 'never');
  };
  let deaths = 0;
  const live = () => codeOf(sim.run('a', living)).then(() => ++deaths < 20 && live());
  void live();
  while (!(await isDrained())) await sleep(2_000);
  const pages = await Promise.all(queues.map((queue) => queue.jobs('failed')));
  const failed = pages.flatMap(({ jobs }) => jobs.map(({ data, attempts }) => [data, attempts]));
  return { deaths, failed: failed.sort(), events: events.sort() };
}

const long = async ({ data }, kill) => {
  await sleep(data.startsWith('poison') ? 100 : 6_000);
  if (data.startsWith('poison')) kill();
};

soak('long jobs that run alongside a poison job complete, in its queue and in another one', (t) =>
  virtually(async (world) => {
    await world.queue.addMany(['a', 'b', 'poison', 'c']);
    await openQueue(world.store, 'other').addMany(['d', 'e']);

    const { deaths, failed, events } = await survive(world, ['other', 'q'], long);

    t.deepEqual([failed, events], [[['poison', 3]], [['poison', 'RAFT_LEASE_ENDED']]]);
    t.true(deaths <= 4, `${deaths}`);
    t.deepEqual(
      (await otherKeysOf(world.store)).filter((key) => key.includes('alone')),
      [],
    );
  }),
);

soak('two poison jobs both fail, and no other job does', (t) =>
  virtually(async (world) => {
    await world.queue.addMany(['poison 1', 'a', 'b', 'poison 2', 'c']);

    const { failed } = await survive(world, ['q'], long);

    t.deepEqual(failed, [
      ['poison 1', 3],
      ['poison 2', 3],
    ]);
  }),
);

soak('a job in its last attempt completes even if a poison job is added while it runs', (t) =>
  virtually(async (world) => {
    await world.queue.add('flaky');
    let added: Promise<unknown> | undefined;
    const run = async (job, kill) => {
      if (job.data === 'flaky' && job.attempt < 3) throw new Error('not yet');
      await sleep(500);
      added ??= world.queue.add('poison');
      await added;
      await long(job, kill);
    };

    t.deepEqual((await survive(world, ['q'], run)).failed, [['poison', 3]]);
  }),
);

soak("a suspect job that waits for another job's result blocks that job only temporarily", (t) =>
  virtually(async (world) => {
    await world.queue.addMany(['waits', 'poison']);
    const run = async (job, kill, own) => {
      if (job.data !== 'waits') return await long(job, kill);
      await sleep(6_000);
      const other = openQueue(own, 'other');
      await other.result((await other.add('part', { keepMs: 1_000 })).id);
    };
    // This makes the other queue's job the first suspect, and nothing proves it harmless.
    await openQueue(world.store, 'first').add('waits');

    t.deepEqual((await survive(world, ['first', 'q', 'other'], run)).failed, [['poison', 3]]);
  }),
);

soak(
  'a job with attemptsMax of 1 or 2 gets no extra attempt after a poison job crashes its process',
  (t) =>
    virtually(async (world) => {
      for (const attemptsMax of [1, 2]) await world.queue.add(`${attemptsMax}`, { attemptsMax });
      await world.queue.add('poison');

      const { failed } = await survive(world, ['q'], long);

      t.deepEqual(failed, [
        ['1', 1],
        ['2', 2],
        ['poison', 3],
      ]);
    }),
);
