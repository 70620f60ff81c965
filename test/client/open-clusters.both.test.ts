/**
 * Tests `connect()` without arguments or with only options, which lets any thread find a cluster in
 * the same process, without being passed a port from `cluster.port()`.
 */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Worker } from 'node:worker_threads';
import { Piscina } from 'piscina';
import { poolOptions } from '../../src/built-file.ts';
import { connect, createCluster } from '../../src/index.ts';
import { soak, test } from '../support/soak.ts';

const quick = { size: 1 };
const fixture = new URL('fixtures/finds-cluster.ts', import.meta.url);
const root = fileURLToPath(new URL('../../', import.meta.url));

soak(
  'connect() finds the cluster from Piscina workers and from nested worker threads',
  async (t) => {
    await using cluster = await createCluster(quick);
    const pool = new Piscina({ ...poolOptions(fixture), minThreads: 2, maxThreads: 2 });
    try {
      await Promise.all(['a', 'b', 'c', 'd'].map((key) => pool.run(key)));
    } finally {
      await pool.destroy();
    }
    await once(new Worker(fixture, { workerData: { within: 2 } }), 'exit');

    t.deepEqual(await cluster.getMany(['a', 'd', 'from within']), [1, 1, 1]);
  },
);

soak('after a cluster closes, connect() in a pooled worker finds the next cluster', async (t) => {
  // Between two tasks the thread is blocked, so no message tells it that its cluster is closed.
  const pool = new Piscina({ ...poolOptions(fixture), minThreads: 1, maxThreads: 1 });
  t.teardown(() => pool.destroy());

  for (const key of ['first', 'second']) {
    await using cluster = await createCluster(quick);
    await pool.run(key);
    t.is(await cluster.get(key), 1);
  }
});

test.serial(
  "handles from connect() share the thread's client, and closing one does not affect the others",
  async (t) => {
    await using cluster = await createCluster(quick);
    const [first, second] = await Promise.all([connect(), connect()]);
    await first.set('k', 1);

    await first.close();

    await t.throwsAsync(first.get('k'), { code: 'RAFT_STOPPED' });
    t.is(await second.get('k'), 1);
    t.is(await cluster.get('k'), 1);
    t.deepEqual(second.counters, cluster.client.counters);
  },
);

test.serial(
  'with several clusters, connect() selects one by name, and fails if no name is given',
  async (t) => {
    await using _ = await createCluster({ ...quick, name: 'orders' });
    const sessions = await createCluster({ ...quick, name: 'sessions' });
    await sessions.set('k', 'of the sessions');

    t.is(await (await connect({ name: 'sessions' })).get('k'), 'of the sessions');
    await t.throwsAsync(connect(), {
      code: 'RAFT_INVALID_OPTION',
      message: /^connect\(\) found 2 matching clusters in this process \(orders, sessions\)/,
    });
    await sessions.close();
    t.is(await (await connect()).get('k'), undefined);
  },
);

test.serial(
  'connect() waits for a cluster to be created, until its timeout or abort signal',
  async (t) => {
    const early = connect();
    const limited = connect({ name: 'nobody', timeoutMs: 50 });
    const aborted = connect({ name: 'nobody', signal: AbortSignal.abort(new Error('enough')) });
    await using cluster = await createCluster(quick);

    await (await early).set('k', 1);

    t.is(await cluster.get('k'), 1);
    await t.throwsAsync(limited, {
      code: 'RAFT_TIMEOUT',
      message: /createCluster\({ name: 'nobody'/,
    });
    await t.throwsAsync(aborted, { message: 'enough' });
  },
);

soak(
  'connect() finds a cluster created in a worker, and calls fail with RAFT_STOPPED once that worker is killed',
  async (t) => {
    const thread = new Worker(fixture, { workerData: { creates: 'elsewhere' } });
    await once(thread, 'message');
    const store = await connect();
    t.is(await store.get('made in'), 'a thread');

    await thread.terminate();

    // A read may still find the last value in shared memory, but a write notices the exit.
    await t.throwsAsync(store.set('made in', 'vain'), { code: 'RAFT_STOPPED' });
    await t.throwsAsync(store.get('made in'), { code: 'RAFT_STOPPED' });
    await t.throwsAsync(connect({ timeoutMs: 100 }), { code: 'RAFT_TIMEOUT' });
  },
);

soak('ES modules and CommonJS share the client, and the process exits on its own', async (t) => {
  const program = `
    import { createRequire } from 'node:module';
    import { connect, createCluster } from 'balsa';
    const cluster = await createCluster({ size: 1 });
    const other = createRequire(import.meta.url)('balsa');
    const [a, b] = [await connect(), await other.connect()];
    await a.set('k', 1);
    await cluster.client.get('k');
    console.log(other.connect !== connect, b.counters.attempts === a.counters.attempts);
    await cluster.close();`;

  const { stdout } = await promisify(execFile)(
    process.execPath,
    ['--input-type=module', '-e', program],
    { cwd: root, timeout: 30_000 },
  );

  t.is(stdout, 'true true\n');
});

soak('another version of balsa in the process does not find the cluster', async (t) => {
  await using _ = await createCluster(quick);
  // The tests run another build than users do.
  const other = await import(new URL('../../lib/src/index.js', import.meta.url).href);

  await t.throwsAsync(other.connect({ timeoutMs: 100 }), { code: 'RAFT_TIMEOUT' });
});
