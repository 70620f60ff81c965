/**
 * Tests which job of a group runs next, and how groups share workers with other jobs. The jobs of a
 * group run one at a time, in order. The tests run in virtual time.
 *
 * A job added with `replace` supersedes the job with the same id. `activeMax` limits how many jobs
 * run at a time across all workers, and a slot is one unit of a worker's `concurrency`. Workers
 * learn of new jobs through a watch.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { soak } from '../../support/soak.ts';
import { endOf, hourMs, peakOf, settle, staged } from './cases.ts';
import { gate, none, otherKeysOf, untilAbort } from './helpers.ts';

const group = 'g';
const wide = { concurrency: 4 };
const replacing = { id: 'page', replace: true };

for (const [where, first] of Object.entries({ 'the same': group, another: 'h' })) {
  soak(
    `a job that replaces a running job of ${where} group runs before jobs added to its group later`,
    staged(async (t, { queue, work, ran, drained }) => {
      const held = gate();
      await queue.add('old', { ...replacing, group: first });
      await work('a', (job) => held.then(() => job.finish(() => {})).then(() => sleep(300)), wide);
      await sleep(200);
      await queue.add('new', { ...replacing, group });
      await queue.add('later', { group });
      await sleep(200);

      held.open();
      await drained();

      t.deepEqual(ran(), ['old', 'new', 'later']);
    }),
  );
}

soak(
  'a group continues when the replacement job at its head is itself replaced by a delayed job',
  staged(async (t, { queue, work, ran }) => {
    await queue.add('old', replacing);
    await work('a', untilAbort, wide);
    await settle();
    await queue.add('new', { ...replacing, group });
    await queue.add('later', { group });
    await settle();
    t.deepEqual(ran(), ['old']);

    await queue.add('newer', { ...replacing, group, delayMs: hourMs });
    await settle();

    t.deepEqual(ran(), ['old', 'later']);
  }),
);

for (const isSlow of [false, true]) {
  soak(
    `a retried job runs before the next job of its group${isSlow ? ', even if the worker reads slowly' : ''}`,
    staged(async (t, { queue, store, drained }) => {
      const [id] = await queue.addMany([1, 2, 3], { group, attemptsMax: 1 });
      const ran = [];
      queue.work(({ data }) => ran.push(data) === 1 && queue.pause().then(() => Promise.reject(1)));
      await settle();
      const entries = store.entries.bind(store);
      store.entries = async function* (range, ...rest) {
        if (isSlow && range.prefix.endsWith('/notice/')) await sleep(300);
        yield* entries(range, ...rest);
      };

      await store.transaction((tx) => queue.retry(id, { tx }));
      await queue.resume();
      await drained();

      t.deepEqual(ran, [1, 1, 2, 3]);
    }),
  );
}

const aborts = {
  cancelled: (queue) => queue.cancel('first'),
  'timed out': () => sleep(1_100),
  'timed out and then cancelled': (queue) => sleep(1_100).then(() => queue.cancel('first')),
};

for (const [how, abort] of Object.entries(aborts)) {
  for (const cleanupMs of [1_000, hourMs]) {
    soak(
      `a group waits up to 5 s for the handler of a job that is ${how} (cleanup takes ${cleanupMs} ms)`,
      staged(async (t, { queue, store, work, runs, drained }) => {
        await queue.add(1, { id: 'first', group, timeoutMs: 3_000, attemptsMax: 1 });
        await queue.add(2, { group });
        let abortedAt: number;
        const handler = async (job) => {
          if (job.data === 2) return;
          await endOf(untilAbort(job));
          abortedAt = Date.now();
          await sleep(cleanupMs);
        };
        for (const name of ['a', 'b']) await work(name, handler, wide);
        await settle();

        await abort(queue);
        await drained();

        const lateMs = runs[1].at - abortedAt - Math.min(cleanupMs, 5_000);
        t.true(lateMs > -50 && lateMs < 300, `${lateMs}`);
        t.is(await queue.remove('first'), how === 'timed out');
        await settle();
        t.deepEqual([await queue.counts(), await otherKeysOf(store)], [none, []]);
        t.is(await store.count({ prefix: 'balsa-queue/v1/q/meta/stopping/' }), 0);
      }),
    );
  }
}

for (const fault of ['crash', 'pause']) {
  soak(
    `a group that is waiting for a canceled job's handler continues after a ${fault} of that worker`,
    staged(async (t, { sim, queue, work, ran }) => {
      const [id] = await queue.addMany([1, 2], { group });
      await work('a', () => sleep(hourMs));
      await settle();
      await queue.cancel(id);
      sim[fault]('a');

      await work('b');
      await sleep(6_000);

      t.deepEqual(ran(), [1, 2]);
    }),
  );
}

const crews = { 'one slot': [{}, ['a']], activeMax: [{ activeMax: 1 }, ['a', 'b', 'c']] };
const handlers = { return: () => sleep(20), finish: (job) => job.finish(() => {}) };

for (const [crew, [limits, names]] of Object.entries(crews)) {
  for (const [way, handler] of Object.entries(handlers)) {
    soak(
      `a high-priority group runs all its jobs first when limited by ${crew}, with handlers that ${way}`,
      staged(async (t, { queue, work, ran, drained }) => {
        await queue.setLimits(limits);
        await queue.addMany([...'UUUUU'], { group, priority: 1 });
        await queue.addMany([...'...']);

        for (const name of names) await work(name, handler);
        await drained();

        t.is(ran().join(''), 'UUUUU...');
      }),
    );
  }
}

soak(
  'under a rate limit, long groups and a backlog of ungrouped jobs do not starve each other',
  staged(async (t, { queue, work, ran, drained }) => {
    await queue.setLimits({ startsMax: 1, windowMs: 500 });
    const ids = await queue.addMany([...'AAAA'], { group: 'A' });
    await queue.addMany([...'BBBB'], { group: 'B' });
    await sleep(10_000);
    await queue.addMany([...'........']);

    await work('a', undefined, wide);
    await sleep(300);
    t.like(await queue.job(ids[1]), { id: ids[1], state: 'waiting' });
    await drained();

    t.is(ran().join(''), 'ABA.B.A.B.A.B...');
  }),
);

soak(
  'a worker that is not yet aware of a new worker starts no job beyond activeMax',
  staged(async (t, { queue, work, runs, drained }) => {
    await queue.setLimits({ activeMax: 4 });
    await work('a', () => sleep(1_000), wide);
    await settle();
    await work('b', () => sleep(1_000), wide);
    await settle();

    await queue.addMany(Array(20).fill(0));
    await drained();

    t.deepEqual([peakOf(runs), runs.length], [4, 20]);
  }),
);

for (const [plain, priority] of [
  [0, 1],
  [-1, 0],
]) {
  for (const how of ['alone', 'in a transaction', 'as a replacement']) {
    soak(
      `a job of priority ${priority} that is added to an idle group ${how} runs before lower-priority jobs`,
      staged(async (t, { queue, store, work, ran, drained }) => {
        const options = { group, priority, ...(how === 'as a replacement' && replacing) };
        const add = (tx?) => queue.add('U', { ...options, ...(tx && { tx }) });
        await queue.addMany([...'+..+..'], { priority: plain });

        await work(
          'a',
          ({ data }) =>
            data === '+' && (how === 'in a transaction' ? store.transaction(add) : add()),
        );
        await drained();

        t.is(ran().join(''), '+U..+U..');
      }),
    );
  }
}

for (const [priority, grouped, when = ''] of [
  [-1, 0],
  [-2, -1],
  [-1, 0, ', even if a read fails'],
]) {
  soak(
    `a job of priority ${priority} waits for a higher-priority group that the worker's watch has not yet reported${when}`,
    staged(async (t, { queue, store, drained }) => {
      const [held, ran] = [gate(), []];
      const watch = store.watch.bind(store);
      store.watch = async function* (...args) {
        for await (const commit of watch(...args)) {
          if (commit.changes.some(({ key }) => key.includes('/notice/'))) await sleep(300);
          yield commit;
        }
      };
      await queue.add('first');
      await queue.add('low', { priority });
      const worker = queue.work(({ data, attempt }) => ran.push(`${data} ${attempt}`) && held);
      await settle();

      await queue.add('grouped', { group, priority: grouped });
      if (when) {
        const entries = store.entries.bind(store);
        worker.on('error', () => {});
        store.entries = (range, ...rest) => {
          if (!range.prefix?.includes('/notice/')) return entries(range, ...rest);
          store.entries = entries;
          throw new Error('injected');
        };
      }
      held.open();
      await drained();

      t.deepEqual(ran, ['first 1', 'grouped 1', 'low 1']);
    }),
  );
}

soak(
  "after a group's running job is canceled, one ungrouped job runs before the group's next job",
  staged(async (t, { queue, work, ran, drained }) => {
    const [id] = await queue.addMany([...'AB'], { group });
    await queue.addMany([...'...']);
    await work('a', (job) => job.id === id && untilAbort(job));
    await settle();
    await queue.pause();

    await queue.cancel(id);
    await settle();
    await queue.resume();
    await drained();

    t.is(ran().join(''), 'A.B..');
  }),
);
