/**
 * Tests the `machines` option, which runs several named state machines next to the key-value store.
 */
import { type ClusterOptions, connect, createCluster } from '../../../src/index.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';

const quick = { electionTimeout: { minMs: 100, maxMs: 200 }, heartbeatMs: 30 };
const ledger = new URL('../fixtures/ledger-machine.ts', import.meta.url);
const add = (by: number) => ({ kind: 'add', by });

test.serial(
  'named state machines, the default one and the key-value store each keep separate state',
  async (t) => {
    await using cluster = await createCluster({
      ...quick,
      machines: { in: ledger, out: ledger },
      stateMachine: ledger,
    });
    await using client = await connect(await cluster.port());

    const [stored] = await Promise.all([
      cluster.set('in', 'a key'),
      cluster.machine('in').submit(add(1)),
      client.machine('in').submit(add(2)),
      cluster.machine('out').submit(add(10)),
      cluster.submit(add(100)),
    ]);

    t.like(await client.machine('in').query('state'), { total: 3, entries: 2 });
    t.like(await client.machine('out').query('state'), { total: 10, entries: 1 });
    t.like(await client.query('state'), { total: 100, entries: 1 });
    t.is(await client.get('in'), 'a key');
    // Commands of a machine change no key, so they take no revision.
    t.is((await cluster.set('k', 1)).revision, stored.revision + 1);
    await cluster.waitForConverged();
  },
);

test.serial('an unknown state machine is rejected with an error that names it', async (t) => {
  await using cluster = await createCluster({
    ...quick,
    size: 1,
    machines: { in: ledger },
    threads: 0,
  });

  const missing = {
    code: 'RAFT_WRONG_MACHINE',
    message: /^Unknown state machine 'out'\. Expected 'in'\.$/,
  };
  t.throws(() => cluster.machine('out'), missing);
  await t.throwsAsync(cluster.submit(1), {
    code: 'RAFT_WRONG_MACHINE',
    message: /without the 'stateMachine' option/,
  });
});

soak('every node gives a state machine the same timestamps and random numbers', async (t) => {
  const source = `export function createStateMachine() {
    let drawn = [];
    return {
      apply(command, index, context) {
        drawn.push([context.nowMs, context.random(), context.random()]);
        return drawn.at(-1);
      },
      query: () => drawn,
      snapshot: () => Buffer.from(JSON.stringify(drawn)),
      restore: (snapshot) => { drawn = JSON.parse(Buffer.from(snapshot)); },
    };
  }`;
  const dice = new URL(`data:text/javascript,${encodeURIComponent(source)}`);
  await using cluster = await createCluster({ ...quick, machines: { dice } });

  const calls = Array.from({ length: 20 }, () => cluster.machine('dice').submit('draw'));
  const drawn = (await Promise.all(calls)).map(({ result }) => result as readonly number[]);

  const numbers = drawn.flatMap(([, ...each]) => each);
  t.is(new Set(numbers).size, 40);
  t.true(numbers.every((number) => number >= 0 && number < 1));
  const times = drawn.map(([nowMs = 0]) => nowMs);
  t.deepEqual(times.toSorted(), times);
  t.true(Math.abs((times[0] ?? 0) - Date.now()) < 60_000);
  // The nodes compare the state of the machine, too.
  await cluster.waitForConverged();
});

soak(
  'state machines are restored from snapshots, and one can be added later but not omitted',
  async (t) => {
    const options: ClusterOptions = {
      ...quick,
      dataDir: directoryOf(t),
      entryBytesMax: 4096,
      checkpointBytes: 4096,
    };
    {
      await using cluster = await createCluster(options);
      await cluster.set('k', 1);
    }
    {
      await using cluster = await createCluster({ ...options, machines: { in: ledger } });
      for (let round = 0; round < 10; round += 1) {
        const calls = Array.from({ length: 40 }, () => cluster.machine('in').submit(add(1)));
        await Promise.all([cluster.set('k', round), ...calls]);
      }
      await cluster.waitForConverged();
      // A trimmed log proves that a snapshot was taken.
      for (const { firstLogIndex } of cluster.status().nodes) t.true(firstLogIndex > 1);
    }
    {
      const machines = { in: ledger, out: ledger };
      await using cluster = await createCluster({ ...options, machines });
      t.like(await cluster.machine('in').query('state'), { total: 400, entries: 400 });
      t.like((await cluster.machine('out').submit(add(1))).result, { total: 1 });
      t.is(await cluster.get('k'), 9);
      await cluster.waitForConverged();
    }

    await t.throwsAsync(createCluster({ ...options, machines: { out: ledger } }), {
      code: 'RAFT_WRONG_MACHINE',
      message: /with the state machine 'in', but this cluster has no such state machine/,
    });
  },
);
