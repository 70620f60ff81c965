/**
 * Provides scripted checks of job queue guarantees. They run without random faults, which would
 * either excuse a violation or rarely reach these cases.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { openQueue } from '../../src/features/queue/index.ts';
import { gate, untilAbort } from '../features/queue/helpers.ts';

const ignore = () => {};

/** The first claim through this store times out. It is committed when `arrives` resolves. */
function withLateClaim(store, arrives: Promise<void>) {
  let isFirst = true;
  const atomic = () => {
    const write = store.atomic();
    const [move, commit] = [write.move.bind(write), write.commit.bind(write)];
    write.move = (...args) => {
      if (isFirst) {
        write.commit = (options) => {
          void arrives.then(() => commit(options));
          return Promise.reject(new Error('timed out'));
        };
      }
      isFirst = false;
      return move(...args);
    };
    return write;
  };
  return new Proxy(store, {
    get: (_, name) => (name === 'atomic' ? atomic : store[name].bind(store)),
  });
}

export const cases = {
  'a claim that arrives after its timeout takes no job': async ({ cluster }) => {
    const arrives = gate();
    const queue = openQueue(withLateClaim(cluster, arrives), 'q');
    await queue.addMany([1, 2]);
    const started = [];
    const worker = queue.work(({ data }) => {
      started.push(data);
      arrives.open();
      return sleep(100);
    });
    worker.on('error', ignore);
    await sleep(1_000);
    await worker.close();
    assert.deepEqual(started, [1, 2]);
  },

  'finish commits nothing once the job is gone': async ({ cluster }) => {
    const queue = openQueue(cluster, 'q');
    const finished = gate();
    await queue.add(1);
    const worker = queue.work(async (job) => {
      await cluster.delete({ prefix: 'balsa-queue/v1/q/active/' });
      await job.finish((tx) => tx.set('paid', true)).finally(finished.open);
    });
    worker.on('error', ignore);
    await finished;
    await worker.close();
    assert.equal(await cluster.has('paid'), false);
  },

  'a living worker keeps its job': async ({ cluster }) => {
    const queue = openQueue(cluster, 'q');
    await queue.add(1);
    const attempts = [];
    const work = () => queue.work(({ attempt }) => sleep(1_000, attempts.push(attempt)));
    const workers = [work(), await sleep(200).then(work)];
    await sleep(500);
    await Promise.all(workers.map((worker) => worker.close()));
    assert.deepEqual(attempts, [1]);
  },

  'a worker whose job fails starts one that came in the turn of another': async ({ cluster }) => {
    for (const name of ['frozen-1', 'frozen-2']) {
      await cluster.set(`balsa-queue/v1/q/meta/worker/~${name}`, { pid: 1, startedAt: 0 });
    }
    const queue = openQueue(cluster, 'q');
    await queue.add('fails', { attemptsMax: 1 });
    const started = [];
    const worker = queue.work(async ({ data }) => {
      started.push(data);
      if (data !== 'fails') return;
      await queue.add('next');
      await sleep(200);
      throw new Error('bad');
    });
    await sleep(1_000);
    await worker.close();
    assert.deepEqual(started, ['fails', 'next']);
  },

  'under activeMax, a free worker takes the room that a busy one has made': async ({ cluster }) => {
    const queue = openQueue(cluster, 'q');
    await queue.setLimits({ activeMax: 1 });
    await queue.addMany([1, 2]);
    const started = [];
    const busy = queue.work(async (job) => {
      await sleep(1_000);
      await job.finish(() => {});
      await sleep(2_000);
    });
    await sleep(500);
    const free = queue.work(({ data }) => started.push(data));
    await sleep(1_000);
    assert.deepEqual(started, [2]);
    await Promise.all([busy.close(), free.close()]);
  },

  'no due time is skipped after downtime, or if an answer is lost': async (sim) => {
    const queue = openQueue(sim.cluster, 'q');
    await queue.schedule('tick', '* * * * * *');
    const [{ nextAt }] = await queue.schedules();
    await sleep(nextAt + 200 - Date.now());
    await queue.schedule('tick', '* * * * * *');
    const dueTimes = [];
    await sim.run('a', async (store) => {
      const worker = openQueue(store, 'q').work(({ addedAt }) => dueTimes.push(addedAt - nextAt));
      worker.on('error', ignore);
      await sleep(400);
      sim.loseReply('a');
      // The call whose response is lost does not return until it times out.
      while (!dueTimes.some((ms) => ms >= 2_000)) await sleep(500);
      await worker.close();
    });
    assert.deepEqual(dueTimes.slice(0, 3), [0, 1_000, 2_000]);
  },

  'after finish, the result waits for the handler': async ({ cluster }) => {
    const queue = openQueue(cluster, 'q');
    const { id } = await queue.add('job', { keepMs: 60_000 });
    const worker = queue.work(async (job) => {
      await job.finish(() => 'of the transaction');
      await sleep(1_000);
      return 'of the handler';
    });
    assert.equal(await queue.result(id), 'of the handler');
    await worker.close();
  },

  'a start counts against startsMax for its whole window': async ({ cluster }) => {
    const queue = openQueue(cluster, 'q');
    await queue.setLimits({ startsMax: 1, windowMs: 2_000 });
    await queue.add(1);
    const started = [];
    const worker = queue.work(({ data }) => started.push(data));
    await sleep(1_500);
    await queue.add(2);
    await sleep(400);
    assert.deepEqual(started, [1]);
    await sleep(1_000);
    assert.deepEqual(started, [1, 2]);
    await worker.close();
  },

  'workers that start together share the room under a limit': async ({ cluster }) => {
    const queue = openQueue(cluster, 'q');
    await queue.setLimits({ activeMax: 1 });
    const started = [];
    const handler = ({ data }) => sleep(1_000, started.push(data));
    await queue.addMany([1, 2, 3, 4]);
    const workers = [1, 2, 3, 4].map(() => queue.work(handler));
    await sleep(900);
    assert.deepEqual(started, [1]);
    await Promise.all(workers.map((worker) => worker.close()));
  },

  'a replaced job does not run again when its worker has died': async (sim) => {
    const queue = openQueue(sim.cluster, 'q');
    await queue.add('old', { id: 'x' });
    await sim.run('a', (store) => void openQueue(store, 'q').work(untilAbort).on('error', ignore));
    await sleep(200);
    await queue.add('new', { id: 'x', replace: true });
    sim.crash('a');
    await sleep(2_000);
    const started = [];
    const worker = queue.work(({ data }) => void started.push(data));
    await sleep(500);
    assert.deepEqual(started, ['new']);
    await worker.close();
  },

  'a snooze is no attempt': async ({ cluster }) => {
    const queue = openQueue(cluster, 'q');
    await queue.add('job');
    const attempts = [];
    const worker = queue.work((job) => attempts.push(job.attempt) === 1 && job.snooze(100));
    await sleep(1_000);
    assert.deepEqual(attempts, [1, 1]);
    await worker.close();
  },

  'the handler of a cancelled job is aborted at once': async ({ cluster }) => {
    const queue = openQueue(cluster, 'q');
    const { id } = await queue.add('job');
    const signals = [];
    const worker = queue.work(({ signal }) => sleep(2_000, signals.push(signal)));
    await sleep(500);
    await queue.cancel(id);
    await sleep(500);
    assert.equal(signals[0].reason?.code, 'RAFT_JOB_CANCELLED');
    await worker.close();
  },
};
