/** Which calls of the store a job costs. Under virtual time. */
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { noting, virtually } from './helpers.js';

const prefix = 'balsa-queue/v1/q/';

/** An idle worker. The first nine jobs come in the turns of others, which do nothing. */
async function lastInTurn(store) {
  const others = Array.from({ length: 9 }, (_, at) => `${prefix}meta/worker/~other-${at}`);
  await store.setMany(others.map((key) => [key, { pid: 1, startedAt: 0 }]));
  const spy = noting(store);
  spy.queue.work(({ data }) => spy.calls.push(`run ${data}`));
  await sleep(1_000);
  spy.calls = [];
  return spy;
}

test('from add to the handler, a job takes one read and two commits', (t) =>
  virtually(async ({ store }) => {
    const spy = noting(store);
    spy.queue.work(() => spy.calls.push('run'));
    await sleep(1_000);
    spy.calls = [];

    await spy.queue.add('job');
    await sleep(1_000);

    t.deepEqual(spy.calls, ['entries', 'atomic', 'atomic', 'run', 'atomic']);
  }));

test('a job with keepMs takes no more reads or commits under an ample activeMax', (t) =>
  virtually(async ({ store, queue }) => {
    await queue.setLimits({ activeMax: 8 });
    const spy = noting(store);
    spy.queue.work(() => void spy.calls.push('run'));
    await sleep(1_000);
    spy.calls = [];

    await spy.queue.add('job', { keepMs: 60_000 });
    await sleep(1_000);

    t.deepEqual(spy.calls, ['entries', 'atomic', 'atomic', 'run', 'atomic']);
  }));

test('a busy worker makes one commit for all its slots, and reads nothing', (t) =>
  virtually(async ({ store, queue }) => {
    const spy = noting(store);
    spy.queue.work(() => {}, { concurrency: 16 });
    await sleep(1_000);
    spy.calls = [];

    await queue.addMany(Array(3 * 16).fill('job'));
    await sleep(1_000);

    t.deepEqual(spy.calls, Array(3 + 1).fill('atomic'));
  }));

test("a polling worker does not claim a newly added job when it is another worker's turn", (t) =>
  virtually(async ({ store, queue }) => {
    const spy = await lastInTurn(store);
    let { id } = await queue.add('first');
    // Each job is gone before the look that it has caused. The second comes during the first look.
    spy.beforeKeys = async () => {
      await queue.remove(id);
      if (spy.calls.length > 1) return;
      ({ id } = await queue.add('second'));
      await sleep(100);
    };

    await sleep(1_000);

    t.deepEqual(spy.calls, ['keys', 'keys']);
  }));

test('a job is left to other workers only once, even if urgent jobs arrive during each poll', (t) =>
  virtually(async ({ store, queue }) => {
    const spy = await lastInTurn(store);
    await queue.add('old');
    spy.beforeKeys = async () => {
      if (spy.calls.length > 4) return;
      await queue.remove((await queue.add('urgent', { priority: 1 })).id);
      await sleep(100);
    };

    await sleep(1_000);

    t.deepEqual(spy.calls, ['keys', 'keys', 'atomic', 'run old', 'atomic']);
  }));

test('a worker that finds more jobs than the newly added one claims a job immediately', (t) =>
  virtually(async ({ store, queue }) => {
    const spy = await lastInTurn(store);
    await queue.add('old');
    spy.beforeKeys = async () => {
      await queue.add('new');
      await sleep(100);
    };

    await sleep(1_000);

    t.deepEqual(spy.calls, ['keys', 'atomic', 'run old', 'atomic', 'run new', 'atomic']);
  }));

test('claiming jobs does not read the per-group queue of each of their groups @slow', (t) =>
  virtually(async ({ store, queue }) => {
    await Promise.all(Array.from({ length: 64 }, (_, at) => queue.add(at, { group: `${at}` })));
    const spy = noting(store);

    spy.queue.work(() => {}, { concurrency: 32 });
    await sleep(2_000);

    t.like(await queue.metrics(), { completedTotal: 64 });
    t.true(spy.calls.filter((name) => name === 'keys').length < 32);
  }));

test('after an urgent job of a group, a claim of plain jobs takes one read @slow', (t) =>
  virtually(async ({ store, queue }) => {
    await queue.add('urgent', { group: 'g', priority: 1 });
    await queue.addMany([1, 2, 3, 4, 5, 6]);
    const { queue: noted, calls } = noting(store);

    noted.work(({ data }) => calls.push(`run ${data}`));
    await sleep(2_000);

    t.deepEqual(calls.slice(calls.indexOf('run 5') + 1, calls.indexOf('run 6')), [
      'entries',
      'atomic',
    ]);
  }));
