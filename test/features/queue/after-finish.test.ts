/**
 * Tests a job handler that keeps running after it has called `job.finish()` (a "finished" handler),
 * when its worker loses its lease or the store is closed. A worker holds its jobs under a lease,
 * and runs up to `concurrency` handlers, one in each slot. A kept job is one whose result is stored
 * (`keepMs`).
 */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { openQueue, type Worker } from '../../../src/features/queue/index.ts';
import { openStore } from '../../../src/index.ts';
import { until } from '../../support/until.ts';
import { gate, untilAbort, virtually } from './helpers.ts';

/**
 * Starts a handler that finishes its job and awaits `goOn`, and then revokes the worker's lease.
 */
async function loseLease({ sim, on, queue }, options, goOn) {
  const [finished, log] = [gate(), []];
  const handler = async (job) => {
    log.push(`start ${job.data}`);
    if (job.data === 'first') {
      await job.finish(() => 'of finish');
      finished.open();
      await goOn(job);
    } else await sleep(100);
    log.push(`end ${job.data}`);
    return 'of the handler';
  };
  const { id } = await queue.add('first', { keepMs: 600_000 });
  let worker: Worker<string>;
  await on('a', (own) => {
    worker = own.work(handler, options).on('error', () => {});
  });
  await finished;
  const lost = once(worker, 'error');
  sim.endLeases('a');
  await lost;
  return { worker, log, id };
}

test('a finished handler keeps its concurrency slot after the lease is lost, until it returns', (t) =>
  virtually(async (world) => {
    const { worker, log } = await loseLease(world, {}, () => sleep(30_000));
    const { id } = await world.queue.add('second', { keepMs: 600_000 });
    await world.queue.result(id);
    await worker.close();

    t.deepEqual(log, ['start first', 'end first', 'start second', 'end second']);
  }));

test('other slots keep working while a handler that called finish and lost its lease still runs', (t) =>
  virtually(async (world) => {
    const released = gate();
    const { worker, log } = await loseLease(world, { concurrency: 2 }, () => released);
    await world.queue.add('b');
    const { id } = await world.queue.add('c', { keepMs: 600_000 });
    await world.queue.result(id);
    released.open();
    await worker.close();

    t.deepEqual(log, ['start first', 'start b', 'end b', 'start c', 'end c', 'end first']);
  }));

for (const [when, waitMs] of Object.entries({ 'without a lease': 0, 'with a new lease': 10_000 })) {
  test(`worker.close() ${when} waits for a finished handler, and stores its result`, (t) =>
    virtually(async (world) => {
      const { worker, log, id } = await loseLease(world, {}, () => sleep(30_000));
      if (waitMs > 0) await sleep(waitMs);
      await worker.close();

      t.deepEqual(log, ['start first', 'end first']);
      t.is(await world.queue.result(id), 'of the handler');
    }));

  test(`worker.close() ${when} aborts a finished handler when timeoutMs expires`, (t) =>
    virtually(async (world) => {
      let signal: AbortSignal;
      const { worker, id } = await loseLease(world, {}, (job) => {
        signal = job.signal;
        return untilAbort(job);
      });
      if (waitMs > 0) await sleep(waitMs);
      t.false(signal.aborted);
      await worker.close({ timeoutMs: 5_000 });

      t.is(signal.reason?.code, 'RAFT_STOPPED');
      t.is(await world.queue.result(id), 'of finish');
    }));
}

for (const [kind, options] of Object.entries({ plain: {}, kept: { keepMs: 600_000 } })) {
  test(`closing the store aborts a ${kind} job's finished handler before the worker closes`, async (t) => {
    const store = await openStore({ threads: 0 });
    t.teardown(() => store.close());
    const [queue, events] = [openQueue(store, 'q'), []];
    await queue.add('job', options);
    queue
      .work(async (job) => {
        await job.finish(() => 'of finish');
        events.push('finished');
        await once(job.signal, 'abort');
      })
      .on('error', (error) => events.push(error))
      .on('completed', (job, result) => events.push(result, job.signal))
      .on('close', () => events.push('close'));
    await until(() => events.includes('finished'));

    await store.close();
    await until(() => events.includes('close'));

    const [, error, result, signal, ...rest] = events;
    t.is(error.code, 'RAFT_STOPPED');
    t.is(signal?.reason, error);
    t.deepEqual([result, ...rest], ['of finish', 'close']);
  });
}

test('closing the store aborts a finished handler that a worker without a lease is waiting for', async (t) => {
  const store = await openStore({ threads: 0 });
  t.teardown(() => store.close());
  const queue = openQueue(store, 'q');
  let [signal, closing, isClosed] = [undefined as AbortSignal, undefined as Promise<void>, false];
  await queue.add('job');
  const worker = queue.work(async (job) => {
    await job.finish(() => {});
    signal = job.signal;
    await once(signal, 'abort');
  });
  t.teardown(() => worker.close({ timeoutMs: 1 }));
  // The first error is the loss of the lease, so the worker starts to close without one.
  worker.on('error', () => {
    closing ??= worker.close();
  });
  worker.on('close', () => {
    isClosed = true;
  });
  await until(() => signal !== undefined);
  // `clear` deletes the worker's key, which makes the worker give up its lease.
  await queue.clear();
  await until(() => closing !== undefined);
  t.false(signal.aborted);

  await store.close();
  await until(() => isClosed);

  t.is(signal.reason?.code, 'RAFT_STOPPED');
});
