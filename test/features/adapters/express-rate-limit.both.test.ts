/**
 * Tests `RateLimitStore`, the adapter for express-rate-limit. Several instances on one store
 * represent several processes. The limiter counts each client's requests within a window of
 * `windowMs`.
 */

import { once } from 'node:events';
import test from 'ava';
import { RateLimitStore } from '../../../src/features/adapters/express-rate-limit.ts';
import { createCluster, type Store } from '../../../src/index.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, times } from '../../support/soak.ts';
import { countAll } from '../../support/whole-store.ts';
import {
  emptied,
  freezeWallClock,
  hourMs,
  nestedNamespaces,
  oddKeys,
  onEachStore,
  startCounter,
} from './stores.ts';

function limiterOn(store: Store, windowMs = hourMs, namespace = 'default'): RateLimitStore {
  const limiter = new RateLimitStore(store, { namespace });
  limiter.init({ windowMs });
  return limiter;
}

const upTo = (length: number): number[] => Array.from({ length }, (_, at) => at + 1);

onEachStore(
  'concurrent increments each get a distinct count, and all get the same resetTime',
  async (t, store) => {
    const limiters = upTo(4).map(() => limiterOn(store));
    const numbers = upTo(times(2_000, 70_000));

    const hits = await Promise.all(numbers.map((at) => limiters[at % 4].increment('ann')));

    const totals = hits.map(({ totalHits }) => totalHits).sort((a, b) => a - b);
    t.true(totals.every((total, at) => total === at + 1));
    t.is(new Set(hits.map(({ resetTime }) => resetTime.getTime())).size, 1);
    t.is((await limiters[0].get('ann'))?.totalHits, numbers.length);
  },
);

onEachStore(
  'a window starts with its first request, and expires with millisecond precision',
  async (t, store) => {
    const pass = freezeWallClock(t);
    const [one, other] = [limiterOn(store), limiterOn(store)];
    const resetTime = new Date(Date.now() + hourMs);

    t.deepEqual(await one.increment('ann'), { totalHits: 1, resetTime });
    pass(hourMs - 1);
    t.deepEqual(await other.increment('ann'), { totalHits: 2, resetTime });
    pass(1);
    t.is(await one.get('ann'), undefined);
    const next = await Promise.all([one.increment('ann'), other.increment('ann')]);
    t.deepEqual(next.map(({ totalHits }) => totalHits).sort(), [1, 2]);
    for (const hit of next) t.deepEqual(hit.resetTime, new Date(Date.now() + hourMs));
  },
);

onEachStore(
  'decrement() stops at 0, and writes nothing once the window has expired',
  async (t, store) => {
    const pass = freezeWallClock(t);
    const [one, other] = [limiterOn(store), limiterOn(store)];
    await Promise.all(upTo(3).map(() => one.increment('ann')));

    await one.decrement('ann');
    t.is((await one.get('ann'))?.totalHits, 2);
    await Promise.all(upTo(9).flatMap(() => [one.decrement('ann'), other.decrement('ann')]));
    await one.increment('ann');
    t.is((await one.get('ann'))?.totalHits, 1);

    pass(hourMs);
    const before = await store.atomic().commit();
    await Promise.all([one.decrement('ann'), one.decrement('unknown')]);
    t.is((await store.atomic().commit()).revision, before.revision);
  },
);

onEachStore(
  'every key, however unusual, has a separate count, which resetKey() clears',
  async (t, store) => {
    const limiter = limiterOn(store);
    const keys = [...oddKeys, 7, undefined];
    const count = async () => {
      const hits = await Promise.all(keys.map((key) => limiter.increment(key)));
      return hits.map(({ totalHits }) => totalHits);
    };

    t.deepEqual(await count(), new Array(keys.length).fill(1));
    await limiter.resetKey('');
    t.deepEqual(await count(), [1, ...new Array(keys.length - 1).fill(2)]);
  },
);

onEachStore(
  'limiters with a different namespace or windowMs count separately, and resetAll() affects only one',
  async (t, store) => {
    const limiters = [
      ...nestedNamespaces.map((namespace) => limiterOn(store, hourMs, namespace)),
      ...[10 * hourMs, hourMs + 0.5, 2 ** 40, Infinity].map((ms) => limiterOn(store, ms, 'a')),
    ];
    for (const limiter of limiters) {
      const { totalHits, resetTime } = await limiter.increment('ann');
      t.true(totalHits === 1 && resetTime.getTime() > Date.now());
    }

    for (const limiter of limiters) {
      t.is((await limiter.get('ann'))?.totalHits, 1);
      await limiter.resetAll();
      t.is(await limiter.get('ann'), undefined);
    }
  },
);

test.serial(
  'init() rejects an invalid windowMs, and every call fails until a valid one is set',
  async (t) => {
    await using store = await createCluster({ threads: 0 });
    const limiter = new RateLimitStore(store, { namespace: 'default' });
    const code = 'RAFT_INVALID_OPTION';

    for (const windowMs of [0, -1, Number.NaN, '60']) {
      t.throws(() => limiter.init({ windowMs }), { code, message: /^windowMs/ });
    }
    for (const method of ['increment', 'decrement', 'get', 'resetKey', 'resetAll']) {
      await t.throwsAsync(limiter[method]('ann'), { code, message: /not initialized.*'windowMs'/ });
    }
  },
);

soak(
  'three processes share one window, and each of their requests gets a distinct count',
  async (t) => {
    const dataDir = directoryOf(t);
    await using first = await startCounter(dataDir);
    await using second = await startCounter(dataDir);
    await using third = await startCounter(dataDir);

    const responses = [first, second, third].map(async (child) => {
      child.send(200);
      return (await once(child, 'message'))[0];
    });
    const hits = (await Promise.all(responses)).flat();

    t.deepEqual(
      hits.map(({ totalHits }) => totalHits).sort((a, b) => a - b),
      upTo(600),
    );
    t.is(new Set(hits.map(({ resetTime }) => resetTime)).size, 1);
  },
);

soak('no request is lost or counted twice while leaders crash', async (t) => {
  await using cluster = await createCluster({ requestTimeoutMs: 60_000 });
  const totals: number[] = [];
  let isOver = false;
  const clients = upTo(4).map(async () => {
    const limiter = limiterOn(cluster);
    while (!isOver) totals.push((await limiter.increment('ann')).totalHits);
  });

  for (const _ of upTo(3)) {
    const leader = await cluster.waitForLeader({ timeoutMs: 60_000 });
    await cluster.crash(leader);
    await cluster.set('served', true);
    await cluster.restart(leader);
  }
  isOver = true;
  await Promise.all(clients);

  t.true(totals.length >= 4);
  t.deepEqual(
    totals.sort((a, b) => a - b),
    upTo(totals.length),
  );
});

soak(
  'after 5,000 windows expire, no key is left in the store, even if decrement() is called late',
  async (t) => {
    await using store = await createCluster({ threads: 0, requestTimeoutMs: 60_000 });
    const limiter = limiterOn(store, 20);

    await Promise.all(
      upTo(5_000).map(async (client) => {
        await limiter.increment(String(client));
        for (const _ of upTo(3)) await limiter.decrement(String(client));
      }),
    );

    t.true((await countAll(store)) > 0);
    await emptied(store);
  },
);

onEachStore(
  "an object without a custom toString() is rejected as a key, so such objects can't share a counter",
  async (t, store) => {
    const limiter = limiterOn(store, 60_000);

    await t.throwsAsync(limiter.increment({ id: 7 }), { code: 'RAFT_INVALID_OPTION' });
    t.like(await limiter.increment({ toString: () => '7' }), { totalHits: 1 });
  },
);
