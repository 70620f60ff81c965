/**
 * Provides twelve concurrency bugs from other projects' public reports, each rewritten for balsa
 * together with its fix. All stores use `retry`. Each program runs both in a simulation and on a
 * real etcd.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';

export interface PublicBug {
  /** The report, as OWNER/REPOSITORY#NUMBER on GitHub. */
  readonly report: string;
  readonly title: string;
  /** Runs `code` on clients, which `run(name, work)` gives, and checks the result in `store`. */
  readonly program: (code, world: { run; store }) => Promise<void>;
  readonly wrong: (...args) => unknown;
  readonly cure: (...args) => unknown;
}

const onBoth = (run, work) => ['a', 'b'].map((name) => run(name, (store) => work(store, name)));
/** Retries after a timeout, as the clients in the reports do. */
const again = (call) => call({ timeoutMs: 3_000 }).catch(() => again(call));

export const bugs: readonly PublicBug[] = [
  {
    report: 'redis/redis-py#261',
    title: 'an increment that is sent again counts twice',
    program: async (count, { run, store }) => {
      await run('a', count);
      assert.equal(await store.get('n'), 1);
    },
    wrong: (store) => again((limit) => store.increment('n', 1, limit)),
    cure: (store) => store.increment('n'),
  },
  {
    report: 'redis/redis-rb#953',
    title: 'a retried claim fails because its own first attempt succeeded',
    program: async (claim, { run }) => {
      const results = await Promise.all(onBoth(run, claim));
      assert.equal(results.filter(({ succeeded }) => succeeded).length, 1);
    },
    wrong: (store, name) =>
      again((limit) => store.set('owner', name, { ifAbsent: true, ...limit })),
    cure: (store, name) => store.set('owner', name, { ifAbsent: true }),
  },
  {
    report: 'zonelessdev/zoneless#134',
    title: 'two requests both pass the check of their idempotency key',
    program: async (pay, { run, store }) => {
      const receipts = await Promise.all(onBoth(run, pay));
      assert.deepEqual([await store.get('paid'), ...receipts], [30, 30, 30]);
    },
    wrong: async (store) => {
      const receipt = (await store.get('receipt')) ?? (await store.increment('paid', 30));
      await store.set('receipt', receipt);
      return receipt;
    },
    cure: (store) => store.increment('paid', 30, { once: 'order/7' }),
  },
  {
    report: 'haraka/Haraka#980',
    title: 'the counter of a rate limit gets no TTL',
    program: async (count, { run, store }) => {
      // A rate limiter must not delay its request for long, hence the short timeout.
      await Promise.allSettled(onBoth(run, (own) => count(own, { timeoutMs: 1_000 })));
      assert.notEqual(await store.ttl('calls'), Infinity);
    },
    wrong: async (store, limit) => {
      if ((await store.increment('calls', 1, limit)) === 1)
        await store.expire('calls', 60_000, limit);
    },
    cure: (store, limit) => store.increment('calls', 1, { ttlMs: 60_000, ...limit }),
  },
  {
    report: 'bslatkin/dpxdt#46',
    title: 'a worker that has lost its lock overwrites the work of the next',
    program: async (append, { run, store }) => {
      const ends = await Promise.allSettled(onBoth(run, append));
      const done = ['a', 'b'].filter((_, at) => ends[at].status === 'fulfilled');
      for (const { reason } of ends)
        assert.equal(reason?.code ?? 'RAFT_LEASE_ENDED', 'RAFT_LEASE_ENDED');
      assert.deepEqual(((await store.get('results')) ?? []).sort(), done);
    },
    wrong: async (store, name) => {
      await using _lock = await store.lock('run');
      await store.set('results', [...((await store.get('results')) ?? []), name]);
    },
    cure: (store, name) =>
      store.withLock('run', async (locked) => {
        await locked.set('results', [...((await locked.get('results')) ?? []), name]);
      }),
  },
  {
    report: 'go-co-op/gocron#841',
    title: 'a scheduled job runs twice, because a slower clock finds the lock free again',
    program: async (strike, { run, store }) => {
      const at = Date.now() + 50;
      await Promise.all(
        onBoth(run, (own) => sleep(Math.max(0, at - Date.now())).then(() => strike(own, at))),
      );
      assert.equal(await store.get('runs'), 1);
    },
    wrong: async (store) => {
      if (!(await store.set('running', true, { ifAbsent: true })).succeeded) return;
      await store.increment('runs');
      await sleep(500);
      await store.delete('running');
    },
    cure: (store, at) => store.increment('runs', 1, { once: `report/${at}` }),
  },
  {
    report: 'twentyhq/twenty#26025',
    title: 'an authorization code is redeemed twice',
    program: async (redeem, { run, store }) => {
      await store.set('code', 'ann');
      assert.deepEqual((await Promise.all(onBoth(run, redeem))).sort(), [false, true]);
    },
    wrong: async (store) => (await store.has('code')) && Boolean(await store.delete('code')),
    cure: async (store) => (await store.delete('code')).existed,
  },
  {
    report: 'auth0/nextjs-auth0#2616',
    title: 'a request that renews a session brings it back after the logout',
    program: async (renew, { run, store }) => {
      await store.set('session', 'ann', { ttlMs: 3_600_000 });
      await Promise.all([run('request', renew), run('logout', (own) => own.delete('session'))]);
      assert.equal(await store.has('session'), false);
    },
    wrong: async (store) => {
      if (await store.has('session')) await store.set('session', 'ann', { ttlMs: 3_600_000 });
    },
    cure: (store) => store.expire('session', 3_600_000),
  },
  {
    report: 'tj/connect-redis#285',
    title: 'touching a session undoes what another request has stored',
    program: async (touch, { run, store }) => {
      const start = Date.now();
      await store.set('session', { cart: [] }, { ttlMs: 3_600_000 });
      const buy = (own) => own.set('session', { cart: ['tea'] }, { keepTtl: true });
      await Promise.all([run('touch', touch), run('buy', buy)]);
      // A pause may outlast the session.
      if (Date.now() - start > 1_800_000) return;
      assert.deepEqual(await store.get('session'), { cart: ['tea'] });
      assert.ok((await store.ttl('session')) > 3_700_000, 'it was not renewed');
    },
    wrong: async (store) => store.set('session', await store.get('session'), { ttlMs: 7_200_000 }),
    cure: (store) => store.expire('session', 7_200_000),
  },
  {
    report: 'gugu91/pinet#136',
    title: 'a message is handled again, because its acknowledgement comes later',
    program: async (handle, { run, store }) => {
      await store.setMany([1, 2].map((id) => [`inbox/${id}`, 10 ** id]));
      const poll = async (own) => {
        for await (const key of own.keys({ prefix: 'inbox/' })) await handle(own, key);
      };
      await Promise.all(onBoth(run, poll));
      assert.deepEqual([await store.get('sum'), await store.count({ prefix: 'inbox/' })], [110, 0]);
    },
    wrong: async (store, key) => {
      await store.increment('sum', (await store.get(key)) ?? 0);
      await store.delete(key);
    },
    cure: (store, key) =>
      store.transaction(async (tx) => {
        const [sum = 0, amount = 0] = await tx.getMany(['sum', key]);
        tx.set('sum', sum + amount);
        tx.delete(key);
      }),
  },
  {
    report: 'Particular/docs.particular.net#1816',
    title: 'an outbox sends a message again if marking it fails',
    program: async (send, { run, store }) => {
      await store.set('outbox/1', 'mail');
      const dispatch = async (own) => {
        for await (const key of own.keys({ prefix: 'outbox/' })) {
          await send(own, key);
          // If the delete fails, the next round finds the message again.
          await own.delete(key, { timeoutMs: 1_000 }).catch(() => {});
        }
      };
      for (const name of ['first', 'second']) await run(name, dispatch);
      assert.equal(await store.get('delivered'), 1);
    },
    wrong: (store) => store.increment('delivered'),
    cure: (store, key) => store.increment('delivered', 1, { once: key }),
  },
  {
    report: 'apache/unomi#855',
    title: 'a scheduler counts too few runs of a job',
    program: async (note, { run, store }) => {
      await Promise.all(
        onBoth(run, (own, name) => sleep(name === 'a' ? 1 : 200).then(() => note(own, name))),
      );
      assert.deepEqual((await store.get('history')).sort(), ['a', 'b']);
    },
    wrong: async (store, name) =>
      store.set('history', [...((await store.get('history')) ?? []), name]),
    cure: (store, name) =>
      store.transaction(async (tx) =>
        tx.set('history', [...((await tx.get('history')) ?? []), name]),
      ),
  },
];
