/**
 * Tests `createTestCluster()`, which creates a cluster with a unique name and closes it when the
 * test ends.
 */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { connect } from '../../../src/index.ts';
import { createTestCluster } from '../../../src/lab/test/test-cluster.ts';
import { soak, test } from '../../support/soak.ts';

const library = new URL('../../../src/index.ts', import.meta.url).href;
const options = { threads: 0, requestTimeoutMs: 60_000 };

soak(
  'connect() finds a test cluster only by its full generated name, even from another thread',
  async (t) => {
    const cluster = await createTestCluster({ ...options, name: 'orders', teardown: t });
    const twin = await createTestCluster({ ...options, name: 'orders', teardown: t.teardown });
    await cluster.set('whose', cluster.options.name ?? '');
    await twin.set('whose', twin.options.name ?? '');
    const code = `
    const { parentPort, workerData: { name, library } } = require('node:worker_threads');
    import(library).then(async ({ connect }) => {
      const whose = (options) => connect(options).then((store) => store.get('whose'));
      const found = await whose({ name, timeoutMs: 60000 });
      const others = [{ timeoutMs: 20 }, { name: 'orders', timeoutMs: 20 }];
      const ends = others.map((one) => whose(one).catch(({ code }) => code));
      parentPort.postMessage([found, String(await Promise.all(ends))]);
    });`;
    const { name } = cluster.options;
    const worker = new Worker(code, { eval: true, workerData: { name, library } });
    t.teardown(() => worker.terminate());

    const [[found, others]] = await once(worker, 'message');

    t.is(found, name);
    t.is(others, 'RAFT_TIMEOUT,RAFT_TIMEOUT');
    await t.throwsAsync(connect({ timeoutMs: 20 }), { code: 'RAFT_TIMEOUT' });
    await t.throwsAsync(connect({ name: 'orders', timeoutMs: 20 }), { code: 'RAFT_TIMEOUT' });
  },
);

test('a test cluster and its clients are closed by a teardown, after or onTestFinished hook', async (t) => {
  for (const hook of ['teardown', 'after', 'onTestFinished']) {
    // As in Vitest, the context is a function. As in node:test, the hook needs its `this`.
    const context = Object.assign(() => t.fail(), {
      close: async () => {},
      [hook](close: () => Promise<void>) {
        this.close = close;
      },
    });
    const cluster = await createTestCluster({ ...options, teardown: context });
    const client = await cluster.connect('worker');

    await context.close();

    t.is(client.id, 'worker');
    await t.throwsAsync(cluster.get('a'), { code: 'RAFT_STOPPED' });
    await t.throwsAsync(client.set('a', 1), { code: 'RAFT_STOPPED' });
  }
});

test('a test cluster is closed even if its test finishes while it is starting', async (t) => {
  let close = async (): Promise<void> => {};
  const opening = createTestCluster({ ...options, teardown: (given) => (close = given) });

  await close();

  await t.throwsAsync((await opening).get('a'), { code: 'RAFT_STOPPED' });
});

test('createTestCluster rejects invalid options and an unbound teardown hook', async (t) => {
  const unbound = function (this: { hooks: unknown[] }) {
    this.hooks.push(1);
  };

  for (const given of [null, { teardown: {} }, { teardown: unbound }, { name: '' }, { sice: 3 }]) {
    await t.throwsAsync(createTestCluster(given as never), { code: 'RAFT_INVALID_OPTION' });
  }
});
