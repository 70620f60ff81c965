/**
 * Tests that `simulate()` refuses and fences the same calls as a live store, even if a fault sends
 * a call after the callback that made it has returned.
 */
import assert from 'node:assert/strict';
import test from 'ava';
import { type Client, outside } from '../../../src/index.ts';
import { simulate } from '../../../src/lab/test/index.ts';
import { codeOf } from '../../api/suite/stage.ts';
import { byHand } from './programs.ts';

const refused = 'RAFT_INVALID_OPTION';

const programs: Record<string, (store: Client) => Promise<void>> = {
  async 'a write that a transaction does not await is refused'(store) {
    let verdict: Promise<unknown>;
    await store.transaction(() => {
      verdict = codeOf(() => store.set('k', 1));
    });
    assert.equal(await verdict, refused);
  },
  async 'a nested lock that withLock does not await is refused'(store) {
    let verdict: Promise<unknown>;
    await store.withLock('l', () => {
      verdict = codeOf(() => store.lock('l'));
    });
    assert.equal(await verdict, refused);
  },
  async 'a write that withLock does not await precedes the release'(store) {
    let verdict: Promise<unknown>;
    await store.withLock('l', () => {
      verdict = codeOf(() => store.set('k', 1));
    });
    assert.deepEqual([await store.get('k'), await verdict], [1, 'done']);
  },
  async 'a write that withLock does not await is fenced'(store) {
    let verdict: Promise<unknown>;
    await store.withLock('l', async () => {
      await outside(() => store.breakLock('l'));
      verdict = codeOf(() => store.set('k', 1));
    });
    assert.equal(await verdict, 'RAFT_LEASE_ENDED');
  },
};

for (const [title, program] of Object.entries(programs)) {
  test.serial(`under slow-call, ${title} @slow`, async (t) => {
    const options = { seeds: 12, faults: ['slow-call'], checkRepeat: false } as const;

    const { faults } = await simulate(options, (sim) => sim.run('a', program));

    t.true(Number(faults['slow-call']) > 0);
  });
}

test.serial('connection-loss does not hide the refusal of a write @slow', async (t) => {
  const options = { seeds: 12, faults: ['connection-loss'], exactlyOnce: false } as const;

  await simulate(options, (sim) =>
    sim.run('a', async (store) => {
      // A simulation fails if its faults reach no call at all.
      await codeOf(() => store.set('other', 1));
      t.is(await store.transaction(() => codeOf(() => store.set('k', 1))), refused);
    }),
  );
});

test.serial('a simulated tx has every method, and fails on a missing await', (t) =>
  byHand(
    async ({ cluster }) => {
      await cluster.setMany(Object.entries({ 'a/1': 1, 'a/2': 2, b: 3, c: 4 }), { ttlMs: 60_000 });

      const seen = await cluster.transaction(async (tx) => {
        tx.delete({ prefix: 'a/' });
        tx.setMany([['a/2', 5]]);
        tx.deleteMany(['c']);
        const changed = [await tx.expire('a/2', 5_000), await tx.persist('b')];
        return [...changed, await tx.has('a/1'), (await tx.entry('b')).value];
      });

      t.deepEqual(seen, [true, true, false, 3]);
      t.deepEqual(await Array.fromAsync(cluster.keys()), ['a/2', 'b']);
      t.deepEqual([(await cluster.ttl('a/2')) <= 5_000, await cluster.ttl('b')], [true, Infinity]);
      await t.throwsAsync(
        cluster.transaction((tx) => void tx.expire('b', 1)),
        { code: refused, message: /await is missing/ },
      );
    },
    { seeds: 1 },
  ),
);

test.serial('a client that runs inside a transaction’s callback is not part of it', (t) =>
  byHand(
    async (sim) => {
      await sim.cluster.transaction(() => sim.run('other', (store) => store.set('k', 1)));

      t.is(await sim.cluster.get('k'), 1);
    },
    { seeds: 1 },
  ),
);
