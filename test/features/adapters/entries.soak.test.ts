/**
 * Tests the adapters' entry points in the built package: loading them, mixing CommonJS and ES
 * modules, their size, and their types.
 */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { link, root, run, unpacked } from '../../package/project.ts';

/** Each entry point, its main export, and the peer dependency that it loads. */
const entries = [
  ['express-rate-limit', 'RateLimitStore', undefined],
  ['express-session', 'SessionStore', 'express-session'],
  ['keyv', 'KeyvStore', undefined],
  ['level', 'BalsaLevel', 'abstract-level'],
  ['fastify-session', 'FastifySessionStore', undefined],
  ['unstorage', 'balsaDriver', undefined],
  ['socket.io', 'createAdapter', 'socket.io-adapter'],
] as const;

function evaluate(cwd: string, code: string) {
  const head = `const require = (await import('node:module')).createRequire(process.cwd() + '/');`;
  // Like Jest, Node.js cannot require an ES module with this flag.
  const flags = ['--no-experimental-require-module', '--input-type=module'];
  return run(cwd, process.execPath, ...flags, '-e', head + code);
}

test("balsa loads without any framework installed, and an adapter's error names its missing dependency", async (t) => {
  const cwd = await unpacked(t);

  for (const load of ['require', 'await import']) {
    const tries = ['', ...entries.map(([entry]) => `/${entry}`)].map((path) => {
      return `try { ${load}('balsa${path}'); console.log('loaded'); }
        catch ({ message }) { console.log(/^Cannot find \\w+ '(.*?)'/.exec(message)[1]); }`;
    });
    const { stdout } = await evaluate(cwd, tries.join('\n'));

    const expected = ['loaded', ...entries.map(([, , peer = 'loaded']) => peer)];
    t.deepEqual(stdout.trim().split('\n'), expected);
  }
});

test('a socket.io-adapter that is too old is rejected with an error that names it', async (t) => {
  const cwd = await unpacked(t, {
    'node_modules/socket.io-adapter/package.json': '{ "version": "2.5.3" }',
    'node_modules/socket.io-adapter/index.js': 'exports.Adapter = class {};',
  });

  for (const load of ['require', 'await import']) {
    const code = `try { ${load}('balsa/socket.io'); } catch (e) { console.log(e.code, e.message); }`;
    const { stdout } = await evaluate(cwd, code);

    t.regex(
      stdout,
      /^RAFT_INVALID_OPTION The installed socket.io-adapter package is too old.*2\.5\.4.*npm install/,
    );
  }
});

test('an adapter loaded with require() works on a store loaded with import, and vice versa', async (t) => {
  const names = JSON.stringify(entries);
  const { stdout } = await evaluate(
    root,
    `const load = (name) => import(name);
    for (const [one, other] of [[require, load], [load, require]]) {
      const { openStore, RaftError } = await one('balsa');
      const store = await openStore({ threads: 0, codec: 'bytes', requestTimeoutMs: 60000 });
      const made = [];
      for (const [entry, name] of ${names}) {
        const Adapter = (await other('balsa/' + entry))[name];
        try { new Adapter(7); } catch (error) { console.log(error instanceof RaftError); }
        const options = entry.endsWith('session') ? {} : { namespace: 'default' };
        made.push(entry === 'unstorage' ? new Adapter({ store, ...options }) : new Adapter(store, options));
      }
      const [limiter, sessions, keyv, db, fastify, driver, adapter] = made;
      limiter.init({ windowMs: 60000 });
      await Promise.all([limiter.increment('k'), sessions.set('k', {}), keyv.set('k', 'v')]);
      await db.put('k', 'v');
      await Promise.all([fastify.set('f', {}), driver.setItem('k', 'v')]);
      const prefixes = ['express-rate-limit/', 'express-session/', 'keyv/', 'level/', 'unstorage/'];
      const counts = await Promise.all(prefixes.map((prefix) => store.count({ prefix })));
      console.log(counts.reduce((sum, count) => sum + count) === 7);
      console.log(sessions instanceof require('express-session').Store);
      console.log(db instanceof require('abstract-level').AbstractLevel);
      const { sockets } = new (await other('socket.io')).Server({ adapter });
      console.log((await sockets.fetchSockets()).length === 0);
      await sockets.adapter.close();
      await store.close();
    }`,
  );

  t.is(stdout, 'true\n'.repeat(22));
});

test("each adapter's bundle is small, and so does not include a copy of the library", (t) => {
  // The first two contain the cache.
  const bytesMax = { keyv: 275_000, unstorage: 275_000, 'socket.io': 120_000 };
  for (const [entry] of entries) {
    for (const extension of ['js', 'cjs']) {
      const { size } = statSync(join(root, `lib/src/${entry}.${extension}`));
      t.true(size < (bytesMax[entry] ?? 100_000), entry);
    }
  }
});

/** The `@ts-expect-error` lines prove that the types are not `any`. */
const program = `
  import { openStore } from 'balsa';
  import { RateLimitStore } from 'balsa/express-rate-limit';
  import { SessionStore } from 'balsa/express-session';
  import { KeyvStore } from 'balsa/keyv';
  import { BalsaLevel } from 'balsa/level';
  import { createAdapter } from 'balsa/socket.io';
  import { rateLimit } from 'express-rate-limit';
  import session from 'express-session';
  import { Keyv, type KeyvStorageCapability } from 'keyv';
  import { Server } from 'socket.io';

  const store = openStore();
  rateLimit({ store: new RateLimitStore(store, { namespace: 'default' }) });
  session({ store: new SessionStore(store, { ttlMs: 1 }), secret: 's' });
  new Keyv(new KeyvStore(store), { namespace: 'n' });
  new Keyv({ store: new KeyvStore(store, { namespace: 'default' }) });
  new KeyvStore(store, { namespace: 'default' }).capabilities satisfies KeyvStorageCapability;
  new Server({ adapter: createAdapter(store) });
  new Server().adapter(createAdapter(store, { onError: (error) => error.code }));
  // @ts-expect-error
  createAdapter(store, { key: 'n' });
  const db = new BalsaLevel<string, number>(store, { namespace: 'n', valueEncoding: 'json' });
  void db.sublevel('s').put('k', 'v');
  // @ts-expect-error
  void db.put('k', 'v');
  // @ts-expect-error
  new RateLimitStore(1), new SessionStore(1), new KeyvStore(1);
`;

test('the adapters type-check against the types of their frameworks', async (t) => {
  const cwd = await unpacked(t, { 'app.cts': program, 'app.mts': program });
  const frameworks = [
    'abstract-level',
    'express-rate-limit',
    'keyv',
    'socket.io',
    'socket.io-adapter',
  ];
  for (const name of ['@types', ...frameworks]) link(cwd, name);
  const words = '--noEmit --strict --target es2022 --types node --module node16 app.cts app.mts';
  const compiler = join(root, 'node_modules/typescript/bin/tsc');

  await t.notThrowsAsync(run(cwd, process.execPath, compiler, ...words.split(' ')));
});
