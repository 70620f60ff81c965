/**
 * Tests clients in the application's worker threads, and when a process with a cluster exits. A
 * thread opens a client by passing `connect()` a port, the object that `cluster.port()` returns.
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

const quick = { electionTimeout: { minMs: 100, maxMs: 200 }, heartbeatMs: 30 };
const fixture = (name: string): URL => new URL(`fixtures/${name}`, import.meta.url);
const run = promisify(execFile);

soak('clients in the threads of a Piscina pool talk to the nodes directly', async (t) => {
  await using cluster = await createCluster(quick);
  const pool = new Piscina({
    ...poolOptions(fixture('client-thread.ts')),
    minThreads: 2,
    maxThreads: 2,
  });
  try {
    const port = await cluster.port();
    const jobs = ['a', 'b', 'c', 'd'].map((name) => pool.run({ port, name, count: 300 }));

    t.deepEqual(await Promise.all(jobs), [300, 300, 300, 300]);
  } finally {
    await pool.destroy();
  }
  const { digest } = await cluster.waitForConverged();
  t.is(typeof digest, 'string');
  t.is((await cluster.inspect('n1')).keys, 1200);
});

soak(
  'creating a port for each of 1,100 requests does not exhaust the limited number of client ids',
  async (t) => {
    await using cluster = await createCluster(quick);
    const pool = new Piscina({
      ...poolOptions(fixture('request-thread.ts')),
      minThreads: 2,
      maxThreads: 2,
    });
    // More than there are ids for clients.
    const requests = 1_100;
    try {
      for (let at = 0; at < requests; at += 100) {
        const served = Array.from({ length: 100 }, async (_, more) => {
          const port = await cluster.port();
          return pool.run({ port, key: `${at + more}` });
        });
        await Promise.all(served);
      }
    } finally {
      await pool.destroy();
    }

    t.is((await cluster.inspect(await cluster.waitForLeader())).keys, requests);
  },
);

soak("killing a client's thread during its writes leaves the cluster healthy", async (t) => {
  await using cluster = await createCluster(quick);
  await cluster.waitForLeader();
  for (let round = 0; round < 3; round += 1) {
    const port = await cluster.port();
    const worker = new Worker(fixture('dies-with-client.ts'), {
      workerData: port,
    });
    t.deepEqual(await once(worker, 'message'), ['written']);
    await worker.terminate();
  }

  await cluster.set('k', 1);
  t.is(await cluster.get('from the thread'), 1);
  await cluster.waitForConverged();
});

soak('opening and closing 100 clients grows memory by less than 200 MiB', async (t) => {
  await using cluster = await createCluster(quick);
  const before = process.memoryUsage.rss();
  for (let round = 0; round < 100; round += 1) {
    const client = await connect(await cluster.port());
    await client.set('round', round);
    await client.close();
  }

  const grownMebibytes = (process.memoryUsage.rss() - before) / 2 ** 20;
  t.true(grownMebibytes < 200, `${grownMebibytes} MiB for 100 clients`);
});

soak('connect() with the port of a closed cluster fails with RAFT_STOPPED', async (t) => {
  const cluster = await createCluster(quick);
  const port = await cluster.port();
  await cluster.close();

  const late = await t.throwsAsync(connect(port));

  t.like(late, { code: 'RAFT_STOPPED', details: { outcome: 'rejected' } });
});

soak(
  'connecting to a port while its cluster closes either works or fails with RAFT_STOPPED',
  async (t) => {
    const cluster = await createCluster(quick);
    const ports = await Promise.all(Array.from({ length: 8 }, () => cluster.port()));
    const closing = cluster.close();
    const codes: string[] = [];
    for (const port of ports) {
      // If closing is slow, all earlier ports may work, so the last one waits for the close.
      if (port === ports.at(-1)) await closing;
      try {
        const client = await connect(port);
        await client.set('k', 1, { timeoutMs: 60_000 });
        codes.push('served');
      } catch (error) {
        codes.push((error as { code: string }).code);
      }
      await new Promise(setImmediate);
    }

    t.is(codes.at(-1), 'RAFT_STOPPED');
    t.deepEqual(
      [...new Set(codes)].filter((code) => code !== 'served'),
      ['RAFT_STOPPED'],
    );
  },
);

test.serial('a process exits on its own after it closes its cluster @slow', async (t) => {
  const { stdout } = await run(process.execPath, [
    fileURLToPath(fixture('embedding.ts')),
    'closes',
  ]);

  t.is(stdout, 'closed\n');
});

soak(
  'a process with an open cluster stays alive until its unawaited calls have finished',
  async (t) => {
    const { stdout } = await run(process.execPath, [
      fileURLToPath(fixture('embedding.ts')),
      'works-on',
    ]);

    t.is(stdout, 'read 1\n');
  },
);

soak('a process that throws while its cluster is open exits, along with its threads', async (t) => {
  const failed = await t.throwsAsync(
    run(process.execPath, [fileURLToPath(fixture('embedding.ts')), 'throws']),
  );

  t.regex(failed?.message ?? '', /the program failed/);
});
