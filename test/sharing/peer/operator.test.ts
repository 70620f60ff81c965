/**
 * Tests `openAsOperator()`, with which CLI commands open a data directory. The result, an operator,
 * connects to the application if one is running. Otherwise it runs the nodes itself, but hands them
 * over as soon as an application starts.
 */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { createCluster } from '../../../src/cluster/create-cluster.ts';
import { openAsOperator } from '../../../src/cluster/shared/operator.ts';
import { openStore } from '../../../src/open-store.ts';
import { directoryOf } from '../../support/directory.ts';

test('an operator hosts a closed directory, hands it over to an application, and keeps its lock and watch', async (t) => {
  const dataDir = directoryOf(t);
  const options = { dataDir, requestTimeoutMs: 60_000 };
  await (await createCluster({ ...options, size: 1 })).close();
  const operator = await openAsOperator(dataDir, { timeoutMs: 60_000 });
  const { token } = await operator.store.lock('deploy', { ttlMs: 50 });
  const changes = operator.store.watch('a');
  t.true(operator.isHost);

  const cluster = await createCluster(options);
  await cluster.set('a', 1);

  t.false(operator.isHost);
  t.like((await changes.next()).value?.changes[0], { key: 'a', value: 1 });
  t.deepEqual(await cluster.locks(), [{ name: 'deploy', token, waiters: 0 }]);
  await operator.close();
  await cluster.close();
  t.deepEqual(readdirSync(dataDir), ['n1']);
});

test.serial(
  'an operator can open a store with a path for each node through any one of those paths @slow',
  async (t) => {
    const root = directoryOf(t);
    const dataDir = { n1: join(root, 'one'), n2: join(root, 'other') };
    const store = await openStore({ dataDir, size: 2, shared: true, requestTimeoutMs: 60_000 });
    await store.set('a', 1);

    const operator = await openAsOperator(dataDir.n2, { timeoutMs: 60_000 });

    t.is(await operator.store.get('a'), 1);
    await operator.close();
    await store.close();
    await using later = await openAsOperator(dataDir.n1, { timeoutMs: 60_000 });
    t.is(await later.store.get('a'), 1);
  },
);
