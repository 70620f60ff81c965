/**
 * Tests that a failed write's outcome (`rejected` or `unknown`) and the result of `error.settle()`
 * agree with what was really stored. In the fake cluster, `lose` drops a request, while
 * `lose-response` applies it and drops the response.
 *
 * `error.settle()` asks the nodes whether a failed write was applied. An idempotent write here is
 * one with `once: { session, serial }`, and the nodes remember a limited number of session names.
 */
import test from 'ava';
import { RaftError } from '../../../src/base/errors.ts';
import { isRegistration, reactions, ready } from '../conversation.ts';
import type { FakeCluster, Reaction } from '../fake-cluster.ts';
import { type Watched, watch } from '../watch.ts';

/** Advances time until the call has settled. */
async function ended<T>(cluster: FakeCluster, call: Promise<T>): Promise<Watched<T>> {
  const watched = watch(call);
  await cluster.settle();
  for (let passedMs = 0; watched.state === 'pending'; passedMs += 50) {
    if (passedMs > 600_000) throw new Error('the call has not ended');
    await cluster.advance(50);
  }
  return watched;
}

function settled(cluster: FakeCluster, { error }: Watched<unknown>) {
  return ended(cluster, (error as RaftError).settle());
}

/** Every write gets this reaction. Reads and registrations are answered. */
function allWrites(cluster: FakeCluster, reaction: Reaction): void {
  cluster.reaction = (request) =>
    request.kind === 'write' && !isRegistration(request) ? reaction : 'respond';
}

const notDone = { done: false, revision: undefined };
const refusedElsewhere = () =>
  new RaftError('RAFT_LEASE_ENDED', 'another call', { details: { outcome: 'rejected' } });
const doneElsewhere = () =>
  new RaftError('RAFT_TIMEOUT', 'another call', {
    details: { outcome: 'unknown' },
    settle: async () => ({ done: true, revision: 77 }),
  });

for (const end of ['throws', 'only reads']) {
  test(`a transaction that ${end} is reported as not applied, even if the request that validates its reads gets no response`, async (t) => {
    await using cluster = await ready();
    const { client } = cluster;
    const first = watch(
      client.transaction(async (tx) => {
        tx.set('first', Number(await tx.get('first')) + 1);
      }),
    );
    // This transaction reads the first one's uncommitted value, so it must verify it at the nodes.
    const second = client.transaction(
      async (tx) => {
        await tx.get('first');
        allWrites(cluster, 'lose-response');
        if (end === 'only reads') return;
        tx.set('paid', true);
        throw new Error('not enough money');
      },
      { timeoutMs: 200 },
    );

    const call = await ended(cluster, second);
    allWrites(cluster, 'respond');

    t.is(first.summary, 'done');
    t.is(call.summary, 'RAFT_TIMEOUT rejected');
    t.deepEqual((await settled(cluster, call)).value, notDone);
    t.false(cluster.machine.entries().has('paid'));
  });
}

test("a transaction that throws another write's error reports its own outcome, not that write's", async (t) => {
  await using cluster = await ready();
  const reason = doneElsewhere();

  const call = await ended(
    cluster,
    cluster.client.transaction(() => Promise.reject(reason)),
  );

  t.is(call.summary, 'RAFT_TIMEOUT rejected');
  t.is((call.error as Error).cause, reason);
  t.deepEqual((await settled(cluster, call)).value, notDone);
});

const writes: Record<string, (cluster: FakeCluster, signal: AbortSignal) => Promise<unknown>> = {
  set: ({ client }, signal) => client.set('k', 1, { signal }),
  increment: ({ client }, signal) => client.increment('k', 1, { signal }),
  setMany: ({ client }, signal) => client.setMany([['k', 1]], { signal }),
  transaction: ({ client }, signal) => client.transaction((tx) => tx.set('k', 1), { signal }),
};
const reasons = {
  rejected: refusedElsewhere,
  done: doneElsewhere,
  'a JSON copy of rejected': () => refusedElsewhere().toJSON(),
};

for (const [method, write] of Object.entries(writes)) {
  for (const [says, reasonOf] of Object.entries(reasons)) {
    for (const reaction of ['lose', 'lose-response'] as const) {
      test(`an aborted ${method} reports its own outcome, not that of its abort reason (${says}, ${reaction})`, async (t) => {
        await using cluster = await ready();
        reactions(cluster, reaction);
        const controller = new AbortController();
        const call = watch(write(cluster, controller.signal));
        await cluster.settle();

        controller.abort(reasonOf());
        await cluster.settle();

        t.is(call.summary.split(' ')[1], 'unknown');
        const isStored = cluster.machine.entries().has('k');
        t.is(isStored, reaction === 'lose-response');
        const truth = isStored ? { done: true, revision: 3 } : notDone;
        t.deepEqual((await settled(cluster, call)).value, truth);
      });
    }
  }

  test(`settle() reports a ${method} that was aborted before it was sent as not applied`, async (t) => {
    await using cluster = await ready();

    const call = await ended(cluster, write(cluster, AbortSignal.abort(doneElsewhere())));

    t.deepEqual((await settled(cluster, call)).value, notDone);
  });

  test(`the outcome of a ${method} in flight at close is unknown, and stays unknown`, async (t) => {
    await using cluster = await ready();
    reactions(cluster, 'lose-response');
    const call = watch(write(cluster, new AbortController().signal));
    await cluster.settle();

    await cluster.client.close();
    await cluster.settle();

    t.is(call.summary, 'RAFT_STOPPED unknown');
    t.is((await settled(cluster, call)).summary, 'RAFT_STOPPED unknown');
  });
}

for (const reaction of [{ refuse: 'no-leader' }, 'lose'] as const) {
  test(`a settle() that times out has an unknown outcome and can be called again (${JSON.stringify(reaction)})`, async (t) => {
    await using cluster = await ready({ client: { requestTimeoutMs: 100 } });
    allWrites(cluster, 'lose-response');
    void watch(cluster.client.cas('first', 'something else', 1));
    const call = await ended(cluster, cluster.client.set('k', 1));
    allWrites(cluster, reaction);

    const failed = await settled(cluster, call);
    allWrites(cluster, 'respond');

    t.is(failed.summary, 'RAFT_TIMEOUT unknown');
    t.deepEqual((await settled(cluster, failed)).value, { done: true, revision: 3 });
  });
}

for (const reaction of ['lose-response', 'lose'] as const) {
  test(`a lock() that times out has the outcome 'rejected', and leaves the lock free (${reaction})`, async (t) => {
    await using cluster = await ready();
    allWrites(cluster, reaction);

    const call = await ended(cluster, cluster.client.lock('report', { timeoutMs: 100 }));
    reactions(cluster);

    t.is(call.summary, 'RAFT_TIMEOUT rejected');
    const next = await ended(cluster, cluster.client.lock('report', { timeoutMs: 3_000 }));
    await ended(cluster, next.value?.release() ?? Promise.resolve());
    t.is(next.summary, 'done');
  });
}

test('a lease.close() that times out has an unknown outcome, because the client keeps retrying it', async (t) => {
  await using cluster = await ready({ client: { requestTimeoutMs: 100 } });
  const { value: lease } = await ended(cluster, cluster.client.lease());
  await ended(cluster, cluster.client.set('k', 1, { leaseId: `${lease?.id}` }));
  allWrites(cluster, { refuse: 'no-leader' });

  const call = await ended(cluster, lease?.close() ?? Promise.resolve());
  allWrites(cluster, 'respond');

  t.is(call.summary, 'RAFT_TIMEOUT unknown');
  t.like((await settled(cluster, call)).value, { done: true });
  t.false(cluster.machine.entries().has('k'));
});

test('a retry of an idempotent write has an unknown outcome even if every node rejects it, since the original may have been applied', async (t) => {
  await using cluster = await ready();
  const options = { once: { session: 'order 1', serial: 1 }, timeoutMs: 100 };
  await ended(cluster, cluster.client.increment('paid', 1, options));
  allWrites(cluster, { refuse: 'no-leader' });

  const repeat = await ended(cluster, cluster.client.increment('paid', 1, options));
  allWrites(cluster, 'respond');

  t.is(repeat.summary, 'RAFT_TIMEOUT unknown');
  t.deepEqual((await settled(cluster, repeat)).value, { done: true, revision: 3 });
});

test('once settle() has reported an idempotent atomic write as not applied, a retry gets RAFT_SESSION_EXPIRED', async (t) => {
  await using cluster = await ready();
  const options = { once: { session: 'order 1', serial: 1 }, timeoutMs: 100 };
  const write = () => cluster.client.atomic().set('a', 1).set('b', 1).commit(options);
  allWrites(cluster, 'lose');
  const call = await ended(cluster, write());
  allWrites(cluster, 'respond');

  t.deepEqual((await settled(cluster, call)).value, notDone);
  t.is((await ended(cluster, write())).summary, 'RAFT_SESSION_EXPIRED rejected');
});

test('reusing the session and serial number of a set() for an atomic write fails with RAFT_INVALID_OPTION', async (t) => {
  await using cluster = await ready();
  const options = { once: { session: 'order 1', serial: 1 } };
  await ended(cluster, cluster.client.set('a', 1, options));

  const other = await ended(cluster, cluster.client.atomic().set('b', 1).commit(options));

  t.is(other.summary, 'RAFT_INVALID_OPTION rejected');
});

test('a new session name is rejected immediately when no more names can be remembered', async (t) => {
  await using cluster = await ready({ store: { sessionsMax: 1, evictedNamesMax: 1 } });
  const pay = (session: string) =>
    ended(cluster, cluster.client.increment('paid', 1, { once: { session, serial: 1 } }));
  await pay('ann');
  await pay('bob');
  const nowMs = cluster.clock.nowMs();

  t.is((await pay('carl')).summary, 'RAFT_OVERLOADED rejected');
  t.is((await pay('ann')).summary, 'RAFT_SESSION_EXPIRED unknown');
  t.is(cluster.clock.nowMs(), nowMs);
  t.is(cluster.machine.entries().get('paid'), 2);
});

test('settle() reports a delete of a missing key as applied', async (t) => {
  await using cluster = await ready({ client: { requestTimeoutMs: 100 } });
  allWrites(cluster, 'lose-response');
  const call = await ended(cluster, cluster.client.delete('nothing'));
  allWrites(cluster, 'respond');

  t.deepEqual((await settled(cluster, call)).value, { done: true, revision: 2 });
});
