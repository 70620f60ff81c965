/**
 * Tests the timers, timeouts and cancellation of `lock()`, both for free and for contended locks.
 * In case it misses a notification, a client polls the state of its locks: every second while it
 * waits for one, and every 5 seconds while it only holds them.
 */
import { getEventListeners } from 'node:events';
import test from 'ava';
import type { SimClient } from '../../../src/lab/sim/client.ts';
import { Simulated } from '../simulated.ts';

/** The delay of each timer that the writer sets from now on. */
function timersOf(cluster: Simulated): number[] {
  const { clock } = cluster.clients[1] as SimClient;
  const { setTimer } = clock;
  const delays: number[] = [];
  clock.setTimer = (delayMs, callback) => {
    delays.push(delayMs);
    return setTimer(delayMs, callback);
  };
  return delays;
}

test('acquiring a free lock 20 times sets only one long timer, and leaves no abort listener', async (t) => {
  using cluster = new Simulated();
  const { signal } = new AbortController();
  await cluster.run(cluster.writer.set('a', 1));
  const delays = timersOf(cluster);

  for (let left = 20; left > 0; left -= 1) {
    const lock = await cluster.run(cluster.writer.lock('l', { signal, timeoutMs: 700 }));
    await cluster.run(lock.release());
  }

  t.is(delays.filter((delayMs) => delayMs > 100).length, 1);
  t.deepEqual(getEventListeners(signal, 'abort'), []);
});

test('a client that holds one lock and starts waiting for another switches to polling every second', async (t) => {
  using cluster = new Simulated();
  await cluster.run(Promise.all([cluster.reader.lock('taken'), cluster.writer.lock('own')]));
  const delays = timersOf(cluster);

  cluster.writer.lock('taken').catch(() => undefined);
  await cluster.pass(50);

  t.true(delays.includes(1_000));
});

test('a lock acquired long after the previous one was released starts the 5 s polling timer again', async (t) => {
  using cluster = new Simulated();
  await cluster.run((await cluster.run(cluster.writer.lock('l'))).release());
  await cluster.pass(6_000);
  const delays = timersOf(cluster);

  await cluster.run(cluster.writer.lock('l'));

  t.true(delays.includes(5_000));
});

test('the timeoutMs of lock() covers both joining the wait queue and waiting for the lock', async (t) => {
  using cluster = new Simulated({}, { latencyMs: { minMs: 10, maxMs: 10 } });
  await cluster.run(Promise.all([cluster.reader.lock('l'), cluster.writer.set('a', 1)]));
  const startMs = cluster.time.nowMs();

  const error = await t.throwsAsync(cluster.run(cluster.writer.lock('l', { timeoutMs: 300 })));

  t.like(error, { code: 'RAFT_TIMEOUT', details: { outcome: 'rejected', timeoutMs: 300 } });
  t.is(Math.round(cluster.time.nowMs() - startMs), 300);
});

test('if acquiring a free lock exceeds timeoutMs, the call rejects and the lock is not left held', async (t) => {
  using cluster = new Simulated({}, { latencyMs: { minMs: 10, maxMs: 10 } });
  await cluster.run(cluster.writer.set('a', 1));

  const error = await t.throwsAsync(cluster.run(cluster.writer.lock('l', { timeoutMs: 15 })));
  await cluster.pass(2_000);

  t.like(error, { code: 'RAFT_TIMEOUT', details: { outcome: 'rejected', timeoutMs: 15 } });
  t.is(
    error?.message,
    "Timed out after 15 ms while waiting to acquire the lock 'l'. " +
      "Another caller may be holding it. Try again, or raise 'timeoutMs'.",
  );
  t.deepEqual(await cluster.run(cluster.writer.locks()), []);
});

test('closing a client cancels its lock waits and removes it from the wait queues', async (t) => {
  using cluster = new Simulated();
  const { token } = await cluster.run(cluster.reader.lock('l'));
  const waiting = t.throwsAsync(cluster.writer.lock('l'), { code: 'RAFT_STOPPED' });
  await cluster.pass(50);

  await cluster.run(cluster.writer.close());

  t.like(await waiting, { details: { outcome: 'rejected' } });
  t.deepEqual(await cluster.run(cluster.reader.locks()), [{ name: 'l', token, waiters: 0 }]);
});
