/**
 * Tests that an option that selects where data lives, or secures a connection, may be omitted but
 * is rejected if it is `undefined`. `suite/arguments.ts` tests the same for the conditions of
 * writes. The file also tests the special directory name `':memory:'`, and directory names that are
 * probably mistakes.
 */
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { resolveEtcdOptions } from '../../src/etcd/options.ts';
import { RateLimitStore } from '../../src/features/adapters/express-rate-limit.ts';
import { SessionStore } from '../../src/features/adapters/express-session.ts';
import { BalsaLevel } from '../../src/features/adapters/level/index.ts';
import { createAdapter } from '../../src/features/adapters/socket-io/index.ts';
import { balsaDriver } from '../../src/features/adapters/unstorage/index.ts';
import { openCache } from '../../src/features/cache/index.ts';
import { openQueue } from '../../src/features/queue/index.ts';
import { connect, createCluster, openStore } from '../../src/index.ts';
import { dashboard } from '../../src/lab/live/index.ts';
import { withGetters } from '../support/odd-objects.ts';

const small = { size: 1, threads: 0 };
const code = 'RAFT_INVALID_OPTION';

/** Checks that `call` names the option in its error, however the value is missing. */
async function rejectsMissing(t: ExecutionContext, name: string, call: (options) => unknown) {
  const missing = { [name]: undefined };
  for (const options of [missing, withGetters(missing), { [name]: null }]) {
    const error = await t.throwsAsync(async () => call(options), { code }, `${call}`);
    t.is(error.details.option.split('.').at(-1), name, `${call}`);
  }
}

function enterEmptyDirectory(t: ExecutionContext): void {
  const [before, own] = [process.cwd(), mkdtempSync(join(tmpdir(), 'balsa-'))];
  process.chdir(own);
  t.teardown(() => {
    process.chdir(before);
    rmSync(own, { recursive: true });
  });
}

test.serial(
  'an undefined dataDir, restoreFrom or target is rejected instead of opening an in-memory store',
  async (t) => {
    for (const open of [openStore, createCluster]) {
      await rejectsMissing(t, 'dataDir', open);
      await rejectsMissing(t, 'restoreFrom', open);
      await t.throwsAsync(open(undefined), { code, message: /is undefined/ });
    }
    for (const args of [[undefined, small], [{ dataDir: undefined, shared: true }]]) {
      await t.throwsAsync(openStore(...args), { code, message: /':memory:'/ });
    }
  },
);

test.serial("':memory:' opens an empty store and creates no file", async (t) => {
  enterEmptyDirectory(t);
  const openers = [
    () => openStore(':memory:', small),
    () => openStore({ ...small, dataDir: ':memory:' }),
    () => createCluster({ ...small, dataDir: ':memory:' }),
  ];

  for (const open of openers) {
    await using store = await open();
    t.is(await store.increment('opened'), 1);
  }
  const driver = balsaDriver({ namespace: 'default', dataDir: ':memory:', storeOptions: small });
  await driver.setItem('a', '1', {});
  t.is(await driver.getItem('a', {}), '1');
  await driver.dispose();

  t.deepEqual(readdirSync('.'), []);
});

test.serial("':memory:' is rejected where a real directory is required", async (t) => {
  enterEmptyDirectory(t);
  const refusal = { code, message: /':memory:' cannot be used here/ };
  await using cluster = await createCluster({ ...small, dataDir: 'data' });

  await t.throwsAsync(openStore(':memory:', { shared: true }), refusal);
  await t.throwsAsync(openStore({ ...small, dataDir: { n1: ':memory:' } }), refusal);
  await t.throwsAsync(cluster.addNode('n2', { dataDir: ':memory:' }), refusal);

  t.false(existsSync(':memory:'));
});

test.serial(
  'a dataDir that is an etcd URL or comes from an unset variable is rejected, and nothing is created',
  async (t) => {
    enterEmptyDirectory(t);

    for (const dataDir of [
      'undefined',
      'undefined/data',
      './a/undefined',
      { n1: 'undefined/n1' },
    ]) {
      await t.throwsAsync(openStore({ ...small, dataDir }), { code, message: /is not set/ });
    }
    await t.throwsAsync(openStore({ dataDir: 'etcd://etcd.invalid' }), {
      code,
      message: /etcd URL/,
    });
    t.deepEqual(readdirSync('.'), []);

    mkdirSync('undefined');
    for (const path of ['undefined/data', 'undefined-2'])
      await (await openStore(path, small)).close();
  },
);

// Windows does not allow a colon in a file name.
if (process.platform !== 'win32') {
  test.serial(
    "openStore(':memory:') is rejected if a store directory with that name exists",
    async (t) => {
      enterEmptyDirectory(t);
      {
        await using store = await openStore('./:memory:', small);
        await store.set('a', 1);
      }

      await t.throwsAsync(openStore(':memory:', small), { code, message: /pass '\.\/:memory:'/ });

      await using store = await openStore('./:memory:', small);
      t.is(await store.get('a'), 1);
    },
  );
}

test.serial('undefined or null TLS, login and prefix options for etcd are rejected', async (t) => {
  for (const name of ['credentials', 'username', 'password', 'prefix', 'separateLocks']) {
    await rejectsMissing(t, name, resolveEtcdOptions);
  }
  for (const name of ['rootCertificate', 'certChain']) {
    await rejectsMissing(t, name, (credentials) => resolveEtcdOptions({ credentials }));
  }
});

test.serial(
  'queue and cache calls with an undefined tx, id or state option are rejected and change nothing',
  async (t) => {
    await using store = await openStore(small);
    const [queue, cache] = [openQueue(store, 'q'), openCache(store, 'c', { bytesMax: 2 ** 20 })];
    const { id } = await queue.add(1);
    await cache.set('a', 1, { tags: ['t'] });
    const changes = [
      (options) => queue.add(2, options),
      (options) => queue.addMany([2], options),
      (options) => queue.retry(id, options),
      (options) => queue.remove(id, options),
      (options) => queue.cancel(id, options),
      (options) => cache.delete('a', options),
      (options) => cache.invalidate('t', options),
    ];

    for (const change of changes) await rejectsMissing(t, 'tx', change);
    await rejectsMissing(t, 'id', (options) => queue.add(2, options));
    await rejectsMissing(t, 'state', (options) => queue.remove(id, options));

    await t.throwsAsync(queue.clear('failed'), { code, message: /deletes all jobs/ });

    t.like(await queue.counts(), { waiting: 1 });
    t.is(await cache.get('a'), 1);
  },
);

test.serial(
  'an undefined namespace, cluster name or dashboard access level is rejected',
  async (t) => {
    await using cluster = await createCluster(small);
    const adapters = [
      (options) => new SessionStore(cluster, options),
      (options) => new RateLimitStore(cluster, options),
      (options) => new BalsaLevel(cluster, options),
      (options) => createAdapter(cluster, options),
      (options) => balsaDriver({ store: cluster, namespace: options.namespace }),
    ];

    for (const adapter of adapters) await rejectsMissing(t, 'namespace', adapter);
    await rejectsMissing(t, 'name', connect);
    await rejectsMissing(t, 'access', (options) => dashboard(cluster, options));
  },
);

test.serial('an undefined default TTL of an unstorage driver is rejected', async (t) => {
  await using store = await openStore(small);

  await rejectsMissing(t, 'ttl', ({ ttl }) => balsaDriver({ store, namespace: 'carts', ttl }));
});

test.serial('an undefined group, work limit, cache TTL or tag list is rejected', async (t) => {
  await using store = await openStore(small);
  const bytesMax = 2 ** 20;
  const [queue, cache] = [
    openQueue(store, 'q'),
    openCache(store, 'c', { bytesMax, ttlMs: 60_000 }),
  ];
  const adds = [
    (options) => queue.add(1, options),
    (options) => queue.addMany([1], options),
    (options) => queue.schedule('daily', '0 0 * * *', options),
  ];

  for (const add of adds) {
    await t.throwsAsync(add({ group: undefined }), { code, message: /group: null/ });
    await add({ group: null });
  }
  for (const name of ['activeMax', 'startsMax']) {
    await rejectsMissing(t, name, (limits) => queue.setLimits(limits));
  }
  t.throws(() => openCache(store, 'd', { bytesMax, ttlMs: undefined }), { code });
  for (const name of ['ttlMs', 'tags']) {
    await rejectsMissing(t, name, (options) => cache.set('a', 1, options));
    await rejectsMissing(t, name, (options) => cache.getOrLoad('a', () => 1, options));
  }

  t.like((await queue.jobs('waiting')).jobs, [{ group: undefined }, { group: undefined }]);
  t.is(await cache.get('a'), undefined);
  t.true(await cache.set('a', 1, { ttlMs: Infinity, tags: [] }));
});
