/**
 * Tests for regressions of queue bugs that the randomized tests in test/generated/ have found. The
 * tests run in virtual time. A job is replaced when another one is added with the same id and
 * `replace: true`. The metric `oldestDueMs` is how long the oldest due job has been waiting.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { openQueue } from '../../../src/features/queue/index.ts';
import { gate, none, untilAbort, virtually } from './helpers.ts';

const ignore = () => {};

/** Wraps a store so that `commit` intercepts each atomic write, and receives its keys. */
function withCommits(store, commit: (keys: string[], real: () => Promise<object>) => unknown) {
  const atomic = () => {
    const write = store.atomic();
    const [keys, set, real] = [[], write.set.bind(write), write.commit.bind(write)];
    write.set = (key, ...rest) => keys.push(key) && set(key, ...rest);
    write.commit = (options) => commit(keys, () => real(options));
    return write;
  };
  return new Proxy(store, {
    get: (_, name) => (name === 'atomic' ? atomic : store[name]?.bind?.(store)),
  });
}

const ends = {
  throws: () => Promise.reject(new Error('bad')),
  snoozes: (job) => job.snooze(0),
};
for (const [how, end] of Object.entries(ends)) {
  test(`a replaced job that ${how} does not run again, even if the worker is idle`, (t) =>
    virtually(async ({ queue }) => {
      const [started, replaced] = [[], gate()];
      await queue.add('old', { id: 'x', backoffMs: 0 });
      queue.work((job) => started.push(job.data) === 1 && replaced.then(() => end(job)));
      await sleep(200);
      await queue.add('new', { id: 'x', replace: true });

      replaced.open();
      await sleep(500);

      t.deepEqual(started, ['old', 'new']);
      t.deepEqual(await queue.counts(), none);
    }));
}

test('a replaced job does not run again after its worker crashes', (t) =>
  virtually(async ({ sim, on, queue }) => {
    const started = [];
    await queue.add('old', { id: 'x' });
    await on('a', (own) => void own.work(untilAbort));
    await sleep(200);
    await queue.add('new', { id: 'x', replace: true });

    sim.crash('a');
    await sleep(2_000);
    queue.work(({ data }) => void started.push(data));
    await sleep(500);

    t.deepEqual(started, ['new']);
  }));

test('a job keeps its progress if its result cannot be stored', (t) =>
  virtually(async ({ queue }) => {
    const { id } = await queue.add('job', { keepMs: 60_000 });

    queue.work((job) => job.progress(100).then(() => ignore)).on('error', ignore);
    await queue.result(id).catch(ignore);

    t.like(await queue.job(id), { progress: 100, error: { code: 'RAFT_VALUE_NOT_CLONEABLE' } });
  }));

test('a progress update whose write failed is retried without another progress() call', (t) =>
  virtually(async ({ store }) => {
    let failures = 1;
    const fails = (keys) => keys.some((key) => key.includes('/progress/')) && failures-- > 0;
    const commit = (keys, real) => (fails(keys) ? Promise.reject(new Error('cut off')) : real());
    const queue = openQueue(withCommits(store, commit), 'q');
    const { id } = await queue.add('job');

    queue.work((job) => job.progress(50).then(() => untilAbort(job))).on('error', ignore);
    await sleep(2_000);

    t.like(await queue.job(id), { state: 'active', progress: 50 });
    t.is(failures, -1);
  }));

test('oldestDueMs includes a replacement that is waiting for a running job, whatever its priority', (t) =>
  virtually(async ({ queue }) => {
    await Promise.all(['low', 'high'].map((id) => queue.add('old', { id })));
    queue.work(untilAbort, { concurrency: 2 });
    await sleep(200);
    await queue.add('new', { id: 'low', replace: true });
    await sleep(1_000);
    await queue.add('new', { id: 'high', replace: true, priority: 1 });

    const { oldestDueMs } = await queue.metrics();

    t.true(oldestDueMs >= 1_000, `${oldestDueMs}`);
  }));
