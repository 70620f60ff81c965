/**
 * Tests that `simulate()` cannot pass by accident. Stores that the application opens are simulated,
 * and a seed fails if it uses a real store, waits for real I/O or misses a `sometimes()` condition.
 * `sim.sometimes()` declares a condition that must be true in at least one seed.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Client, connect, createCluster, openStore, type Store } from '../../../src/index.ts';
import { simulate } from '../../../src/lab/test/index.ts';
import { seedsOf } from '../../support/seeds.ts';
import { sized, test } from '../../support/soak.ts';
import { simulateEach } from './many-seeds.ts';
import { byHand, failureOf, twoCount } from './programs.ts';

const seeds = seedsOf('simulated programs', { quick: 3, full: 2_000 });

test('inside simulate(), openStore(), createCluster() and connect() all return a simulated store', async (t) => {
  const ways: (() => Promise<Store>)[] = [
    () => openStore(),
    () => openStore('./never-made'),
    () => openStore({ dataDir: './never-made', shared: true }),
    () => openStore('etcd://no-such-host', { exactlyOnce: true }),
    () => createCluster({ size: 5 }),
    () => connect(),
  ];
  await byHand(async (sim) => {
    for (const open of ways) {
      await sim.run('a', async () => {
        await using store = await open();
        t.is((store as Client).id, 'a');
        await store.increment('n');
      });
    }

    await t.throwsAsync(openStore({ codec: 'json' }), {
      message: /Pass the same codec to simulate\(\)/,
    });
    await t.throwsAsync(openStore({ retry: 1 as never }), { code: 'RAFT_INVALID_OPTION' });
  });
});

test('a store opened with custom options is subject to the faults of its client', async (t) => {
  await byHand(async (sim) => {
    const store = await sim.run('a', () => openStore({ requestTimeoutMs: 300 }));
    const lock = await store.lock('x', { ttlMs: 500 });

    const cut = sim.cutOff('a');
    await t.throwsAsync(store.get('k'), { message: /timed out after 300 ms/ });
    cut.release();
    const pause = sim.pause('a');
    const write = store.set('k', 1, { timeoutMs: 60_000 });
    await sim.cluster.lock('x');
    t.is(await sim.cluster.get('k'), undefined);
    pause.release();
    await write;

    t.true(lock.signal.aborted);
  });
});

sized(
  'faults cause no errors if retry is set, whether in simulate() or in openStore() @slow',
  async (t) => {
    const open = async () =>
      (await openStore('./data', { shared: true, retry: true })).increment('n');

    await simulateEach(
      { seeds, retry: true },
      twoCount((store) => store.increment('n')),
    );
    await simulateEach({ seeds }, twoCount(open));

    t.pass();
  },
);

test('a call to a real store fails the seed, and is not executed @slow', async (t) => {
  await using live = await createCluster({ size: 1 });
  await using client = await connect(await live.port());
  const bound = client.set.bind(client);
  const calls = [
    () => live.set('k', 1),
    () => client.get('k'),
    () => client.atomic().set('k', 1).commit(),
    () => client.transaction((tx) => tx.set('k', 1)),
    () => client.watch('k').next(),
    () => bound('k', 1),
  ];

  for (const call of calls) {
    const careless = async () => Promise.race([call(), sleep(10_000)]);
    const error = await failureOf({}, (sim) => sim.run('a', () => careless().catch(() => {})));
    t.regex(
      error.message,
      /used a real store for .* \(at checked\.both\.test\.\w+:\d+\)/,
      `${call}`,
    );
  }

  const [, count] = await Promise.all([byHand(() => sleep(1)), live.increment('beside')]);
  t.deepEqual([await live.get('k'), count], [undefined, 1]);
});

test('using a store that was kept from an earlier run fails, and the error names the call', async (t) => {
  let kept: Store | undefined;

  const error = await failureOf({ faults: 'none' }, (sim) =>
    sim.run('a', async () => {
      kept ??= await openStore();
      await kept.get('k');
    }),
  );

  t.regex(error.message, /kept from an earlier simulation run, for get\('k'\)/);
});

test('real file I/O that is still pending at the end fails an otherwise passing seed', async (t) => {
  const error = await failureOf({}, (sim) =>
    sim.run('a', () => Promise.race([readFile(new URL(import.meta.url)), sleep(5_000)])),
  );

  t.regex(error.cause.message, /outside the simulation: file I\/O \(at checked/);
});

test('sometimes() counts the seeds that meet a condition, and fails the test if none does', async (t) => {
  const options = { seeds: 4, faults: 'none' } as const;

  const report = await simulate(options, ({ sometimes, seed }) => {
    sometimes('odd', seed % 2);
    sometimes('odd', false);
  });
  const error = await failureOf(options, ({ sometimes }) => sometimes('never', false));

  t.deepEqual(report.sometimes, { odd: 2 });
  t.regex(error.message, /^The sim\.sometimes\(\) condition 'never' was never true in 4 seeds/);
  await simulate({ seed: 2, faults: 'none' }, ({ sometimes }) => {
    sometimes('one seed need not meet it', false);
    for (const bad of [() => false, Promise.resolve(false)]) {
      assert.throws(() => sometimes('x', bad), { code: 'RAFT_INVALID_OPTION' });
    }
  });
});
