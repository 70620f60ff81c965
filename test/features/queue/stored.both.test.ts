/**
 * Tests that a queue's stored keys keep their meaning across releases, backups and migrations. A
 * layout version is a format of those keys, and `fixtures/stored/` has a sample of each.
 */
import { join } from 'node:path';
import { inspect } from 'node:util';
import { listQueues, openQueue } from '../../../src/features/queue/index.ts';
import { openStore } from '../../../src/index.ts';
import { balsaHere } from '../../cli/in-process.ts';
import { soakWithEtcd, urlOf } from '../../etcd/members.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { etcdOf } from './fixtures/etcd.ts';
import * as stored from './fixtures/stored.ts';
import { drained, none } from './helpers.ts';

const { name, startMs, dayMs } = stored;
const patient = { requestTimeoutMs: 60_000 };
const small = { size: 1, threads: 0, ...patient };
const workerPrefix = 'balsa-queue/v1/mails%2Feu/meta/worker/';
const hourMs = 3_600_000;

/** Checks the jobs from `writeJobs`, without a worker. `added` holds the data of later jobs. */
async function checkJobs(t, store, added: string[]): Promise<void> {
  const queue = openQueue(store, name);
  const jobsOf = async (state) => (await queue.jobs(state)).jobs;
  const error = { name: 'TypeError', message: 'no mail server', code: 'EDOWN' };
  const counts = { waiting: 6 + added.length, delayed: 2, active: 1, failed: 1 };
  t.deepEqual([await listQueues(store), await queue.counts()], [[name], counts]);
  t.like(await jobsOf('failed'), [
    { data: 'failed', attempts: 1, failedAt: startMs, error: { ...error, stack: 'a stack' } },
  ]);
  t.like(await jobsOf('delayed'), [
    { data: 'delayed', attempts: 0, dueAt: startMs + 6 * dayMs },
    { data: 'threw', attempts: 1, dueAt: startMs + 10 * dayMs, error },
  ]);
  t.like(await jobsOf('active'), [{ data: 'active', error: { code: 'RAFT_LEASE_ENDED' } }]);
  t.like(await jobsOf('waiting'), [
    { data: 'high', priority: 7, addedAt: startMs + dayMs },
    { data: 'scheduled', schedule: 'digest', addedAt: startMs + 2 * hourMs },
  ]);
  t.like(await queue.job('order/7'), { data: 'named', state: 'waiting', attemptsMax: 5 });
  t.false((await queue.add('again', { id: 'order/7' })).added);
  const nextAt = startMs + dayMs + 2 * hourMs;
  t.deepEqual(await queue.schedules(), [
    { name: 'digest', cron: '0 3 * * *', timeZone: 'Europe/Berlin', nextAt },
  ]);
}

/** Checks the jobs, adds one, and runs them all on a later day. */
async function checkQueue(t, store, setWallClock, added: string[] = []): Promise<void> {
  const queue = openQueue(store, name);
  await checkJobs(t, store, added);
  await until(async () => (await store.count({ prefix: workerPrefix })) === 0);
  setWallClock(startMs + 30 * dayMs);
  await queue.add('new');
  t.true(await queue.retry((await queue.jobs('failed')).jobs[0].id));

  const [started, ticks] = [[], []];
  const worker = queue.work(({ data, attempt, addedAt, schedule }) => {
    // The worker may add this job before or after it starts the last of the others.
    if (schedule && addedAt > startMs + dayMs) ticks.push([data, addedAt]);
    else started.push(attempt === 1 ? data : `${data}, attempt ${attempt}`);
  });
  await until(() => started.includes('low') && ticks.length > 0);
  await worker.close();

  t.deepEqual(started, [
    ...['high', 'failed', 'threw, attempt 2', 'active, attempt 3', 'scheduled'],
    ...[{ to: ['ann', 'bob'] }, undefined, 'named', 'delayed', ...added, 'new', 'low'],
  ]);
  t.deepEqual(ticks, [['scheduled', startMs + dayMs + 2 * hourMs]]);
  t.deepEqual(await queue.counts(), none);
  t.is(await store.count({ prefix: 'balsa-queue/v1/mails%2Feu/id/' }), 0);
}

/** A store with the jobs of `writeJobs`, whose worker lives until the end of the test. */
async function withJobs(t, options) {
  const setWallClock = stored.wallClockOf(t);
  const store = await openStore({ ...small, ...options });
  t.teardown(() => store.close());
  const worker = await stored.writeJobs(store, setWallClock);
  t.teardown(() => worker.close({ signal: AbortSignal.abort() }));
  return { store, setCalendar: setWallClock };
}

for (const codec of stored.codecs) {
  const register = codec === 'balsa' ? test.serial : soak;

  /**
   * Opens a store with the keys of a fixture, except those that would have expired with a lease.
   */
  async function opened(t, version: number, prefix: RegExp) {
    const store = await openStore({ ...small, codec });
    t.teardown(() => store.close());
    for (const [key, value] of Object.entries(stored.readFixture(codec, version))) {
      if (!prefix.test(key) || /meta\/worker|progress/.test(key)) continue;
      await store.set(key, stored.decoded(store, codec, value));
    }
    return store;
  }

  for (const version of [1, 2, 3]) {
    soak(`jobs stored in layout version ${version} can be read and run (${codec})`, async (t) => {
      await checkQueue(t, await opened(t, version, /mails/), stored.wallClockOf(t));
    });
  }

  for (const version of [2, 3]) {
    soak(
      `results, groups, limits and pauses stored in layout version ${version} still work (${codec})`,
      async (t) => {
        const queue = openQueue(await opened(t, version, /exports/), 'exports');
        stored.wallClockOf(t)(startMs + 3 * dayMs);
        t.deepEqual(
          await Promise.all([
            queue.result('done'),
            queue.isPaused(),
            queue.limits(),
            queue.counts(),
          ]),
          ['a url', true, { activeMax: 2 }, { waiting: 2, delayed: 1, active: 1, failed: 0 }],
        );
        t.like(await queue.schedules(), [{ name: 'nightly', overlap: 'skip' }]);
        await queue.unschedule('nightly');

        const started = [];
        const worker = queue.work(({ data }) => void started.push(data));
        await until(async () => (await queue.job('page'))?.data === 'successor');
        await queue.resume();
        await drained(queue);
        await worker.close();

        t.deepEqual(started.toSorted(), ['behind', 'snoozed', 'successor']);
        t.true(started.indexOf('snoozed') < started.indexOf('behind'));
      },
    );
  }

  // If this fails after a release, keep the fixture, and follow docs/internals/formats.md.
  register(
    `the queue writes exactly the keys and records of layout version 3 (${codec})`,
    async (t) => {
      const { store } = await withJobs(t, { codec });
      const worker = await stored.writeExports(store);
      t.teardown(() => worker.close({ signal: AbortSignal.abort() }));
      const linesOf = (keys: stored.Keys): string[] =>
        Object.entries(keys).map(([key, value]) => {
          const record = codec === 'balsa' ? stored.decoded(store, codec, value) : value;
          return `${key} ${inspect(record, { sorted: true, depth: 9, breakLength: Infinity })}`
            .replaceAll(/\b[\da-f]{12}(?![\da-z])/g, 'TOKEN')
            .replace(/pid: \d+/, 'pid');
        });

      t.deepEqual(linesOf(await stored.keysOf(store, codec)), linesOf(stored.readFixture(codec)));
    },
  );
}

soak('a backup keeps the jobs, their order and the schedules', async (t) => {
  const { store, setCalendar: setWallClock } = await withJobs(t, {});
  const restoreFrom = join(directoryOf(t), 'backup');

  await store.exportSnapshot(restoreFrom);

  await using restored = await openStore({ ...small, restoreFrom });
  await checkQueue(t, restored, setWallClock);
});

soakWithEtcd(
  'balsa migrate keeps the jobs, their order and the schedules, to etcd and back',
  async (t) => {
    const url = urlOf(await etcdOf(t));
    const [dataDir, back] = [directoryOf(t), join(directoryOf(t), 'back')];
    const { setCalendar: setWallClock } = await withJobs(t, { dataDir, threads: 1 });
    const migrate = async (from: string, to: string): Promise<void> => {
      const { exitCode, stderr } = await balsaHere(['migrate', '--from', from, '--to', to]);
      t.is(exitCode, 0, stderr);
    };

    await migrate(dataDir, url);
    await using onEtcd = await openStore(url, patient);
    // On etcd, this chooses other counters than those that came with the jobs.
    await stored.withRandom(0.5, () => openQueue(onEtcd, name).add('on etcd'));
    await migrate(url, back);

    await using returned = await openStore({ dataDir: back, ...patient });
    await checkQueue(t, returned, setWallClock, ['on etcd']);
    await checkQueue(t, onEtcd, setWallClock, ['on etcd']);
  },
);
