/**
 * Tests where `simulate()` injects its faults, such as in the middle of a loop or at the start of a
 * transaction, and how it reports the calls and their outcomes.
 *
 * Each seed is one run with different faults. A failure lists the run's calls, after shrinking has
 * removed the faults that it doesn't need. The coverage report shows which faults reached each
 * call.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { openCache } from '../../../src/features/cache/index.ts';
import { type Sim, simulate } from '../../../src/lab/test/index.ts';
import { failureOf, persist } from './programs.ts';

const ignore = () => {};
const plain = (calls: readonly string[]) =>
  calls.map((line) => line.replace(/ +\(\S+:\d+\)|at \d+ ms: /, '').replace(/ +/g, ' '));

/** Increments a counter 30 times, with retries, and with the options of each round. */
function looping(optionsOf: (round: number) => object) {
  return async (sim: Sim) => {
    await sim.run('a', async (store) => {
      for (let round = 0; round < 30; round += 1)
        await persist(() => store.increment('n', 1, optionsOf(round)));
    });
    assert.equal(await sim.cluster.get('n'), 30);
  };
}

test('a loop iteration that alone omits the once option is hit by a fault within three seeds', async (t) => {
  const program = looping((round) => (round === 17 ? {} : { once: `${round}` }));

  t.is((await failureOf({ seeds: 3, shrink: false }, program)).cause.code, 'ERR_ASSERTION');
});

test('a bug in a loop iteration that looks like all others is found, and shrunk to one fault @slow', async (t) => {
  const program = looping((round) => ({ once: `${round === 17 ? Math.random() : round}` }));

  t.is((await failureOf({ seeds: 50 }, program)).faults.length, 1);
});

test('coverage counts a lost connection as a lost reply only if the transaction was applied', async (t) => {
  const options = { seeds: 8, faults: ['connection-loss'], checkRepeat: false } as const;
  let applied = 0;

  const { coverage } = await simulate(options, async (sim) => {
    await sim.run('a', async (store) => {
      await store.transaction((tx) => tx.get('k'));
      const isLost = await store.transaction((tx) => void tx.set('k', 1)).catch(() => true);
      if (isLost && (await store.has('k'))) applied += 1;
    });
  });

  const [read, write] = coverage.calls;
  t.deepEqual([read.outcomes, write.outcomes], [{}, { 'reply-lost': applied }]);
});

test('in a one-node cluster, a leadership transfer does not count as a fault that reached a call', async (t) => {
  const error = await failureOf({ seeds: 3, size: 1, faults: ['transfer'] }, (sim) =>
    sim.run('a', (store) => store.set('k', 1)),
  );

  t.regex(error.message, /^No random fault reached a store call/);
});

test('a call that is rejected before sending a request is reported as not reached by any fault', async (t) => {
  const { coverage } = await simulate({ seeds: 6, faults: ['cut-off'] }, (sim) =>
    sim.run('a', async (store) => {
      await store.set('k', 1, { ttlMs: -1 }).catch(ignore);
      await store.get('k').catch(ignore);
    }),
  );

  t.deepEqual(coverage.unreached, [coverage.calls[0]]);
});

test("the call list merges repeated polls into one line, and lists a crashed client's call where it started", async (t) => {
  const { calls } = await failureOf({ seeds: 1, faults: 'none' }, async (sim) => {
    const crash = (store) => Promise.all([store.set('k', 1), sim.crash('a')]);
    await sim.run('a', crash).catch(ignore);
    for (let poll = 0; poll < 9; poll += 1) await sim.cluster.get('k');
    await openCache(sim.cluster, 'pages', { bytesMax: 2 ** 20 }).get('k');
    throw new Error('list the calls');
  });

  t.deepEqual(plain(calls), [
    " a set('k', 1): no answer",
    " ! client 'a' crashes",
    " the test get('k'): undefined, 9 times",
    " the test pages.get('k'): undefined",
  ]);
});

test('the call list attributes the lock release of withLock() to the source line of withLock()', async (t) => {
  const { calls } = await failureOf({ seeds: 1, faults: 'none' }, async (sim) => {
    await sim.run('a', (store) => store.withLock('cron', ignore));
    throw new Error('list the calls');
  });

  const [lock, release] = calls.map((line) => /\(\S+:\d+\)$/.exec(line)?.[0]);
  t.truthy(lock);
  t.is(release, lock);
});

test("a cache call is counted once, and control characters in the cache's name are escaped", async (t) => {
  const load = (sim: Sim) =>
    sim.run('a', (store) =>
      openCache(store, 'a\x1b\n', { bytesMax: 2 ** 20 }).getOrLoad('k', () => 1),
    );
  const options = { seeds: 2, faults: 'none', checkRepeat: false } as const;

  const { coverage } = await simulate(options, load);
  const { calls } = await failureOf(options, (sim) => load(sim).then(() => assert.fail()));

  t.like(coverage.calls[0], { call: 'a\\u001b\\u000a.getOrLoad()', count: 2 });
  t.deepEqual(plain(calls), [" a a\\u001b\\u000a.getOrLoad('k'): 1"]);
});

test('a client can be paused just before a read-only transaction, which exposes a race', async (t) => {
  const check = async (store) => {
    const before = await store.get('k');
    await store.transaction(async (tx) => assert.equal(await tx.get('k'), before));
  };
  const change = (store) => sleep(1_000).then(() => store.set('k', 1));
  const options = { seeds: 3, faults: ['client-pause'], retry: true, shrink: false } as const;

  const error = await failureOf(options, (sim) =>
    Promise.all([sim.run('a', check), sim.run('b', change)]),
  );

  t.is(error.cause.code, 'ERR_ASSERTION');
});
