/**
 * Tests how workers share work, the `oldestDueMs` metric, how much workers read, and which failed
 * jobs they keep. The tests run in virtual time. `oldestDueMs` is how long the oldest due job has
 * been waiting. The jobs of a group run one at a time, in order.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { listQueues, openQueue, queuePrometheus } from '../../../src/features/queue/index.ts';
import { soak, test } from '../../support/soak.ts';
import { drainedSoon, gate, untilAbort, virtually } from './helpers.ts';

const fail = () => sleep(5).then(() => Promise.reject(new Error('no')));
const failedIn = async (queue) => (await queue.jobs('failed')).jobs.map(({ data }) => data[0]);

test('idle workers share each batch of new jobs evenly', (t) =>
  virtually(async ({ queue }) => {
    const ran = [0, 0, 0];
    for (const at of ran.keys()) queue.work(() => sleep(50, ran[at]++), { concurrency: 10 });
    for (const size of [3, 6, 1, 9, 2]) {
      await sleep(200);
      await queue.addMany(Array(size).fill(0));
    }
    await drainedSoon(queue);

    t.deepEqual(ran, [7, 7, 7]);
  }));

soak('oldestDueMs finds the oldest job behind newer ones, in any priority or group', (t) =>
  virtually(async ({ store }) => {
    const ways = {
      'behind delayed jobs': (queue) => queue.add('old'),
      'in the last of many priorities': (queue) => queue.add('old', { priority: -1 }),
      'in a group': (queue) => queue.addMany(['old', 'old'], { group: 'busy' }),
    };
    for (const [way, addOld] of Object.entries(ways)) {
      const queue = openQueue(store, way);
      await queue.add('hangs', { group: 'busy' });
      queue.work(untilAbort);
      await sleep(100);
      await queue.addMany(Array(600).fill('due later'), { delayMs: 3_000 });
      const addedAt = Date.now();
      await addOld(queue);
      await sleep(4_000);
      await Promise.all(Array.from({ length: 300 }, (_, at) => queue.add('new', { priority: at })));

      const { oldestDueMs, delayed } = await queue.metrics();
      t.true(delayed === 0 && Math.abs(Date.now() - addedAt - oldestDueMs) < 50, way);
    }
  }),
);

for (const how of ['delayed jobs have become due', 'other groups have been emptied']) {
  soak(`oldestDueMs finds a group's job that is queued behind newer jobs, after ${how}`, (t) =>
    virtually(async ({ queue }) => {
      const hasDelays = how.startsWith('delayed');
      const groups = hasDelays ? ['g'] : [...'abcdefg'];
      const addedAt = Date.now();
      const firstIds = [];
      for (const group of groups) firstIds.push((await queue.addMany([1, 2], { group }))[0]);
      queue.work(untilAbort, { concurrency: groups.length + 1 });
      await sleep(1_000);
      await queue.pause();
      if (hasDelays) await queue.addMany(Array(2).fill('due later'), { delayMs: 10_000 });
      await queue.addMany(Array(8).fill('new'));
      for (const id of firstIds) await queue.cancel(id).then(() => sleep(1_000));
      await sleep(10_000);
      const grouped = (await queue.jobs('waiting')).jobs.filter(({ group }) => group);
      for (const { id, group } of grouped) if (group !== 'g') await queue.cancel(id);

      const { oldestDueMs, delayed } = await queue.metrics();

      t.is(delayed, 0);
      t.true(oldestDueMs > Date.now() - addedAt - 500, `${oldestDueMs}`);
    }),
  );
}

soak("oldestDueMs does not read the backlog that is ahead of a group's job", (t) =>
  virtually(async ({ store, queue }) => {
    const firstId = (await queue.add('first', { group: 'g' })).id;
    queue.work(untilAbort);
    await sleep(1_000);
    await queue.pause();
    await queue.addMany(Array(200).fill('backlog'));
    await queue.add('second', { group: 'g' });
    await queue.cancel(firstId);
    await sleep(2_000);
    let readCount = 0;
    const entries = store.entries.bind(store);
    store.entries = async function* (...args) {
      for await (const entry of entries(...args)) {
        readCount += 1;
        yield entry;
      }
    };

    const { oldestDueMs } = await queue.metrics();

    t.true(oldestDueMs >= 2_000);
    t.true(readCount > 0 && readCount < 20, `${readCount}`);
  }),
);

soak('a due schedule is processed without reading the other schedules', (t) =>
  virtually(async ({ store, queue }) => {
    await Promise.all([1, 2, 3].map((name) => queue.schedule(`${name}`, '@yearly')));
    await queue.schedule('tick', '* * * * * *');
    let ticks = 0;
    queue.work(() => void ticks++);
    await sleep(500);
    const read = new Set();
    for (const name of ['entry', 'entries']) {
      const method = store[name].bind(store);
      store[name] = (what, ...rest) => read.add(what.prefix ?? what) && method(what, ...rest);
    }
    await sleep(3_000);

    const schedules = [...read].filter((key) => key.includes('schedule'));
    t.deepEqual([ticks >= 3, schedules], [true, ['balsa-queue/v1/q/meta/schedule/tick']]);
  }),
);

soak('failed jobs stay within failedBytesMax, including those from before the limit was set', (t) =>
  virtually(async ({ store, queue }) => {
    const add = (numbers) =>
      queue.addMany(
        numbers.map((one) => [one, 'x'.repeat(10_000)]),
        { attemptsMax: 1 },
      );
    const unbounded = queue.work(fail);
    await add([1, 2, 3, 4, 5]);
    await drainedSoon(queue);
    await unbounded.close();
    t.deepEqual(await failedIn(queue), [1, 2, 3, 4, 5]);

    openQueue(store, 'q', { failedBytesMax: 40_000 }).work(fail);
    await sleep(1_000);
    t.deepEqual(await failedIn(queue), [3, 4, 5]);
    await add([6, 7]);
    await sleep(1_000);
    t.deepEqual(await failedIn(queue), [5, 6, 7]);
  }),
);

soak('a failed job is removed after failedKeepMs, even if no other job fails', (t) =>
  virtually(async ({ store, queue }) => {
    openQueue(store, 'q', { failedKeepMs: 5_000 }).work(fail);
    const seen = [];
    for (const data of [[1], [2], undefined, undefined]) {
      if (data) await queue.add(data, { attemptsMax: 1 });
      await sleep(2_200);
      seen.push(await failedIn(queue));
    }

    t.deepEqual(seen, [[1], [1, 2], [2], []]);
  }),
);

soak(
  'when a process starts 100 workers, only 32 initialize at a time, and one that is still waiting can be closed',
  (t) =>
    virtually(async ({ store }) => {
      const names = Array.from({ length: 100 }, (_, at) => `tenant ${at}`).sort();
      await Promise.all(names.map((name) => openQueue(store, name).addMany([1, 2, 3])));
      const lease = store.lease.bind(store);
      const open = gate();
      let leases = 0;
      store.lease = (options) => open.then(() => lease(options), leases++);
      const workers = names.map((name) => openQueue(store, name).work(() => {}));
      await workers[99].close();
      await sleep(100);
      t.is(leases, 32);

      open.open();
      await sleep(3_000);
      const done = (await queuePrometheus(store)).match(/completed_total.* 3$/gm);
      t.deepEqual([done.length, await listQueues(store)], [99, names]);
    }),
);
