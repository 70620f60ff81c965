/**
 * Bundles what the compiler has left in dist/. `npm run build` runs it.
 *
 *     dist/workers/replica-*  a node as one script with its bytecode (`src/replica/node-script.ts`)
 *     dist/web/               the pages
 *     dist/ava/worker.js      what ava starts for every test file: one file instead of 300
 *     lib/                    the same program as the package has it
 *
 * In lib/ all packages are bundled but Piscina, which starts threads from files of its own, and
 * ZeroMQ and gRPC, which are optional. So an installation of balsa needs few packages. White space stays,
 * because Node.js prints the line that an uncaught error comes from.
 */
import { readFile, rm } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { writeBytecode } from './dist/src/replica/node-script.js';

/** @type {import('esbuild').BuildOptions} */
const common = {
  bundle: true,
  platform: 'node',
  target: 'node20.19',
  format: 'esm',
  legalComments: 'none',
  logLevel: 'warning',
};

/** @type {import('esbuild').BuildOptions} */
const published = {
  ...common,
  // Modules before CommonJS: webpack warns of each `require` that it cannot follow.
  mainFields: ['module', 'main'],
  external: ['@grpc/grpc-js', 'piscina', 'zeromq'],
};

/** Packages in CommonJS ask for the modules of Node.js with `require`. */
const requireInModules =
  "import { createRequire as makeRequire } from 'node:module';" +
  'const require = makeRequire(import.meta.url);';

const pages = {
  entryPoints: ['./web/**/page.*'],
  outbase: 'web',
  bundle: true,
  minify: true,
  charset: 'utf8',
  loader: { '.html': 'copy' },
  logLevel: 'warning',
};

const avaWorker = fileURLToPath(new URL('../lib/worker', import.meta.resolve('ava')));
const thread = 'workers/replica-bundle.js';
const doors = {
  'src/index': 'dist/src/index.js',
  'src/actor': 'dist/src/actor/index.js',
  'src/chaos': 'dist/src/lab/index.js',
  'src/dashboard': 'dist/src/lab/live/index.js',
  'src/raft': 'dist/src/raft/index.js',
};

const commonJs = {
  format: 'cjs',
  define: { 'import.meta.url': 'fileUrl' },
  banner: { js: "const fileUrl = require('node:url').pathToFileURL(__filename).href;" },
};
/** Every thread reads all of its code before it can start. */
const short = { minifySyntax: true, minifyWhitespace: true };

async function buildNode(folder, options) {
  const outfile = `${folder}/workers/replica-script.js`;
  await build({
    ...published,
    ...options,
    entryPoints: ['dist/src/replica/node.js'],
    outfile,
    format: 'cjs',
    banner: { js: "(function (module, require, importModule) { 'use strict';" },
    footer: { js: '})' },
  });
  await build({
    ...published,
    ...commonJs,
    entryPoints: ['dist/workers/replica-start.js'],
    outfile: `${folder}/workers/replica-start.cjs`,
  });
  // V8 measures no coverage of bytecode from a file.
  if (!options.sourcemap) writeBytecode(outfile);
}

await rm('lib', { recursive: true, force: true });
await Promise.all([
  buildNode('dist', { sourcemap: process.argv.includes('--maps'), sourcesContent: false }),
  buildNode('lib', short),
  build({
    ...published,
    entryPoints: ['dist/workers/replica.js'],
    outfile: `lib/${thread}`,
    ...short,
  }),
  build({ ...pages, outdir: 'dist/web' }),
  build({
    ...common,
    entryPoints: [`${avaWorker}/base.js`],
    outfile: 'dist/ava/worker.js',
    banner: { js: requireInModules },
    // `import test from 'ava'` loads these as well, and must find the same state there.
    external: [`${avaWorker}/*.cjs`],
  }),
  build({ ...pages, outdir: 'lib/web' }),
]);

// A program that is bundled itself has lost the file, so its text is in the program as well.
const text = await readFile(`lib/${thread}`, 'utf8');
const { version } = JSON.parse(await readFile('package.json', 'utf8'));
const define = { NODE_THREAD: JSON.stringify(text), BALSA_VERSION: JSON.stringify(version) };
/** Chunks lie in src/, too: `src/built-file.ts` counts on it. */
const inPieces = { define, splitting: true, chunkNames: 'src/[name]-[hash]', outdir: 'lib' };
await Promise.all([
  build({ ...published, ...inPieces, entryPoints: doors }),
  build({
    ...published,
    ...inPieces,
    banner: { js: requireInModules },
    entryPoints: {
      'src/cli/main': 'dist/src/cli/main.js',
      'src/cli/chistributed': 'dist/src/cli/chistributed.js',
      'src/cli/balsa-node': 'dist/src/cli/balsa-node.js',
      'workers/check-history': 'dist/workers/check-history.js',
      'workers/load': 'dist/workers/load.js',
      'workers/mailbox-peer': 'dist/workers/mailbox-peer.js',
      'workers/run-script': 'dist/workers/run-script.js',
      'workers/simulate': 'dist/workers/simulate.js',
      'workers/solo': 'dist/workers/solo.js',
    },
  }),
  build({
    ...published,
    ...commonJs,
    define: { ...define, ...commonJs.define },
    entryPoints: doors,
    outdir: 'lib',
    outExtension: { '.js': '.cjs' },
  }),
]);
