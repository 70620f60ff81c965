/**
 * Tests a Next.js application that is built with Turbopack and served from its standalone output.
 * gRPC is an optional dependency that only a store on etcd needs.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { until } from '../support/until.ts';
import { application, checkTour, readBeside, serve } from './application.ts';
import { run } from './project.ts';

const files = {
  'app/tour/route.js': `import { tour } from '../../tour.js';
    export const dynamic = 'force-dynamic';
    export const GET = async () => Response.json(await tour());`,
  'app/cached/route.js': `import { unstable_cache } from 'next/cache';
    export const dynamic = 'force-dynamic';
    let calls = 0;
    const count = unstable_cache(async () => (calls += 1), ['count']);
    export const GET = async () => Response.json(await count());`,
  // Next.js never bundles a cache handler. This one is CommonJS, so both kinds of module are traced.
  'cache.cjs': `const { openStore } = require('balsa');
    const options = { dataDir: process.env.DATA_DIR, shared: true, requestTimeoutMs: 200_000 };
    let opening;
    const store = () => (opening ??= openStore(options));
    module.exports = class {
      async get() { return (await (await store()).get('cached')) ?? null; }
      async set(key, value) { await (await store()).set('cached', { value, lastModified: Date.now() }); }
      async revalidateTag() {}
      resetRequestCache() {}
    };`,
};

for (const { title, settings, hasGrpc } of [
  { title: 'as an external package', settings: "serverExternalPackages: ['balsa']", hasGrpc: true },
  { title: 'bundled and without gRPC', settings: '', hasGrpc: false },
]) {
  test.serial(
    `a Next.js application works with balsa in its cache handler, and in its routes ${title}`,
    async (t) => {
      const config = `export default {
      output: 'standalone', cacheHandler: import.meta.dirname + '/cache.cjs',
      experimental: { cpus: 1 }, ${settings}
    };`;
      const all = { ...files, 'next.config.js': config, 'unused.txt': '' };
      const cwd = await application(t, { framework: 'next', files: all, hasGrpc });
      const output = '.next/standalone';

      const built = await run(cwd, process.execPath, 'node_modules/next/dist/bin/next', 'build');

      t.notRegex(built.stdout + built.stderr, /warning|node_modules\/balsa/i);
      t.false(existsSync(join(cwd, output, 'unused.txt')), 'the whole project is traced');
      const server = await serve(t, { cwd, output, script: 'server.js' });
      await checkTour(t, server, { hasGrpc });
      t.is(await server.text('/cached'), '1');
      await until(async () => /FETCH/.test(await readBeside(server, 'cached').catch(() => '')));
      t.is(await server.text('/cached'), '1');
    },
  );
}
