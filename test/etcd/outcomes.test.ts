/**
 * Tests the outcome that a failed write on etcd reports (`rejected` or `unknown`), and what
 * `error.settle()` finds out later. A proxy in front of a real etcd drops, delays and forges
 * responses.
 *
 * `settle()` reports "done" if the write was applied. With the `exactlyOnce` option, each write
 * also updates a leased idempotency key in etcd, which lets the store resend the write safely.
 */

import type { ExecutionContext } from 'ava';
import { RaftError } from '../../src/base/errors.ts';
import { type EtcdOptions, openStore } from '../../src/index.ts';
import { refusingAddress } from '../support/refusing-address.ts';
import { ask, etcdOfFile, quickEtcd, urlOf, withEtcd } from './members.ts';
import { type Exchange, Relay } from './relay.ts';

const etcd = etcdOfFile(quickEtcd);
const write = /^(?:Put|Txn|DeleteRange)$/;
const notDone = { done: false, revision: undefined };
const unknown = { details: { outcome: 'unknown' } };
const rejected = { details: { outcome: 'rejected' } };
const idempotent = { exactlyOnce: true };

/** An empty store behind a proxy, and the same store without it. */
async function stage(t: ExecutionContext, options: EtcdOptions = {}) {
  const members = await etcd();
  const relay = await Relay.before(t, members.addresses);
  const store = await openStore(relay.url, { requestTimeoutMs: 60_000, ...options });
  const direct = await openStore(urlOf(members), { requestTimeoutMs: 60_000 });
  t.teardown(async () => void (await Promise.all([store.close(), direct.close()])));
  await direct.delete({ prefix: '' });
  return { members, relay, store, direct };
}

/** Lets etcd apply the request, and then replaces the response. */
const after = (respond: (exchange: Exchange) => void) => async (exchange: Exchange) => {
  await exchange.apply();
  respond(exchange);
};
const refuse = (exchange: Exchange): void => exchange.fail(3, 'refused by a filter');
const drop = (exchange: Exchange): void => exchange.fail(14, 'upstream reset');

const forgeries: readonly ((exchange: Exchange) => void)[] = [
  ...Array.from({ length: 16 }, (_, at) => (one: Exchange) => one.fail(at + 1, 'upstream')),
  ...[200, 400, 401, 403, 404, 413, 429, 502, 503, 504].map((status) => {
    return (one: Exchange) => one.respond({ ':status': status });
  }),
  ...[
    'permission denied',
    'too many requests',
    'upstream said: etcdserver: no leader',
    'etcdserver: request timed out',
    'etcdserver: mvcc: database space exceeded',
    'No connection established. Last error: Failed to connect',
    'TLS error: certificate has expired',
    'grpc: received message larger than max (5000000 vs. 4194304)',
  ].map((text) => (one: Exchange) => one.fail(14, text)),
  (one) => one.respondWith(Buffer.alloc(0)),
];

withEtcd(
  "without exactlyOnce, any error that a proxy returns for a write gives the outcome 'unknown', and the write is not retried",
  async (t) => {
    const { relay, store, direct } = await stage(t, { exactlyOnce: false });

    for (const [at, forgery] of forgeries.entries()) {
      void relay.next(write, after(forgery));
      const error = await t.throwsAsync<RaftError>(
        store.cas(`k${at}`, undefined, 1),
        undefined,
        `${at}`,
      );

      t.like(error, unknown, error.message);
      t.like(await t.throwsAsync(error.settle()), unknown);
      t.like(await direct.entry(`k${at}`), { version: 1 });
    }
  },
);

withEtcd(
  'with exactlyOnce, a write is applied once and can be settled, whatever error a proxy returns',
  async (t) => {
    const { relay, store, direct } = await stage(t, idempotent);

    for (const [at, forgery] of forgeries.entries()) {
      void relay.next(write, after(forgery));
      const { revision } = await store.set(`k${at}`, 1).catch((error: RaftError) => error.settle());

      t.like(await direct.entry(`k${at}`), { version: 1, revision }, `${at}`);
    }
  },
);

withEtcd(
  "a write has the outcome 'rejected' if etcd's error shows that nothing was changed",
  async (t) => {
    const { relay, store } = await stage(t);

    void relay.next(write, (one) => one.fail(7, 'etcdserver: permission denied'));
    t.like(await t.throwsAsync(store.set('a', 1)), { code: 'RAFT_ACCESS_DENIED', ...rejected });
    for (const bytes of [1.6 * 2 ** 20, 3 * 2 ** 20]) {
      const error = await t.throwsAsync(store.set('a', Buffer.alloc(bytes)));
      t.like(error, { code: 'RAFT_VALUE_TOO_LARGE', ...rejected });
    }
    void relay.next(write, (one) => one.fail(14, 'etcdserver: no leader'));
    await store.set('a', 1);
    t.like(await store.entry('a'), { version: 1 });
  },
);

withEtcd("a write to an unreachable member times out with the outcome 'rejected'", async (t) => {
  const node = await refusingAddress(t);
  await using store = await openStore(`${urlOf(await etcd())},${node}`);

  const error = await t.throwsAsync(store.set('a', 1, { node, timeoutMs: 200 }));

  t.like(error, { code: 'RAFT_TIMEOUT', ...rejected });
});

withEtcd(
  'a read is retried after a 502 from a gateway, but fails after a permanent gRPC error',
  async (t) => {
    const { relay, store } = await stage(t);
    await store.set('a', 1);

    void relay.next(/Range/, (one) => one.respond({ ':status': 502 }));
    t.is(await store.get('a'), 1);
    void relay.next(/Range/, refuse);
    t.like(await t.throwsAsync(store.get('a')), rejected);
  },
);

withEtcd(
  "an aborted write reports its own outcome, not that of the signal's reason, and can be settled",
  async (t) => {
    const { relay, store, direct } = await stage(t, idempotent);
    const controller = new AbortController();
    const holding = relay.next(write, (one) => one.hold());
    const failing = t.throwsAsync<RaftError>(store.set('late', 1, { signal: controller.signal }));
    const deliver = await holding;
    const settling = relay.next(/Range/, (one) => one.delay());

    controller.abort(
      new RaftError('RAFT_TIMEOUT', 'of another call', { details: { outcome: 'rejected' } }),
    );
    const error = await failing;
    await deliver();
    (await settling)();

    t.like(error, unknown);
    t.true((await store.cas('next', undefined, 1)).succeeded);
    const { revision } = (await direct.entry('late')) ?? {};
    t.deepEqual(await error.settle(), { done: true, revision });
  },
);

withEtcd(
  "a write that is aborted before it is sent settles as not done, even if the signal's reason settles as done",
  async (t) => {
    const { store } = await stage(t, idempotent);
    const settle = async () => ({ done: true, revision: 7 });
    const reason = new RaftError('RAFT_TIMEOUT', 'other', {
      details: { outcome: 'unknown' },
      settle,
    });
    const options = { signal: AbortSignal.abort(reason) };
    const calls: readonly (() => Promise<unknown>)[] = [
      () => store.set('a', 1, options),
      () => store.set('a', 1, { ...options, ttlMs: 5_000 }),
      () => store.delete('a', options),
      () => store.increment('a', 1, options),
      () => store.cas('a', 1, 2, options),
      () => store.compact(1, options),
      () => store.lease(options),
    ];

    for (const call of calls) {
      const error = await t.throwsAsync<RaftError>(call());
      t.deepEqual(await error.settle(), notDone, `${call}`);
    }
  },
);

withEtcd(
  'once settle() reports a write as not done, a delayed copy of the request has no effect',
  async (t) => {
    const { relay, store, direct } = await stage(t, idempotent);
    const holding = relay.next(write, (one) => one.hold().finally(() => refuse(one)));
    const error = await t.throwsAsync<RaftError>(store.set('late', 1));

    t.deepEqual(await Promise.all([error.settle(), error.settle()]), [notDone, notDone]);
    await Promise.all([store.set('a', 1), store.set('b', 1)]);
    await (await holding)();

    t.deepEqual(await direct.getMany(['late', 'a', 'b']), [undefined, 1, 1]);
    t.deepEqual(await error.settle(), notDone);
  },
);

withEtcd(
  'if the condition of a resent cas() fails, the delayed first request cannot be applied later either',
  async (t) => {
    const { relay, store, direct } = await stage(t, idempotent);
    const holding = relay.next(write, (one) => one.hold().finally(() => drop(one)));

    t.false((await store.cas('a', 1, 2)).succeeded);
    await direct.set('a', 1);
    await (await holding)();

    t.is(await direct.get('a'), 1);
  },
);

withEtcd(
  'with exactlyOnce, a cas() that a proxy sends twice is applied once and reports success',
  async (t) => {
    const { relay, store, direct } = await stage(t, idempotent);
    void relay.next(write, (one) => one.passTwice());

    const { succeeded, revision } = await store.cas('a', undefined, 1);

    t.true(succeeded);
    t.like(await direct.entry('a'), { version: 1, revision });
  },
);

withEtcd(
  "an applied delete has the outcome 'unknown', not 'rejected', if counting its keys fails",
  async (t) => {
    const { relay, store } = await stage(t, idempotent);
    const { revision } = await store.set('a', 1);
    void relay.next(write, after(drop));
    void relay.next(/Range/, (one) => one.fail(7, 'etcdserver: permission denied'));

    const error = await t.throwsAsync<RaftError>(store.delete('a'));

    t.like(error, unknown);
    t.deepEqual(await error.settle(), { done: true, revision: revision + 1 });
  },
);

withEtcd("a failed settle() reports the outcome 'unknown' and can be called again", async (t) => {
  const { relay, store } = await stage(t, idempotent);
  void relay.next(write, after(refuse));
  const error = await t.throwsAsync<RaftError>(store.set('a', 1));
  void relay.next(/Range/, refuse);

  const failure = await t.throwsAsync<RaftError>(error.settle());

  t.like(failure, unknown);
  t.like(await failure.settle(), { done: true });
});

withEtcd(
  "a write's outcome stays unknown if its retry finds that a lease no longer exists",
  async (t) => {
    const { relay, store } = await stage(t, idempotent);
    void relay.next(write, drop);

    const error = await t.throwsAsync<RaftError>(store.set('a', 1, { leaseId: 'abc' }));

    t.like(error, { code: 'RAFT_LEASE_ENDED', ...unknown });
    t.deepEqual(await error.settle(), notDone);
  },
);

withEtcd(
  'after the lease of the idempotency keys is revoked, writes work and settle() fails with RAFT_SESSION_EXPIRED',
  async (t) => {
    const { members, relay, store } = await stage(t, idempotent);
    await Promise.all([store.set('a', 1), store.set('b', 1)]);
    void relay.next(write, after(refuse));
    // The store settles a failed write automatically, so make that attempt fail too.
    void relay.next(/Range/, refuse);
    const error = await t.throwsAsync<RaftError>(store.set('b', 2));
    await t.throwsAsync(error.settle());

    const { leases = [] } = await ask(members, 'lease/leases', {});
    for (const lease of leases) await ask(members, 'lease/revoke', lease);

    t.true((await store.cas('a', 1, 2)).succeeded);
    t.like(await t.throwsAsync(error.settle()), { code: 'RAFT_SESSION_EXPIRED', ...unknown });
  },
);

withEtcd(
  "lease.close() and compact() report the outcome 'unknown' like other writes",
  async (t) => {
    const { relay, store } = await stage(t);
    const lease = await store.lease();
    const { revision } = await store.set('a', 1, { leaseId: lease.id });

    void relay.next(/Compact/, after(drop));
    await t.notThrowsAsync(store.compact(revision));
    void relay.next(/LeaseRevoke/, after(refuse));
    t.like(await t.throwsAsync(lease.close()), unknown);
    void relay.next(/Compact/, after(refuse));
    t.like(await t.throwsAsync(store.compact(revision + 1)), unknown);
  },
);

withEtcd(
  "with exactlyOnce, a store's first concurrent writes request a single lease, and aborting one does not abort the others",
  async (t) => {
    const { relay, store } = await stage(t, idempotent);

    await Promise.all(['a', 'b', 'c'].map((key) => store.set(key, 1)));

    t.is(relay.methods.filter((method) => method === 'LeaseGrant').length, 1);
    const other = await stage(t, idempotent);
    const writes = [
      other.store.set('a', 1, { signal: AbortSignal.abort() }),
      other.store.set('b', 1),
    ];
    t.like(await Promise.allSettled(writes), [{ status: 'rejected' }, { status: 'fulfilled' }]);
  },
);

const small = etcdOfFile({ size: 1, flags: [...quickEtcd.flags, '--quota-backend-bytes=2000000'] });

withEtcd(
  "when etcd runs out of space, writes fail with the outcome 'unknown' and settle() never reports a wrong result",
  async (t) => {
    await using store = await openStore(urlOf(await small()), {
      ...idempotent,
      requestTimeoutMs: 60_000,
    });
    const fill = async (name: number): Promise<readonly [string, RaftError]> => {
      for (let at = 0; ; at += 1) {
        const key = `${name}/${at}`;
        const error = await store.set(key, 'x'.repeat(8_000)).then(
          () => undefined,
          (one) => one,
        );
        if (error) return [key, error];
      }
    };

    const failures = await Promise.all(Array.from({ length: 32 }, (_, name) => fill(name)));

    for (const [key, error] of failures) {
      t.like(error, { code: 'RAFT_OVERLOADED', ...unknown });
      const settled = await error.settle().catch((refusal) => refusal);
      const revision = (await store.entry(key))?.revision;
      // An attempt that timed out may still be applied. The store prevents that by revoking the
      // lease of its idempotency keys, and the outcomes are lost with them.
      if (settled instanceof Error) t.like(settled, unknown);
      else t.deepEqual(settled, { done: revision !== undefined, revision });
    }
    const [, last] = await fill(32);
    t.deepEqual(await last.settle(), { done: false, revision: undefined });
    t.true((await store.delete({ prefix: '' })).deleted > 0);
  },
);

withEtcd('a range delete that is aborted before its write reports its own outcome', async (t) => {
  const { relay, store, direct } = await stage(t);
  await direct.set('old/1', 1);
  const lock = await store.lock('cleanup');
  const controller = new AbortController();
  const settle = async () => ({ done: true, revision: 1 });
  const reason = new RaftError('RAFT_TIMEOUT', 'Another write timed out.', { ...unknown, settle });
  void relay.next(/^(?:Range|Txn)$/, () => controller.abort(reason));

  const options = { lock, signal: controller.signal };
  const error = await t.throwsAsync<RaftError>(store.delete({ prefix: 'old/' }, options));

  t.like(error, rejected);
  t.deepEqual([await error.settle(), await direct.get('old/1')], [notDone, 1]);
});
