/**
 * Tests how many store calls it takes to add, claim and complete jobs, in virtual time. Idle
 * workers take turns to claim new jobs, so that they don't all compete for each one. To claim a job
 * is to take ownership of it, and to poll is to read the waiting jobs. A worker runs up to
 * `concurrency` jobs, one in each slot.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { noting, virtually } from './helpers.ts';

const prefix = 'balsa-queue/v1/q/';

/** Starts an idle worker whose turn comes after those of nine other workers that do nothing. */
async function lastInTurn(store) {
  const others = Array.from({ length: 9 }, (_, at) => `${prefix}meta/worker/~other-${at}`);
  await store.setMany(others.map((key) => [key, { pid: 1, startedAt: 0 }]));
  const spy = noting(store);
  spy.queue.work(({ data }) => spy.calls.push(`run ${data}`));
  await sleep(1_000);
  spy.calls = [];
  return spy;
}

test('a job takes one read and two commits from add() to the start of its handler', (t) =>
  virtually(async ({ store }) => {
    const spy = noting(store);
    spy.queue.work(() => spy.calls.push('run'));
    await sleep(1_000);
    spy.calls = [];

    await spy.queue.add('job');
    await sleep(1_000);

    t.deepEqual(spy.calls, ['entries', 'atomic', 'atomic', 'run', 'atomic']);
  }));

test('keepMs and a generous activeMax add no reads or commits', (t) =>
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

test('a busy worker uses one commit for all of its slots, and no reads', (t) =>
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
    // Each job is removed before the poll that it triggered. The second is added during the first
    // poll.
    spy.beforeKeys = async () => {
      await queue.remove(id);
      if (spy.calls.length > 1) return;
      ({ id } = await queue.add('second'));
      await sleep(100);
    };

    await sleep(1_000);

    t.deepEqual(spy.calls, ['keys', 'keys']);
  }));

test('a worker leaves a job to the other workers only once, and then claims it, even if urgent jobs arrive during each poll', (t) =>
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

test('a worker that finds several waiting jobs claims one immediately, instead of waiting for its turn', (t) =>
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

test('after a high-priority job in a group, claiming ungrouped jobs takes one read and one commit @slow', (t) =>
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
