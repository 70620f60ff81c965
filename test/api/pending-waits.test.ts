/**
 * Tests that a thread or process stays alive while it waits on the store (for a watch, a lock or a
 * job result), and can exit afterwards.
 */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Worker } from 'node:worker_threads';
import test from 'ava';
import { createCluster, openStore } from '../../src/index.ts';
import { etcdOfFile, urlOf, withEtcd } from '../etcd/members.ts';
import { directoryOf } from '../support/directory.ts';
import { hangMs } from '../support/hang.ts';
import { slow } from '../support/slow.ts';

const etcd = etcdOfFile({ size: 1 });
const waits = ['watch', 'aborted watch', 'lock', 'result'];

/** Runs the fixture until it exits, and returns the waits that have ended. */
async function waitsEndedIn(...words: string[]): Promise<string[]> {
  const program = fileURLToPath(new URL('fixtures/waiter.ts', import.meta.url));
  const run = promisify(execFile)(process.execPath, [program, ...words], { timeout: hangMs });
  return (await run).stdout.trim().split('\n');
}

slow()(
  'a thread with a connected client stays alive until its waits finish, and then exits',
  async (t) => {
    t.deepEqual(await waitsEndedIn('thread'), waits);
  },
);

slow()(
  'a process that has called unref() stays alive until its waits finish, and then exits',
  async (t) => {
    t.deepEqual(await waitsEndedIn('embedded'), [...waits, 'event']);
  },
);

slow()(
  'a client process of a shared store stays alive until its waits finish, and then exits',
  async (t) => {
    const dataDir = directoryOf(t);
    await using _host = await openStore({ dataDir, shared: true, size: 1, threads: 0 });

    t.deepEqual(await waitsEndedIn('shared', dataDir), [...waits, 'event']);
  },
);

withEtcd(
  'a process that uses etcd stays alive until its waits finish, and then exits',
  async (t) => {
    t.deepEqual(await waitsEndedIn('etcd', urlOf(await etcd())), waits);
  },
);

test.serial(
  'a thread with an open watch stays alive until the cluster closes, and then exits',
  async (t) => {
    await using cluster = await createCluster({ size: 1, threads: 0 });
    const program = `
    const { parentPort, workerData } = require('node:worker_threads');
    import(${JSON.stringify(import.meta.resolve('../../src/index.ts'))}).then(async ({ connect }) => {
      const watch = (await connect(workerData)).watch('a');
      setTimeout(() => parentPort.postMessage('idle'), 100).unref();
      await watch.next().catch(({ code }) => process.exitCode = code === 'RAFT_STOPPED' ? 7 : 1);
    });`;
    const thread = new Worker(program, { eval: true, workerData: await cluster.port() });
    t.teardown(() => thread.terminate());

    thread.once('message', () => cluster.close());

    t.deepEqual(await once(thread, 'exit', { signal: AbortSignal.timeout(hangMs) }), [7]);
  },
);
