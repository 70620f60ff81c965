/**
 * Tests applications that esbuild has bundled as docs/guide/bundlers.md describes, and that the
 * built library avoids code that other bundlers mishandle. gRPC (@grpc/grpc-js) is an optional
 * dependency that only a store on etcd needs.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { compileFunction } from 'node:vm';
import { build } from 'esbuild';
import { etcdOfFile, quickEtcd, soakWithEtcd, urlOf } from '../etcd/members.ts';
import { directoryOf } from '../support/directory.ts';
import { soak, test } from '../support/soak.ts';
import { filesIn, link, root, run, unpacked } from './project.ts';

const etcd = etcdOfFile(quickEtcd);

const files = {
  'server.js': `import { inspect } from 'node:util';
    import { createCluster } from 'balsa';
    const machines = { jobs: new URL('./jobs.js', import.meta.url) };
    try {
      const cluster = await createCluster({ size: 1, machines, ...JSON.parse(process.argv[2]) });
      console.log((await cluster.machine('jobs').submit(1)).result);
      await cluster.close();
    } catch (error) {
      console.log(inspect(error, { depth: 9, maxStringLength: null }), JSON.stringify(error));
    }`,
  'jobs.js': `import { next } from './next.js';
    export const createStateMachine = () => ({ apply: next, query() {}, snapshot: () => [], restore() {} });`,
  'next.js': 'export const next = (n) => n + 1;',
};

soak(
  'a custom state machine works as a second bundle entry point, and the error is short if its file is missing',
  async (t) => {
    const cwd = await unpacked(t, files);
    const outdir = join(directoryOf(t), '.output');
    const entryPoints = ['server.js', 'jobs.js'];
    await build({
      absWorkingDir: cwd,
      entryPoints,
      bundle: true,
      platform: 'node',
      format: 'esm',
      outdir,
      external: ['@grpc/grpc-js'],
    });
    writeFileSync(join(outdir, 'package.json'), '{ "type": "module" }');
    const serve = (options: object) =>
      run(outdir, process.execPath, 'server.js', JSON.stringify(options));

    t.regex((await serve({ dataDir: 'data' })).stdout, /inside the build output/);
    t.is((await serve({ dataDir: join(directoryOf(t), 'data') })).stdout, '2\n');

    rmSync(join(outdir, 'jobs.js'));
    for (const options of [{}, { threads: 0 }]) {
      const failed = await serve(options);
      t.regex(
        failed.stdout,
        /Cannot load the state machine module \S+jobs\.js: .* a separate file/,
      );
      t.true(failed.stdout.length < 10_000, `${failed.stdout.length} characters`);
    }
  },
);

soakWithEtcd(
  'a bundle that was built without gRPC connects to etcd once gRPC is installed',
  async (t) => {
    const program = `import { openStore } from 'balsa';
    const closed = openStore(process.argv[2]).then((store) => store.close());
    console.log(await closed.then(() => 'opened', (error) => error.code));`;
    const cwd = await unpacked(t, { 'app.js': program });
    const options = {
      absWorkingDir: cwd,
      entryPoints: ['app.js'],
      outfile: 'out.js',
      bundle: true,
    };
    await build({ ...options, platform: 'node', format: 'esm', logLevel: 'error' });
    const words = ['out.js', urlOf(await etcd())];

    t.is((await run(cwd, process.execPath, ...words)).stdout, 'RAFT_GRPC_MISSING\n');
    link(cwd, '@grpc/grpc-js');
    t.is((await run(cwd, process.execPath, ...words)).stdout, 'opened\n');
  },
);

soak('a bundle that aliases gRPC to an empty module fails with RAFT_GRPC_MISSING', async (t) => {
  const program = `import { createServer } from 'node:net';
    import { openStore } from 'balsa';
    const server = createServer().listen(0, '127.0.0.1', async () => {
      const url = 'etcd://127.0.0.1:' + server.address().port;
      console.log(await openStore(url).catch((error) => error.code));
      server.close();
    });`;
  const cwd = await unpacked(t, { 'app.js': program, 'empty.cjs': '' });
  const options = { absWorkingDir: cwd, entryPoints: ['app.js'], outfile: 'out.js', bundle: true };
  const alias = { '@grpc/grpc-js': './empty.cjs' };
  await build({ ...options, alias, platform: 'node', format: 'esm', logLevel: 'error' });

  t.is((await run(cwd, process.execPath, 'out.js')).stdout, 'RAFT_GRPC_MISSING\n');
});

test('the built library contains no code patterns that Turbopack or Nitro would mishandle', (t) => {
  const folder = join(root, 'lib/src');
  const scripts = filesIn(folder).filter((path) => /^[^/]*\.c?js$/.test(path));
  const misread = [
    // This would make Turbopack compile the whole folder (see src/base/runtime/new-thread.ts).
    /new (?:\w+\.)?Worker\d*\(/,
    // Nitro replaces these, even in a string. src/built-file.ts copes with that.
    /import\.meta(?!\.url \?\? "file:)/,
    /typeof window|process\.env\.(?:NODE_ENV|DEBUG)|process\.(?:server|client|dev)\b/,
  ];

  t.true(scripts.includes('index.cjs'));
  for (const script of scripts) {
    const text = readFileSync(join(folder, script), 'utf8');
    for (const pattern of misread) t.is(pattern.exec(text)?.[0], undefined, script);
  }
});

test('the CommonJS build loads without __filename, as it must in a Nitro bundle', (t) => {
  const path = join(root, 'lib/src/keyv.cjs');
  const module = { exports: {} };

  compileFunction(readFileSync(path, 'utf8'), ['module', 'require'])(module, createRequire(path));

  t.true('KeyvStore' in module.exports);
});
