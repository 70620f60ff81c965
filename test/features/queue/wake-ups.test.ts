/**
 * Tests that no job is left waiting while a worker is free to run it. The tests run in virtual
 * time. Idle workers take turns to start new jobs, so that they don't all compete for each one.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { openQueue } from '../../../src/features/queue/index.ts';
import { gate, none, untilAbort, virtually } from './helpers.ts';

const ignore = () => {};

const failures = {
  throws: () => Promise.reject(new Error('bad')),
  'times out': untilAbort,
};
for (const [how, fail] of Object.entries(failures)) {
  test(`after a last attempt that ${how}, a worker starts the next job even if it is another worker's turn`, (t) =>
    virtually(async ({ queue }) => {
      let fails: ReturnType<typeof gate>;
      queue.work(untilAbort);
      await queue.add('long');
      await sleep(200);
      queue.work((job) => job.data === 'fails' && fails.then(() => fail(job)));
      // The number of jobs so far decides whose turn it is: first it is odd, and then even.
      for (const count of [1, 2]) {
        fails = gate();
        await queue.add('fails', { attemptsMax: 1, timeoutMs: 1_000 });
        await sleep(200);
        await queue.addMany(Array(count).fill('short'));
        await sleep(200);

        fails.open();
        await sleep(1_000);

        t.deepEqual(await queue.counts(), { ...none, active: 1, failed: count });
      }
    }));
}

test('if restoring a backup makes a completed job active again, its worker runs it again', (t) =>
  virtually(async ({ store }) => {
    const restored = new AbortController();
    const { watch } = store;
    store.watch = (range, { since, signal }) => {
      store.watch = watch;
      return store.watch(range, { since, signal: AbortSignal.any([signal, restored.signal]) });
    };
    const queue = openQueue(store, 'q');
    const backup = store.atomic();
    let runs = 0;
    await queue.add('job');
    await using worker = queue.work(async () => {
      if (++runs > 1) return;
      for await (const { key, value } of store.entries({ prefix: 'balsa-queue/v1/q/active/' }))
        backup.set(key, value);
    });
    worker.on('error', ignore);
    await sleep(200);

    await backup.increment('balsa-queue/v1/q/meta/departed/waiting-0', -1).commit();
    restored.abort(new Error('the store has gone back'));
    await sleep(1_000);

    t.deepEqual([runs, await queue.counts()], [2, none]);
  }));
