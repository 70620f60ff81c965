/**
 * Tests the number of reads per job, and fairness, when there are many groups or workers. The tests
 * run in virtual time. The jobs of a group run one at a time, so each group has its own list of
 * waiting jobs. One worker at a time moves the first job of each group from there to the main
 * queue.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { openQueue } from '../../../src/features/queue/index.ts';
import { fill } from '../../generated/queue/backlog.ts';
import { simulateEach } from '../../lab/test/many-seeds.ts';
import { upTo } from './cases.ts';
import { drainedSoon } from './helpers.ts';

/** `readsOf` counts the reads of ranges below a path of the queue. */
function counting(run) {
  const sizes = { storeBytesMax: 2 ** 20 };
  return simulateEach({ seeds: [1], faults: 'none', shrink: false, size: 1, sizes }, (sim) => {
    const store = sim.cluster;
    const prefixes: string[] = [];
    const get = (_, name) => {
      if (name !== 'keys' && name !== 'entries') return store[name]?.bind?.(store) ?? store[name];
      return (range, ...rest) => prefixes.push(range.prefix) && store[name](range, ...rest);
    };
    const readsOf = (path) => prefixes.filter((one) => one.includes(`/q/${path}`)).length;
    return run({ store, queue: openQueue(new Proxy(store, { get }), 'q'), readsOf });
  });
}

function addGroups(queue, count: number, options = {}) {
  return Promise.all(upTo(count).map((at) => queue.add(at, { group: `${at}`, ...options })));
}

test.serial(
  'workers that are waiting because of activeMax do not reread the worker list for each job',
  (t) =>
    counting(async ({ queue, readsOf }) => {
      await queue.setLimits({ activeMax: 2 });
      for (const _ of upTo(6)) queue.work(() => sleep(50));
      await sleep(1_000);
      const before = readsOf('meta/worker/');

      await queue.addMany(upTo(20));
      await drainedSoon(queue);

      t.is(readsOf('meta/worker/') - before, 0);
    }),
);

test.serial(
  "with a negative priority, 16 workers don't each read the jobs of every idle group",
  (t) =>
    counting(async ({ queue, readsOf }) => {
      for (const _ of upTo(16)) queue.work(() => {}, { concurrency: 2 });
      await sleep(1_000);

      await addGroups(queue, 300, { priority: -1 });
      await drainedSoon(queue);

      t.true(readsOf('blocked/') < 5 * 300, `${readsOf('blocked/')}`);
    }),
);

test.serial(
  'in a full store, a worker does not read the lists of hundreds of groups for each job that it finishes',
  (t) =>
    counting(async ({ store, queue, readsOf }) => {
      await addGroups(queue, 200);
      await fill(store, undefined);
      await store
        .atomic()
        .set('more', 'x'.repeat(200_000))
        .commit({ reserveBytes: 2 ** 20 });

      queue.work(() => sleep(5), { concurrency: 2 });
      await drainedSoon(queue);

      t.true(readsOf('blocked/') < 20 * 200, `${readsOf('blocked/')}`);
    }),
);

test.serial(
  "a group's jobs alternate with delayed jobs that were added before the last ungrouped job",
  (t) =>
    counting(async ({ queue }) => {
      let order = '';
      await queue.addMany(Array(40).fill('g'), { group: 'g' });
      await queue.addMany(Array(20).fill('d'), { delayMs: 2_000 });
      await queue.addMany(Array(3).fill('p'));

      queue.work(({ data }) => {
        order += data;
        return sleep(100);
      });
      await drainedSoon(queue);

      t.regex(order, /pg+d/);
      t.notRegex(order, /d{5}/);
    }),
);

test.serial(
  "when workers start together, only one of them moves the groups' first jobs to the main queue",
  (t) =>
    counting(async ({ queue, readsOf }) => {
      await queue.pause();
      await addGroups(queue, 400);

      for (const _ of upTo(12)) queue.work(() => {});
      await sleep(3_000);

      t.true(readsOf('blocked/') < 4 * 400, `${readsOf('blocked/')}`);
    }),
);

test.serial(
  "if the worker that should move the groups' first jobs makes no progress, another worker takes over",
  (t) =>
    counting(async ({ store, queue }) => {
      await store.set('balsa-queue/v1/q/meta/worker/!', { pid: 1, startedAt: 0, version: 3 });
      await addGroups(queue, 300);

      queue.work(() => {}, { concurrency: 100 });
      await sleep(1_000);

      t.like(await queue.metrics(), { completedTotal: 300 });
    }),
);
