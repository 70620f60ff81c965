/**
 * Tests the BALSA_ONCE_RECORDS process warning, which is emitted when idempotency records (the
 * stored results of calls with `once`) use half of the space available to them. Records share the
 * store's space with other data, except those of `submit()` calls, which have a separate allowance.
 */
import { setImmediate } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import { createCluster, onceRange, openStore } from '../../../src/index.ts';
import { balsaHere } from '../../cli/in-process.ts';
import { directoryOf } from '../../support/directory.ts';
import { until } from '../../support/until.ts';

const stateMachine = new URL('../fixtures/ticket-machine.ts', import.meta.url);
const storeBytesMax = 2 ** 16;
const small = { size: 1, threads: 0, storeBytesMax, requestTimeoutMs: 60_000 } as const;
const advice = /calls per second × TTL in seconds × bytes per record.*once: \{ key, ttlMs \}/;

/** Collects the messages of the warning instead of printing them. */
function warningsOf(t: ExecutionContext): string[] {
  const messages: string[] = [];
  const { emitWarning } = process;
  process.emitWarning = (message, options) => {
    if (options?.code === 'BALSA_ONCE_RECORDS') messages.push(message);
    else emitWarning(message, options);
  };
  t.teardown(() => Object.assign(process, { emitWarning }));
  return messages;
}

/** The current and the largest number of records, according to a warning. */
function countsIn(message: string): number[] {
  return /(\d+) of about (\d+) records/.exec(message).slice(1).map(Number);
}

/** Leaves a record of about 1 kB, so about 64 of them fill the small store. */
function write(store, id: number, ttlMs?: number): Promise<unknown> {
  return store.set('key', 1, { once: { key: `${id}`.padEnd(900, '.'), ttlMs } });
}

async function writeMany(store, count: number, ttlMs?: number): Promise<void> {
  for (let id = 0; id < count; id += 1) await write(store, id, ttlMs);
}

/** Repeats a call until the store rejects it. */
async function fill(call: (id: number) => Promise<unknown>) {
  for (let count = 0; count < 10_000; count += 1) {
    try {
      await call(count);
    } catch (error) {
      if (error.code !== 'RAFT_OVERLOADED') throw error;
      return { count, message: error.message };
    }
  }
  throw new Error('the store never filled up');
}

/** The leader checks the records whenever it admits a write, and reports before it responds. */
async function flushWarnings(store): Promise<void> {
  await store.delete('absent');
  await store.delete('absent');
  await setImmediate();
}

/** Asserts that the only warning came at half of the records that turned out to fit. */
function assertWarnedAtHalf(t: ExecutionContext, warnings: string[], fitting: number): void {
  t.is(warnings.length, 1);
  const [count, countMax] = countsIn(warnings[0]);
  // The limit in the log moves in steps of 1/64, and the last record may cross it.
  const tolerance = 1 + fitting / 32;
  t.true(Math.abs(countMax - fitting) <= tolerance, `predicted ${countMax}, but ${fitting} fit`);
  t.true(Math.abs(count - fitting / 2) <= tolerance, `warned at ${count} of ${fitting}`);
}

test.serial(
  'the warning is emitted when records use half of their space, with the same advice as the error when it is full',
  async (t) => {
    const warnings = warningsOf(t);
    await using cluster = await createCluster(small);
    const events: string[] = [];
    cluster.onAny(({ kind, resource }) => resource && events.push(`${kind} ${resource}`));

    const { count, message } = await fill((id) => write(cluster, id));

    assertWarnedAtHalf(t, warnings, count);
    t.regex(warnings[0], advice);
    const [sizing] = /The space for idempotency records is .*/s.exec(warnings[0]);
    t.true(message.includes(sizing));
    t.deepEqual(events, ['store-nearly-full bytes']);
  },
);

test.serial(
  "other data reduces the records' space, and an earlier store-nearly-full event does not suppress the warning",
  async (t) => {
    const warnings = warningsOf(t);
    await using cluster = await createCluster({ ...small, storeBytesMax: 4 * storeBytesMax });
    const nearlyFull = cluster.once('store-nearly-full', { signal: AbortSignal.timeout(60_000) });
    await cluster.set('other', new Uint8Array(0.81 * 4 * storeBytesMax));
    await nearlyFull;

    const { count } = await fill((id) => write(cluster, id));

    assertWarnedAtHalf(t, warnings, count);
  },
);

test.serial('a few records in a store that other data fills cause no warning', async (t) => {
  const warnings = warningsOf(t);
  await using cluster = await createCluster(small);
  await writeMany(cluster, 3);

  await fill((id) => cluster.set(`other/${id}`, new Uint8Array(2_000)));
  await flushWarnings(cluster);

  t.deepEqual(warnings, []);
});

test.serial('records with a short TTL expire instead of filling the store @slow', async (t) => {
  const warnings = warningsOf(t);
  await using cluster = await createCluster(small);

  // In total, these are more records than fit.
  for (let round = 0; round < 5; round += 1) {
    await writeMany(cluster, 20, 1);
    await until(async () => (await cluster.count(onceRange)) === 0);
  }

  t.deepEqual(warnings, []);
});

test.serial(
  'the warning also comes at half capacity for submit() records, which have separate space @slow',
  async (t) => {
    const warnings = warningsOf(t);
    await using cluster = await createCluster({ ...small, stateMachine, dataDir: directoryOf(t) });

    const { count, message } = await fill((id) => cluster.submit(500_000, { once: `${id}` }));

    assertWarnedAtHalf(t, warnings, count);
    t.regex(message, advice);
  },
);

test.serial('in a container, the memory overhead of each record counts @slow', async (t) => {
  const warnings = warningsOf(t);
  const { constrainedMemory } = process;
  process.constrainedMemory = () => 192 * 2 ** 20;
  t.teardown(() => Object.assign(process, { constrainedMemory }));
  const options = { ...small, storeBytesMax: undefined, stateMachine, dataDir: directoryOf(t) };
  await using cluster = await createCluster({ ...options, syncPolicy: 'none' });

  const { count } = await fill((round) =>
    Promise.all(
      Array.from({ length: 500 }, (_, id) => cluster.submit(200, { once: `${round}/${id}` })),
    ),
  );

  assertWarnedAtHalf(t, warnings, 500 * count);
});

test.serial(
  'the warning is not repeated after leader changes, restarts or crossing the threshold again @slow',
  async (t) => {
    const warnings = warningsOf(t);
    await using cluster = await createCluster({ ...small, size: 3 });
    await writeMany(cluster, 40);
    await until(() => warnings.length > 0);

    for (const id of ['n1', 'n2', 'n3']) {
      await cluster.restart(id);
      await flushWarnings(cluster);
    }
    await cluster.delete(onceRange);
    await writeMany(cluster, 40);
    await flushWarnings(cluster);

    t.is(warnings.length, 1);
  },
);

for (const shared of [false, true]) {
  test.serial(
    `a reopened store emits the warning at startup, before any write (shared: ${shared}) @slow`,
    async (t) => {
      const warnings = warningsOf(t);
      const options = { ...small, shared, dataDir: directoryOf(t) };
      {
        await using store = await openStore(options);
        await writeMany(store, 40);
        await until(() => warnings.length === 1);
      }

      await using _reopened = await openStore(options);

      await until(() => warnings.length === 2);
      t.is(countsIn(warnings[1])[0], 40);
    },
  );
}

test.serial('records that expired while the store was closed cause no warning @slow', async (t) => {
  const warnings = warningsOf(t);
  const options = { ...small, dataDir: directoryOf(t) };
  {
    await using store = await openStore(options);
    await writeMany(store, 40, 3_600_000);
    await until(() => warnings.length === 1);
  }
  const { now } = Date;
  Date.now = () => now() + 2 * 3_600_000;
  t.teardown(() => Object.assign(Date, { now }));

  await using reopened = await openStore(options);
  await flushWarnings(reopened);

  t.is(await reopened.count(onceRange), 0);
  t.is(warnings.length, 1);
});

test.serial('a CLI command that opens a closed directory does not warn @slow', async (t) => {
  const warnings = warningsOf(t);
  const dataDir = directoryOf(t);
  {
    await using store = await openStore({ ...small, dataDir });
    await writeMany(store, 40);
    await until(() => warnings.length === 1);
  }

  const { exitCode } = await balsaHere(['delete', 'key', '--data-dir', dataDir]);

  t.deepEqual([exitCode, warnings.length], [0, 1]);
});
