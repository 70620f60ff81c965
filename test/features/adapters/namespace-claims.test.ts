/**
 * Tests that a second adapter without a `namespace` option is rejected, because it would share the
 * first one's keys by accident. An adapter that replaces an earlier one, for example after a module
 * is reloaded, is allowed. The adapters are the rate limiter, the unstorage driver and the Level
 * database.
 */
import { writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { runInThisContext } from 'node:vm';
import test, { type ExecutionContext } from 'ava';
import { rateLimit } from 'express-rate-limit';
import { RateLimitStore } from '../../../src/features/adapters/express-rate-limit.js';
import { BalsaLevel } from '../../../src/features/adapters/level/index.js';
import { balsaDriver } from '../../../src/features/adapters/unstorage/index.js';
import { openStore, type Store } from '../../../src/index.js';
import { directoryOf } from '../../support/directory.js';

const refused = { code: 'RAFT_INVALID_OPTION', message: /default namespace.*'namespace' option/ };
const small = { size: 1, threads: 0 };
const silent = { error() {}, warn() {} };

async function storeOf(t: ExecutionContext): Promise<Store> {
  const store = await openStore(small);
  t.teardown(() => store.close());
  return store;
}

/** Each function creates an adapter, and returns a function that increments a number in it. */
const kinds: Record<string, (store, options?: object, limit?: number) => () => Promise<number>> = {
  'rate limiter'(store, options, limit = 5) {
    const counts = new RateLimitStore(store, options);
    rateLimit({ store: counts, limit, passOnStoreError: true, logger: silent });
    return async () => (await counts.increment('ann')).totalHits;
  },
  'unstorage driver'(store, options) {
    const { getItem, setItem } = balsaDriver({ store, ...options });
    return async () => {
      await setItem('n', `${Number(await getItem('n')) + 1}`);
      return Number(await getItem('n'));
    };
  },
  'Level database'(store, options) {
    const db = new BalsaLevel(store, options);
    return async () => {
      await db.open().catch(({ cause }) => Promise.reject(cause));
      await db.put('n', `${Number((await db.get('n')) ?? 0) + 1}`);
      return Number(await db.get('n'));
    };
  },
};

let evaluations = 0;

/** Each function evaluates an expression, given as source text, in one kind of module. */
const loaders: Record<string, (file: string, body: string) => Promise<unknown>> = {
  async 'ES module'(file, body) {
    writeFileSync(`${file}.mjs`, `export default ${body};`);
    evaluations += 1;
    return (await import(`${pathToFileURL(file)}.mjs?t=${evaluations}`)).default;
  },
  async 'CommonJS module'(file, body) {
    const require = createRequire(file);
    writeFileSync(`${file}.cjs`, `module.exports = ${body};`);
    delete require.cache[require.resolve(`${file}.cjs`)];
    return require(`${file}.cjs`);
  },
  async script(file, body) {
    return runInThisContext(`(${body})`, { filename: `${file}.js` });
  },
  async 'generated function'(file, body) {
    return new Function(`return (${body});\n//# sourceURL=${encodeURI(file)}`)();
  },
};

for (const [kind, create] of Object.entries(kinds)) {
  test(`a second ${kind} without a namespace is rejected, and the first keeps working`, async (t) => {
    const [store, other] = [await storeOf(t), await storeOf(t)];
    const first = create(store);
    t.throws(() => create(store), refused);
    await t.throwsAsync(create(Promise.resolve(store))(), refused);
    await first();

    t.throws(() => create(store, {}, 1), refused);
    t.throws(() => [1, 2].map(() => create(other)), refused);
    t.is(await first(), 2);
  });

  test(`a second ${kind} is rejected when both are created in a loop that awaits`, async (t) => {
    const store = await storeOf(t);
    const loop = async () => {
      for (const _ of [1, 2]) (await Promise.resolve(create))(store);
    };

    await t.throwsAsync(loop, refused);
  });

  test(`a new ${kind} can be created for each request, and sees the earlier data`, async (t) => {
    const store = await storeOf(t);
    const handle = () => new Promise((done) => setImmediate(() => done(create(store)())));

    t.deepEqual([await handle(), await handle(), await handle()], [1, 2, 3]);
  });

  test(`if a startup loop creates and uses one ${kind} after another, the first one's later calls are rejected`, async (t) => {
    const store = await storeOf(t);
    globalThis[t.title] = () => create(store);
    t.teardown(() => delete globalThis[t.title]);
    const file = join(directoryOf(t), 'app.mjs');
    writeFileSync(
      file,
      `export const all = [];
      for (const at of [0, 1]) await (all[at] = globalThis[${JSON.stringify(t.title)}]())();`,
    );

    const { all } = await import(`${pathToFileURL(file)}`);

    await t.throwsAsync(all[0], refused);
    t.is(await all[1](), 3);
  });

  test(`a ${kind} with an explicit namespace shares keys only with others in that namespace`, async (t) => {
    const store = await storeOf(t);
    const counts: number[] = [];

    for (const options of [{}, ...['default', 'a', 'a'].map((namespace) => ({ namespace }))]) {
      counts.push(await create(store, options)());
    }

    t.deepEqual(counts, [1, 2, 1, 2]);
  });

  for (const [loader, load] of Object.entries(loaders)) {
    test(`a reloaded ${loader} can create its ${kind} again, but can't create two`, async (t) => {
      const store = await storeOf(t);
      const file = join(directoryOf(t), 'app');
      const name = JSON.stringify(t.title);
      globalThis[t.title] = () => create(store);
      t.teardown(() => delete globalThis[t.title]);
      const call = `globalThis[${name}]()`;

      t.is(await (await load(file, call))(), 1);
      t.is(await (await load(file, call))(), 2);
      t.is(await (await load(file, `/* an edit */\n${call}`))(), 3);
      await t.throwsAsync(load(file, `[1, 2].map(() => ${call})`), refused);
      await t.throwsAsync(load(`${file}-other`, call), refused);
    });
  }
}

test('a module that Next.js reloads in a different chunk can create its driver again', async (t) => {
  globalThis[t.title] = (store) => balsaDriver({ store });
  t.teardown(() => delete globalThis[t.title]);
  const store = await storeOf(t);
  const code = `(store) => globalThis[${JSON.stringify(t.title)}](store)`;

  for (const filename of [
    '/app/.next/dev/server/chunks/ssr/[root-of-the-server]__1._.js',
    'file:///app/.next/dev/server/chunks/%5Broot-of-the-server%5D__2._.js?id=lib/storage.js',
  ]) {
    t.notThrows(() => runInThisContext(code, { filename })(store));
  }
});

test('rate limiters with different windows need no namespace, but each needs a separate RateLimitStore', async (t) => {
  const store = await storeOf(t);
  const [minute, hour] = [60_000, 3_600_000].map((windowMs) => {
    const counts = new RateLimitStore(store);
    rateLimit({ windowMs, store: counts });
    return counts;
  });
  const again = (windowMs: number) => () => rateLimit({ windowMs, store: minute, logger: silent });

  t.throws(again(60_000), refused);
  t.throws(again(1_000), { code: refused.code, message: /separate RateLimitStore/ });
  await minute.increment('ann');
  t.like(await hour.increment('ann'), { totalHits: 1 });
  await t.notThrowsAsync(minute.resetKey('ann'));
});

test('disposing of a driver or closing a database frees the default namespace', async (t) => {
  const store = await storeOf(t);
  await balsaDriver({ store }).dispose();
  const closed = new BalsaLevel(store);
  await closed.open();
  await closed.close();

  t.notThrows(() => [balsaDriver({ store }), new BalsaLevel(store)]);
  t.like(await t.throwsAsync(closed.open()), { cause: { code: refused.code } });
});

test('a second driver for the same dataDir is rejected, unless the first was never used @slow', async (t) => {
  const options = { dataDir: directoryOf(t), storeOptions: small };
  balsaDriver(options);
  t.throws(() => balsaDriver({ ...options, dataDir: `${options.dataDir}/.` }), refused);
  await Promise.resolve();
  const data = balsaDriver(options);
  try {
    await data.setItem('order', 'paid');

    await t.throwsAsync(balsaDriver(options).clear(), refused);
    t.is(await data.getItem('order'), 'paid');
  } finally {
    await data.dispose();
  }
});
