/**
 * Bundles what the compiler has left in dist/. `npm run build` runs it.
 *
 *     dist/workers/replica-*  a node as one script (`build/threads.js`)
 *     dist/workers/gateway-*  the gateway for other processes as one script
 *     dist/workers/check-*    the thread of the checker as one script
 *     dist/web/               the pages
 *     lib/                    the same program as the package has it, with types; ES modules have maps
 *     examples/               the examples, because Node.js runs no TypeScript in node_modules
 *
 * The thread of a node and a page must work without any other file. So they contain the packages
 * that they use, and their licences. All other code imports the dependencies in package.json.
 */
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, relative } from 'node:path';
import { build } from 'esbuild';
import { writeDeclarations } from './build/declarations.js';
import { embed } from './build/embedded.js';
import { noticeComment, noticeFile, packagesIn } from './build/notices.js';
import { splitForCommonJs, withWholeLibrary } from './build/shared-code.js';
import { nodeFile, threadText, withoutMap } from './build/threads.js';

/** @typedef {import('esbuild').BuildOptions} BuildOptions */

const manifest = JSON.parse(readFileSync('package.json', 'utf8'));

/** The module in dist/src/ of each entry of the package that needs a cluster. */
const clusterEntries = {
  index: 'index.js',
  dashboard: 'lab/live/index.js',
  test: 'lab/test/index.js',
};

/** The same for the entries that are of use without one. */
const smallEntries = {
  actor: 'actor/index.js',
  chaos: 'lab/index.js',
  raft: 'raft/index.js',
};

/** The same for the adapters, the cache and the queue. They use a store, and contain none of its code. */
const adapters = {
  cache: 'cache/index.js',
  'express-rate-limit': 'adapters/express-rate-limit.js',
  'express-session': 'adapters/express-session.js',
  'fastify-session': 'adapters/fastify-session.js',
  keyv: 'adapters/keyv.js',
  level: 'adapters/level/index.js',
  queue: 'queue/index.js',
  'socket.io': 'adapters/socket-io/index.js',
  unstorage: 'adapters/unstorage/index.js',
};

/** The commands and threads that use much of the library. They share its files. */
const programs = [
  'src/cli/main',
  'src/cli/chistributed',
  'src/cli/balsa-node',
  'workers/directory-host',
  'workers/load',
  'workers/run-script',
  'workers/simulate',
  'workers/solo',
];

/** What the commands load with `import()`. To esbuild, these are entries too. */
const lateModules = ['src/cli/chi/batch-run', 'src/cli/chi/session'];

/** Those with files of their own: they use little of it, or measure how long it takes to load. */
const smallPrograms = ['workers/etcd-channels', 'workers/job', 'workers/mailbox-peer'];

const adapter = 'comlink/dist/esm/node-adapter.mjs';

/**
 * The files of Comlink for each kind of module. Jest cannot require an ES module, and Node.js is
 * slow to import CommonJS.
 *
 * Comlink keeps its transfer handlers in one table. If a program added one to the table that balsa
 * uses, the nodes could not read their calls. Programs get the plain file, so balsa takes the other.
 */
const comlink = {
  module: { comlink: 'comlink/dist/esm/comlink.min.mjs', [adapter]: adapter },
  commonJs: {
    comlink: 'comlink/dist/umd/comlink.min.js',
    [adapter]: 'comlink/dist/umd/node-adapter.js',
  },
};

/** @type {BuildOptions} */
const common = {
  bundle: true,
  platform: 'node',
  target: 'node20.19',
  format: 'esm',
  logLevel: 'warning',
};

/** @type {BuildOptions} */
const published = {
  ...common,
  // Modules before CommonJS: webpack warns of each `require` that it cannot follow.
  mainFields: ['module', 'main'],
  legalComments: 'eof',
  sourcemap: 'external',
  sourcesContent: false,
};

/** @type {BuildOptions} */
const commonJs = {
  format: 'cjs',
  define: { 'import.meta.url': 'fileUrl' },
  banner: {
    // A bundler that makes an ES module of it leaves no `__filename`.
    js:
      "'use strict'; const fileUrl = typeof __filename === 'string' ? " +
      "require('node:url').pathToFileURL(__filename).href : undefined;",
  },
};

/** The folders of all packages that have code in lib/. */
const bundled = new Set();

/**
 * Runs esbuild and writes its files. A file ends with the licences of the packages in it, so they
 * go with every copy. Resolves to the folders of those packages.
 * @param {BuildOptions} options
 * @param {(text: string) => string[]} alsoOf More packages whose licence a file carries.
 */
async function bundle(options, alsoOf = () => []) {
  const { metafile, outputFiles } = await build({ ...options, metafile: true, write: false });
  for (const { path, text } of outputFiles) {
    const packages = packagesIn([metafile.outputs[relative('.', path).replaceAll('\\', '/')]]);
    for (const folder of packages) bundled.add(folder);
    const notices = [...new Set([...alsoOf(text), ...packages])];
    let content = text;
    if (/\.(?:c?js|css)$/.test(path)) {
      if (notices.length > 0) content += noticeComment(notices);
      if (options.sourcemap) content += `//# sourceMappingURL=${basename(path)}.map\n`;
    }
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content, { mode: text.startsWith('#!') ? 0o755 : 0o644 });
  }
  return packagesIn(Object.values(metafile.outputs));
}

/** @param {string} folder */
async function buildNode(folder) {
  await bundle({
    ...published,
    ...commonJs,
    entryPoints: ['dist/workers/replica-start.js'],
    outfile: `${folder}/workers/replica-start.cjs`,
  });
  return bundle({ ...published, ...nodeFile, outfile: `${folder}/workers/replica-bundle.js` });
}

/** @param {string} folder */
function buildGateway(folder) {
  return bundle({
    ...published,
    format: 'cjs',
    entryPoints: ['dist/workers/gateway.js'],
    outfile: `${folder}/workers/gateway-bundle.cjs`,
  });
}

/** Users save and share pages, so these carry the licence of balsa, too. */
async function buildPages() {
  const outdir = 'dist/web';
  const entryPoints = readdirSync('web', { recursive: true, encoding: 'utf8' })
    .map((path) => path.replaceAll('\\', '/'))
    .filter((path) => /\/page\.\w+$/.test(path))
    .sort();
  const pages = { outbase: 'web', outdir, loader: { '.html': 'copy' }, logLevel: 'warning' };
  const small = { bundle: true, minify: true, charset: 'utf8' };
  const options = { ...pages, ...small, entryPoints: entryPoints.map((path) => `web/${path}`) };
  const packages = await bundle(options, () => ['.']);
  const files = entryPoints
    .map((path) => path.replace(/\.ts$/, '.js'))
    .map((path) => [path, readFileSync(`${outdir}/${path}`, 'utf8')]);
  return { text: JSON.stringify(Object.fromEntries(files)), packages };
}

/** Builds the threads and the pages, which the library embeds. */
async function buildEmbedded() {
  const checkFile = 'dist/workers/check-bundle.js';
  const [node, gateway, check, pages] = await Promise.all([
    buildNode('lib'),
    buildGateway('lib'),
    bundle({ ...common, entryPoints: ['dist/workers/check-history.js'], outfile: checkFile }),
    buildPages(),
  ]);
  const thread = (path, name, packages) => ({ text: threadText(path, name), packages });
  return embed({
    NODE_THREAD: thread('lib/workers/replica-bundle.js', 'balsa-node-thread', node),
    GATEWAY_THREAD: thread('lib/workers/gateway-bundle.cjs', 'balsa-gateway-thread', gateway),
    CHECK_THREAD: thread(checkFile, 'balsa-check-thread', check),
    WEB_FILES: pages,
  });
}

/** @param {ReturnType<typeof embed>} embedded */
async function buildLibrary(embedded) {
  const version = { BALSA_VERSION: JSON.stringify(manifest.version) };
  const packages = Object.keys({ ...manifest.dependencies, ...manifest.peerDependencies });
  const external = [manifest.name, ...packages, ...Object.keys(manifest.imports)];
  const library = { ...published, outdir: 'lib', external };
  // Chunks lie in src/, too: `src/built-file.ts` counts on it.
  const chunks = { splitting: true, chunkNames: 'src/[name]-[hash]' };
  const define = { ...version, ...embedded.define };
  // Node.js prints the line of an uncaught error.
  const lineLimit = 400;
  const modules = { ...library, alias: comlink.module, define: version };
  const required = {
    ...library,
    ...commonJs,
    define: { ...define, ...commonJs.define },
    lineLimit,
    sourcemap: false,
    outExtension: { '.js': '.cjs' },
  };
  const doors = doorsOf(clusterEntries);
  const sharing = [...doors, ...[...programs, ...lateModules].map(programAt)];
  const shared = { ...chunks, define, plugins: [withWholeLibrary(sharing.map((file) => file.in))] };
  const entryPoints = [...doors, ...doorsOf(smallEntries), ...programs.map(programAt)];
  const split = splitForCommonJs({
    ...library,
    ...shared,
    entryPoints: doors,
    alias: comlink.commonJs,
  });
  const builds = [
    { ...modules, ...shared, lineLimit, entryPoints },
    { ...modules, ...chunks, entryPoints: doorsOf(adapters) },
    { ...modules, ...chunks, entryPoints: smallPrograms.map(programAt) },
    split.then((options) => ({ ...required, ...options })),
    // In CommonJS, a call into another chunk goes through a getter. So these stay in one piece.
    {
      ...required,
      entryPoints: doorsOf({ ...smallEntries, ...adapters }),
      alias: comlink.commonJs,
    },
  ];
  await Promise.all(builds.map(async (options) => bundle(await options, embedded.packagesIn)));
}

/** @param {string} out */
function programAt(out) {
  return { in: `dist/${out}.js`, out };
}

/** @param {Record<string, string>} modules */
function doorsOf(modules) {
  return Object.entries(modules).map(([name, module]) => {
    return { in: `dist/src/${module}`, out: `src/${name}` };
  });
}

function copyExamples() {
  const names = readdirSync('examples', { recursive: true, encoding: 'utf8' });
  for (const name of names.filter((name) => name.endsWith('.ts'))) {
    const compiled = `examples/${name.replace(/ts$/, 'js')}`;
    writeFileSync(compiled, withoutMap(`dist/${compiled}`));
  }
}

/** What `balsa compile` has left is for an earlier script. */
function removeBytecode() {
  for (const name of readdirSync('dist/workers')) {
    if (name.endsWith('.bytecode')) rmSync(`dist/workers/${name}`);
  }
}

rmSync('lib', { recursive: true, force: true });
removeBytecode();
await Promise.all([buildNode('dist'), buildGateway('dist'), buildEmbedded().then(buildLibrary)]);
cpSync('build/grpc', 'lib/src/grpc', { recursive: true });
writeDeclarations({ ...clusterEntries, ...smallEntries, ...adapters });
copyExamples();
writeFileSync('lib/THIRD-PARTY-NOTICES.txt', noticeFile([...bundled].sort()));
