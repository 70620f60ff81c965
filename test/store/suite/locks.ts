/** Locks: one holder at a time, in a fair order, and nothing left behind. */
import type { Lock, Store } from '../../../src/client/store.js';
import { all, codeOf, type Fact, inShort, until } from './stage.js';

/** Asks for a lock, and resolves once the request has its place in the order. */
async function queueUp(store: Store, name: string): Promise<{ readonly lock: Promise<Lock> }> {
  const watch = store.watch({ prefix: `${name}/` });
  const lock = store.lock(name);
  await watch.next();
  await watch.return?.();
  return { lock };
}

export function testLocks(fact: Fact): void {
  fact('a lock has one holder at a time, and its token rises', async (t, { store, open }) => {
    const clients = [store, await open()];
    const tokens: number[] = [];
    let holders = 0;

    await Promise.all(
      Array.from({ length: 20 }, async (_, at) => {
        const lock = await clients[at % 2]?.lock('l');
        holders += 1;
        t.is(holders, 1);
        tokens.push(lock?.token ?? 0);
        await store.get('something');
        holders -= 1;
        await lock?.release();
      }),
    );

    t.is(tokens.length, 20);
    t.deepEqual(
      tokens,
      [...new Set(tokens)].sort((a, b) => a - b),
    );
    t.is(await store.count(), 0);
  });

  fact('who asks first has the lock first; other names do not wait', async (t, { store, open }) => {
    const other = await open();
    const order: number[] = [];
    const first = await store.lock('l');
    const waiting: Promise<unknown>[] = [];
    for (let at = 0; at < 6; at++) {
      const { lock } = await queueUp(at % 2 === 0 ? store : other, 'l');
      waiting.push(
        lock.then(async (held) => {
          order.push(at);
          await held.release();
        }),
      );
    }
    await using free = await store.lock('other');

    t.is(free.name, 'other');
    t.deepEqual(order, []);
    await first.release();
    await Promise.all(waiting);

    t.deepEqual(order, [0, 1, 2, 3, 4, 5]);
  });

  fact('a lock is a key under its name, as etcd has it', async (t, { store, open }) => {
    const lock = await store.lock('l');

    const [entry, ...rest] = await all(store.entries({}));
    t.deepEqual(rest, []);
    t.is(entry?.key, `l/${entry?.leaseId}`);
    t.is(entry?.createRevision, lock.token);
    // Another program queues up with the same recipe.
    const other = await open();
    const lease = await other.lease();
    await other.set(`l/${lease.id}`, '', { leaseId: lease.id });
    const { lock: last } = await queueUp(store, 'l');
    await lock.release();
    const watch = store.watch({ prefix: 'l/' });
    t.is(await store.count({ prefix: 'l/' }), 2);
    await lease.close();
    await (await last).release();
    t.deepEqual((await until(watch, `l/${lease.id}`)).map(inShort), [`-l/${lease.id}`]);
    await watch.return?.();
  });

  fact('who gives up leaves nothing behind, and the next one is served', async (t, { store }) => {
    const reason = new Error('enough');
    const controller = new AbortController();
    const first = await store.lock('l');
    const watch = store.watch({});
    const aborted = store.lock('l', { signal: controller.signal });
    const request = await watch.next();
    const { lock: last } = await queueUp(store, 'l');
    await watch.next();

    controller.abort(reason);

    t.is(await t.throwsAsync(aborted), reason);
    t.deepEqual((await watch.next()).value.changes[0]?.key, request.value.changes[0]?.key);
    const late = store.lock('l', { timeoutMs: 1_000 });
    const error = await t.throwsAsync(late, { code: 'RAFT_TIMEOUT' });
    t.like(error, { details: { outcome: 'rejected', timeoutMs: 1_000 } });
    // Its key came and went.
    await watch.next();
    await watch.next();
    t.is(await store.count(), 2);
    await first.release();
    await (await last).release();
    t.is(await store.count(), 0);
    await watch.return?.();
  });

  fact('a lock is free when its holder has ended', async (t, { store, open }) => {
    const holder = await open();
    const lock = await holder.lock('l', { ttlMs: 5_000 });
    const { lock: next } = await queueUp(store, 'l');

    await holder.close();

    t.true((await next).token > lock.token);
    t.true(lock.signal.aborted);
    await (await next).release();
  });

  fact('a holder whose key is deleted by hand has lost the lock', async (t, { store }) => {
    const lock = await store.lock('l');
    const lost = new Promise((resolve) => {
      lock.signal.addEventListener('abort', resolve);
    });
    t.false(lock.signal.aborted);

    await store.delete({ prefix: 'l/' });

    await lost;
    await using next = await store.lock('l');
    t.true(next.token > lock.token);
  });

  fact('who has lost its key while it waited does not get the lock', async (t, { store }) => {
    const first = await store.lock('l');
    const watch = store.watch({});
    const second = codeOf(() => store.lock('l'));
    const { value } = await watch.next();
    const { lock: third } = await queueUp(store, 'l');

    await store.delete(value.changes[0].key);
    await first.release();

    await using _held = await third;
    t.is(await second, 'RAFT_LEASE_ENDED');
    await watch.return?.();
  });

  fact('a lock has a name', async (t, { store }) => {
    for (const name of ['', 1, undefined, 'half \ud800']) {
      t.is(await codeOf(() => store.lock(name as string)), 'RAFT_INVALID_OPTION');
    }
    t.is(await codeOf(() => store.lock('n'.repeat(1_024))), 'RAFT_KEY_TOO_LONG');
    t.is(await codeOf(() => store.lock('l', { ttlMs: 0 })), 'RAFT_INVALID_OPTION');
    t.is(await store.count(), 0);
  });
}
