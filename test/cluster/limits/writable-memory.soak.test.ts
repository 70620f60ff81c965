/**
 * Tests that a cluster maps little writable memory. Linux starts a child process only if memory and
 * swap could hold a copy of all writable mappings. The test has a file, and so a process, to
 * itself.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { Worker } from 'node:worker_threads';
import test from 'ava';
import { connect, createCluster } from '../../../src/index.ts';

/** Returns the MiB of private mappings that this process can write to. */
function writableMebibytes(): number {
  const mappings = readFileSync('/proc/self/maps', 'utf8').matchAll(/^(\w+)-(\w+) .w.p/gm);
  const sizes = [...mappings].map(([, from = '', to = '']) => {
    return Number.parseInt(to, 16) - Number.parseInt(from, 16);
  });
  return sizes.reduce((sum, size) => sum + size, 0) / 2 ** 20;
}

async function writableOfThreads(count: number): Promise<number> {
  const before = writableMebibytes();
  const threads = Array.from(
    { length: count },
    () => new Worker('setInterval(() => {}, 10)', { eval: true }),
  );
  await Promise.all(threads.map((thread) => once(thread, 'online')));
  const used = writableMebibytes() - before;
  await Promise.all(threads.map((thread) => thread.terminate()));
  return used;
}

const linuxTest = process.platform === 'linux' ? test : test.skip;

linuxTest(
  'an empty cluster maps at most 256 MiB of writable memory, and each client at most 4 MiB',
  async (t) => {
    const ofThreads = await writableOfThreads(3);
    const before = writableMebibytes();
    await using cluster = await createCluster();
    await cluster.set('k', 1);
    const ofCluster = writableMebibytes() - before - ofThreads;
    t.true(ofCluster <= 256, `${ofCluster} MiB`);

    const withCluster = writableMebibytes();
    const clients = 50;
    for (let at = 0; at < clients; at += 1) await connect(await cluster.port());
    const ofClient = (writableMebibytes() - withCluster) / clients;
    t.true(ofClient <= 4, `${ofClient} MiB`);

    // The rings grow with what they carry.
    const value = 'x'.repeat(500_000);
    await Promise.all(Array.from({ length: 8 }, (_, at) => cluster.set(`large ${at}`, value)));
    t.is(await cluster.get('large 7'), value);
  },
);
