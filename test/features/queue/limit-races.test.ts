/**
 * Tests workers whose view of the queue's limits has just become outdated. The tests run in virtual
 * time. `activeMax` limits how many jobs run at a time across all workers. A claim is the commit
 * with which a worker takes jobs.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { openQueue } from '../../../src/features/queue/index.ts';
import { simulateEach } from '../../lab/test/many-seeds.ts';
import { settle, upTo } from './cases.ts';
import { gate, virtually } from './helpers.ts';

test('every worker starts a job when a rate limit is removed just after a job is added @slow', async (t) => {
  await simulateEach({ seeds: [1], faults: 'none', shrink: false }, async ({ cluster }) => {
    for (const afterMs of upTo(8)) {
      const queue = openQueue(cluster, `after ${afterMs}`);
      await queue.setLimits({ startsMax: 1, windowMs: 3_600_000 });
      await queue.addMany(upTo(4));
      const workers = upTo(4).map(() => queue.work(() => sleep(1_500)));
      await sleep(500);

      await Promise.all([queue.add(4), sleep(afterMs).then(() => queue.setLimits({}))]);
      await sleep(500);

      t.is((await queue.counts()).active, 4, `after ${afterMs} ms`);
      await Promise.all(workers.map((worker) => worker.close()));
    }
  });
});

for (const [activeMax, afterMs] of [
  [1, 300],
  [3, 10],
]) {
  test(`with activeMax: ${activeMax}, jobs start in order after an additional worker has joined @slow`, async (t) => {
    await simulateEach({ seeds: [1, 2, 3], faults: 'none', shrink: false }, async ({ cluster }) => {
      const queue = openQueue(cluster, 'q');
      const started = [];
      const handler = ({ data }) => started.push(data) && sleep(100);
      await queue.setLimits({ activeMax });
      await queue.add('before');
      const workers = upTo(activeMax).map(() => queue.work(handler));
      await sleep(300);
      workers.push(queue.work(handler));
      await sleep(afterMs);

      await queue.addMany(upTo(3));
      await sleep(800);

      t.deepEqual(started, ['before', ...upTo(3)]);
      await Promise.all(workers.map((worker) => worker.close()));
    });
  });
}

test("jobs start in order if a second worker joins while the first one's claim is in flight under activeMax: 1", (t) =>
  virtually(async ({ store, queue }) => {
    const started = [];
    const handler = ({ data }) => started.push(data) && sleep(100);
    await queue.setLimits({ activeMax: 1 });
    await using _first = queue.work(handler);
    await settle();
    const claims = holdClaims(store);
    await queue.addMany(upTo(3));
    await sleep(200);
    await using _second = queue.work(handler);
    await sleep(200);
    t.is(claims.count, 2);

    claims.open();
    await settle();

    t.deepEqual(started, upTo(3));
  }));

/** Holds back each commit that claims jobs until the returned gate is opened. */
function holdClaims(store) {
  const claims = Object.assign(gate(), { count: 0 });
  const atomic = store.atomic.bind(store);
  store.atomic = () => {
    const write = atomic();
    const { move, commit } = write;
    write.move = (...args) => {
      claims.count += 1;
      write.commit = (options) => claims.then(() => commit.call(write, options));
      return move.apply(write, args);
    };
    return write;
  };
  return claims;
}
