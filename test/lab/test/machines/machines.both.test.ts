/**
 * Tests that `simulate()` detects and explains bugs in custom state machines, without false alarms
 * for correct ones. The state machines are in `fixtures/tables.ts`. The check replays the test's
 * commands on extra instances, with and without restoring a snapshot, and compares them.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Sim, simulate } from '../../../../src/lab/test/index.ts';
import { seedsOf } from '../../../support/seeds.ts';
import { sized, test, times } from '../../../support/soak.ts';
import { simulateEach } from '../many-seeds.ts';
import { failureOf } from '../programs.ts';
import { correct, wrong } from './fixtures/tables.ts';

let copies = 0;

/** Each call has its own copy of the module. */
function machinesOf(name: string) {
  copies += 1;
  return { table: new URL(`fixtures/tables.ts?table=${name}&copy=${copies}`, import.meta.url) };
}

/** Submits some commands and a query, and ignores their results and errors. */
async function fill(sim: Sim): Promise<void> {
  await sim.run('a', async (store) => {
    const table = store.machine('table');
    for (const command of [['c', 1], ['b', 2], ['d', -1], ['a', 4], ['c']]) {
      await table.submit(command).catch(() => {});
    }
    await table.query('total').catch(() => {});
  });
}

for (const [mistake, tables] of Object.entries(wrong)) {
  sized(
    `a buggy state machine fails on the first seed with the explanation "${mistake}" @slow`,
    async (t) => {
      for (const name of Object.keys(tables).slice(0, times(1, 9))) {
        for (const more of ([{ faults: 'none' }, {}] as const).slice(0, times(1, 2))) {
          const options = {
            machines: machinesOf(name),
            retry: true,
            seeds: 1,
            checkRepeat: false,
            ...more,
          };

          const { message, faults } = await failureOf(options, fill);

          const words = mistake.replaceAll('()', '\\(\\)');
          const expected = new RegExp(
            `^Seed 1 failed: The state machine 'table' (?:has a bug|failed): .*${words}`,
          );
          t.regex(message, expected, name);
          t.regex(message, /apply\(|before the first command/, name);
          t.deepEqual(faults, [], name);
          t.regex((await failureOf({ ...options, seed: 1 }, fill)).message, expected, name);
        }
      }
    },
  );
}

test('a single command on a single node is enough to detect a field that the snapshot omits', async (t) => {
  const stateMachine = machinesOf('a private counter in results').table;

  const options = { stateMachine, size: 1, faults: 'none', shrink: false } as const;
  const { cause } = await failureOf(options, (sim) => sim.cluster.submit(['a', 1]));

  t.is(cause.code, 'RAFT_BROKEN_INVARIANT');
  t.deepEqual(cause.message.split('\n  ').slice(1, 4), [
    "simulate() found this by replaying the test's commands on two instances.",
    "The second instance was recreated and restored a snapshot that the first took after apply([ 'a', 1 ]).",
    "Then, on the second instance, an additional apply([ 'a', 1 ]) returned 1, but should have returned 2.",
  ]);
});

test('a bug that only one of 200 commands triggers, and only in the third seed, is detected @slow', async (t) => {
  const options = { machines: machinesOf('a late check'), faults: 'none' } as const;

  const { seed, message } = await failureOf(options, async (sim) => {
    const table = sim.cluster.machine('table');
    const valueAt = (at) => (at === 70 && sim.seed === 3 ? -1 : at);
    await Promise.allSettled(
      Array.from({ length: 200 }, (_, at) => table.submit(['a', valueAt(at)])),
    );
  });

  t.is(seed, 3);
  t.regex(message, /skipped apply\(\[ 'a', -1 \]\)/);
});

sized('correct state machines pass every seed @slow', async (t) => {
  const seeds = seedsOf('simulated programs', { quick: 1, full: 100 });
  for (const name of Object.keys(correct)) {
    await t.notThrowsAsync(simulateEach({ seeds, machines: machinesOf(name) }, fill), name);
  }
});

test.serial(
  'a different iteration order or snapshot encoding causes one warning, but fails no seed @slow',
  async (t) => {
    const codes: string[] = [];
    const { emitWarning } = process;
    process.emitWarning = (_text, { code }) => void codes.push(code);
    t.teardown(() => Object.assign(process, { emitWarning }));

    await simulate({ seeds: 8, machines: machinesOf('reversed') }, fill);
    await simulate({ seeds: 2, machines: machinesOf('two forms') }, fill);

    t.deepEqual(codes, ['BALSA_MACHINE_ORDER', 'BALSA_MACHINE_ORDER']);
  },
);

test.serial(
  "a warning about a snapshot's encoding does not suppress the warning about iteration order @slow",
  async (t) => {
    const texts: string[] = [];
    const { emitWarning } = process;
    process.emitWarning = (text) => void texts.push(text);
    t.teardown(() => Object.assign(process, { emitWarning }));

    await simulate({ seeds: 8, machines: machinesOf('two forms, reversed') }, fill);

    t.is(texts.length, 2);
    t.regex(texts.join(), /v8\.serialize\(\), which produced different bytes/);
    t.regex(texts.join(), /in a different order after restore\(\)/);
  },
);

/** A machine without a state. */
function machineWith(head: string, query: string): URL {
  const source = `${head};
    export const createStateMachine = () =>
      ({ apply() {}, query: ${query}, snapshot: () => new Uint8Array(), restore() {} });`;
  return new URL(`data:text/javascript,${encodeURIComponent(source)}`);
}

/**
 * Counts the threads that `simulate` starts, with a new kind of command in each seed. A check uses
 * two threads, and a third if it suspects shared state.
 */
async function threadsFor(stateMachine: URL, seeds: number): Promise<number> {
  let threads = 0;
  const count = () => (threads += 1);
  process.on('worker', count);
  await simulate({ stateMachine, seeds, faults: 'none' }, async ({ cluster, seed }) => {
    await cluster.submit('new'.repeat(seed));
    await Promise.all(Array.from({ length: 16 }, (_, number) => cluster.query(number)));
  }).finally(() => process.off('worker', count));
  return threads;
}

test.serial(
  'a query with a random result is not mistaken for state that is shared between instances @slow',
  async (t) => {
    const head = `import { randomBytes, randomInt } from 'node:crypto'; const { random } = Math`;
    for (const toss of ['random() < 0.5', 'randomInt(2)', 'randomBytes(1)[0] % 2']) {
      t.is(await threadsFor(machineWith(head, `() => ${toss}`), 1), 2, toss);
    }
  },
);

test('divergence is detected even after all nodes have restarted from snapshots @slow', async (t) => {
  const options = { machines: machinesOf('a rare query'), faults: 'none', seeds: 1 } as const;

  const { message } = await failureOf(options, async (sim) => {
    await fill(sim);
    await sim.cluster.restart('all');
    const table = sim.cluster.machine('table');
    await Promise.all(Array.from({ length: 200 }, (_, number) => table.query(number)));
  });

  t.regex(
    message,
    /'table' has a bug: two nodes diverged after applying the same commands\.\n.*asked/,
  );
});

test('simulated nodes restart from snapshots, and send snapshots to a lagging follower @slow', async (t) => {
  const machines = machinesOf('spy');
  const { spied } = await import(machines.table.href);

  const { sometimes } = await simulate({ seeds: 8, machines, faults: 'none' }, async (sim) => {
    spied.length = 0;
    await fill(sim);
    assert(!spied.includes('install') && !spied.includes('restart'));
    sim.cluster.isolate('random follower');
    await fill(sim);
    sim.cluster.heal();
    await sleep(1_000);
    sim.sometimes('install', spied.includes('install'));
    await sim.cluster.restart('all');
    sim.sometimes('restart', spied.includes('restart'));
    assert.equal(await sim.cluster.machine('table').query('total'), 6);
  });

  t.true(sometimes.install >= 4 && sometimes.restart >= 4);
});

test('to save time, a state machine with a large state is not checked in every seed @slow', async (t) => {
  const machines = machinesOf('spy');
  const { spied } = await import(machines.table.href);
  const counts: number[] = [];

  await simulate({ seeds: 4, machines, faults: 'none', checkRepeat: false }, async (sim) => {
    counts.push(spied.splice(0).length);
    await sim.cluster.machine('table').submit(['k'.repeat(500_000), 1]);
    await sim.cluster.machine('table').submit(['a', sim.seed]);
  });

  t.true(counts[3] < counts[1] / 2, String(counts));
});
