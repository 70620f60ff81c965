/** Tests that an etcd store limits the number of requests in flight, and queues the others. */
import test from 'ava';
import { DrivenEtcd } from './simulated/driven.ts';

/** Opens a store that allows two requests in flight. Each write takes `putMs`. */
async function open(putMs: number) {
  const etcd = new DrivenEtcd();
  const client = etcd.client({}, { requestsMax: 2 });
  const store = await etcd.until(client.open());
  client.hazards.add((way, method) => (way === 'response' && method === 'txn' ? putMs : 0));
  const startMs = etcd.clock.nowMs();
  /** Writes a key, and resolves to the time at which the write finished, or to its error. */
  const set = (key: unknown, options?) =>
    store.set(`${key}`, 1, options).then(
      () => Math.round(etcd.clock.nowMs() - startMs),
      (error) => error,
    );
  const burst = (count: number, options?) =>
    Promise.all(Array.from({ length: count }, (_, at) => set(at, options)));
  return { etcd, store, set, burst };
}

test.serial('a burst of requests is sent in order, two at a time', async (t) => {
  const { etcd, burst } = await open(100);

  t.deepEqual(await etcd.until(burst(5)), [100, 100, 200, 200, 300]);
});

test.serial('a queued write that times out or is aborted is rejected and never sent', async (t) => {
  const { etcd, store, set, burst } = await open(500);
  const controller = new AbortController();
  const ahead = burst(2);
  const ended = [set('late', { timeoutMs: 100 }), set('aborted', { signal: controller.signal })];
  await etcd.pass(10);
  controller.abort();

  const [late, aborted] = await etcd.until(Promise.all(ended));

  t.like(late, { code: 'RAFT_TIMEOUT', details: { outcome: 'rejected' } });
  t.regex(late.message, /queued behind 2 other requests/);
  t.is(aborted.name, 'AbortError');
  await etcd.until(ahead);
  t.is(await etcd.until(store.count()), 2);
});

test.serial(
  'hung requests give up their slots after about a second, so that other calls can proceed',
  async (t) => {
    const { etcd, store, burst } = await open(Infinity);
    void burst(2, { timeoutMs: 60_000 });
    await etcd.pass(1);

    t.false(await etcd.until(store.has('other', { timeoutMs: 1_200 })));
  },
);

test.serial(
  'a lease is renewed even when the wait in the request queue exceeds its TTL',
  async (t) => {
    const { etcd, store, burst } = await open(500);
    const lease = await etcd.until(store.lease({ ttlMs: 3_000 }));

    const ends = await etcd.until(burst(40, { timeoutMs: 60_000 }));

    t.is(ends.at(-1), 10_000);
    t.false(lease.signal.aborted);
  },
);

test.serial(
  'under sustained overload, the store still completes writes at its full capacity',
  async (t) => {
    const { etcd, set } = await open(200);
    const calls = [];

    // The store can complete 10 writes per second, and receives 20.
    for (let at = 0; at < 200; at += 1) {
      calls.push(set(at, { timeoutMs: 2_000 }));
      await etcd.pass(50);
    }

    const ends = await etcd.until(Promise.all(calls));
    t.true(ends.filter(Number.isFinite).length >= 100);
  },
);

test.serial('close() rejects queued calls with RAFT_STOPPED', async (t) => {
  const { etcd, store, burst } = await open(Infinity);
  const calls = burst(8, { timeoutMs: 60_000 });
  await etcd.pass(1);

  await etcd.until(store.close());

  const ends = (await etcd.until(calls)).map(({ code, details }) => `${code} ${details.outcome}`);
  t.deepEqual(ends.slice(2), Array(6).fill('RAFT_STOPPED rejected'));
});
