/**
 * Tests that `simulate()` runs and checks a state machine that the application passes to
 * `openStore()` or `createCluster()`.
 */
import test from 'ava';
import { createCluster, openStore } from '../../../../src/index.ts';
import { byHand, failureOf } from '../programs.ts';

const tableOf = (name: string) => new URL(`fixtures/tables.ts?table=${name}`, import.meta.url);

test('a state machine passed to openStore() works without being passed to simulate() as well', async (t) => {
  const seen: unknown[] = [];

  const report = await byHand(
    (sim) =>
      sim.run('a', async () => {
        try {
          const store = await openStore('./data', { machines: { table: tableOf('plain') } });
          await store.machine('table').submit(['a', 5]);
          seen.push(await store.machine('table').query(null));
        } catch (error) {
          seen.push(error);
        }
      }),
    { seeds: 2 },
  );

  t.is(report.seeds, 2);
  t.deepEqual(seen, [5, 5]);
});

test('a buggy state machine in a second store fails the seed, even if the application catches its errors @slow', async (t) => {
  const { message } = await failureOf({ faults: 'none' }, async () => {
    await openStore({ machines: { table: tableOf('plain') } });
    await createCluster({ stateMachine: tableOf('an empty restore') })
      .then((cluster) => cluster.submit(['a', 1]))
      .catch(() => {});
  });

  t.regex(message, /^Seed 1 failed: The state machine has a bug: snapshot\(\) omits/);
});

test('opening a store with a different module under an existing state machine name fails the seed', async (t) => {
  const options = { machines: { table: tableOf('plain') }, faults: 'none', size: 1 } as const;

  const { cause } = await failureOf(options, () =>
    openStore({ machines: { table: tableOf('gzip') } }).catch(() => {}),
  );

  t.is(cause.code, 'RAFT_INVALID_OPTION');
  t.regex(cause.message, /cannot run or check .*table=gzip, because it already runs .*table=plain/);
});

test('a state machine module that does not exist fails with RAFT_MACHINE_FAILED', async (t) => {
  const stateMachine = new URL('absent.js', import.meta.url);

  await t.throwsAsync(
    byHand(() => openStore({ stateMachine }).catch(() => {})),
    { code: 'RAFT_MACHINE_FAILED', message: /Cannot load the state machine module/ },
  );
});
