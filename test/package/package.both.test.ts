/**
 * Tests the package as users get it: imported, required, bundled, and used under Jest. Tests that
 * have to install something run only in the soak run.
 *
 * balsa's worker threads load the `*-bundle` files by path, so a tool that follows only imports may
 * leave them out. balsa then uses an embedded copy. It talks to its threads through the Comlink
 * library, which an application may also use.
 */
import { cp, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { dirname, extname, join } from 'node:path';
import { directoryOf } from '../support/directory.ts';
import { soak, test } from '../support/soak.ts';
import { addPackages, apps, filesIn, installed, root, run, unpacked } from './project.ts';

const files = {
  ...apps,
  'machine.js': `export const createStateMachine = () =>
    ({ apply: (n) => n + 1, query() {}, snapshot: () => [], restore() {} });`,
  'jest.config.cjs': `module.exports = { testMatch: ['**/store.test.cjs'] };`,
  'store.test.cjs': `const { connect, createCluster } = require('balsa');
    test('serves', async () => {
      const cluster = await createCluster();
      await cluster.set('k', { since: new Date(0) });
      const store = await connect();
      expect(await store.get('k')).toEqual({ since: new Date(0) });
      await cluster.close();
      const stateMachine = require('node:url').pathToFileURL('machine.js');
      const here = await createCluster({ threads: 0, stateMachine });
      expect((await here.submit(1)).result).toBe(2);
      await here.close();
    });`,
  'vite.config.js': `export default { ssr: { noExternal: true }, build: { ssr: 'app.js' } };`,
  'webpack.config.cjs': `module.exports = {
    mode: 'production', target: 'node', entry: './app.js',
    output: { path: __dirname + '/dist', filename: 'app.cjs' },
  };`,
};

soak("every link in the package's documents points to a file in the package", async (t) => {
  const paths = filesIn(join(await unpacked(t), 'node_modules/balsa'));

  for (const page of paths.filter((path) => path.endsWith('.md'))) {
    const links = (await readFile(join(root, page), 'utf8')).matchAll(/\]\(([^):#]+)(?:#.*)?\)/g);
    for (const [, link = ''] of links) {
      const target = join(dirname(page), link);
      t.true(
        paths.some((path) => `${path}/`.startsWith(`${target}/`)),
        `${page}: ${link}`,
      );
    }
  }
});

soak(
  'the archive omits the pages for contributors, but has the files that commands read',
  async (t) => {
    const paths = filesIn(join(await unpacked(t), 'node_modules/balsa'));

    // `balsa report` reads the mutation score, and `balsa explain` reads the transcripts.
    t.deepEqual(
      paths.filter((path) => /^(?:docs\/internals\/|ARCHITECTURE|CONTRIBUTING)/.test(path)),
      ['docs/internals/mutation-tests.json'],
    );
    t.true(paths.includes('docs/transcripts/figure-8.txt'));
  },
);

for (const [kind, load] of [
  ['module', `import { createCluster } from 'balsa';`],
  ['commonjs', `const { createCluster } = require('balsa');`],
]) {
  soak(
    `an uncaught error in a ${kind} program prints its message and no overlong source line`,
    async (t) => {
      const words = [`--input-type=${kind}`, '-e', `${load} createCluster({ size: 99 });`];

      for (const flag of ['--enable-source-maps', '--no-enable-source-maps']) {
        const error = await t.throwsAsync<Error & { stderr: string }>(
          run(root, 'node', flag, ...words),
        );

        const lines = error?.stderr.split('\n') ?? [];
        t.true(lines.includes('RaftError: size is 99; expected an integer from 1 to 9'));
        t.true(Math.max(...lines.map(({ length }) => length)) < 200);
      }
    },
  );
}

soak(
  'a cluster starts even if a tool has copied the package without replica-bundle.js',
  async (t) => {
    const cwd = await unpacked(t, apps);
    await rm(join(cwd, 'node_modules/balsa/lib/workers/replica-bundle.js'));

    t.is((await run(cwd, 'node', 'app.js')).stdout, 'served served\n');
    // Like Jest, Node.js cannot require an ES module with this flag.
    const { stdout } = await run(cwd, 'node', '--no-experimental-require-module', 'app.cjs');
    t.is(stdout, 'served served\n');
  },
);

soak(
  'a shared store works even if a tool has copied the package without gateway-bundle.cjs',
  async (t) => {
    const program = `const store = await (await import('balsa')).openStore('data', { shared: true });
    await store.set('k', 'served');
    const words = ['node_modules/balsa/lib/src/cli/main.js', 'get', 'k', '--data-dir', 'data'];
    const { execFileSync } = await import('node:child_process');
    execFileSync(process.execPath, words, { stdio: 'inherit' });
    await store.close();`;
    const cwd = await unpacked(t, { 'app.js': program });
    await rm(join(cwd, 'node_modules/balsa/lib/workers/gateway-bundle.cjs'));

    t.regex((await run(cwd, 'node', 'app.js')).stdout, /served/);
  },
);

soak(
  'link delays still run on a thread if a tool has copied the package without router-bundle.cjs',
  async (t) => {
    const program = `const cluster = await (await import('balsa')).createCluster({ retry: true });
    process.on('warning', console.log).on('worker', () => console.log('thread'));
    cluster.link({ delayMs: 1 });
    await cluster.set('k', 1);
    await cluster.close();`;
    const cwd = await unpacked(t, { 'app.js': program });
    await rm(join(cwd, 'node_modules/balsa/lib/workers/router-bundle.cjs'));

    t.is((await run(cwd, 'node', 'app.js')).stdout, 'thread\n');
  },
);

for (const [kind, load, app] of [
  ['module', `import { transferHandlers } from 'comlink/dist/esm/comlink.mjs';`, 'app.js'],
  ['commonjs', `const { transferHandlers } = require('comlink');`, 'app.cjs'],
] as const) {
  soak(
    `balsa works in a ${kind} program that adds its own Comlink transfer handlers`,
    async (t) => {
      const program = `${load}
      const serialize = (value) => [JSON.stringify(value), []];
      transferHandlers.set('json', { canHandle: () => true, serialize, deserialize: JSON.parse });
      ${apps[app]}`;

      const { stdout } = await run(root, 'node', `--input-type=${kind}`, '-e', program);

      t.is(stdout, 'served served\n');
    },
  );
}

test('both module formats tell webpack and Vite to ignore the dynamic import for a thread', async (t) => {
  const folder = join(root, 'lib/src');
  const scripts = filesIn(folder).filter((path) => /\.c?js$/.test(path));

  const marked: string[] = [];
  for (const path of scripts) {
    const text = await readFile(join(folder, path), 'utf8');
    if (/webpackIgnore: true.*@vite-ignore/s.test(text)) marked.push(extname(path));
  }

  t.deepEqual([...new Set(marked)].sort(), ['.cjs', '.js']);
});

const showing = `{
  const cluster = await createCluster();
  const { url } = await dashboard(cluster);
  console.log((await fetch(url)).status);
  await cluster.close();
}`;

for (const [kind, program] of [
  [
    'module',
    `import { createCluster } from 'balsa';
    import { dashboard } from 'balsa/dashboard'; ${showing}`,
  ],
  [
    'commonjs',
    `const { createCluster } = require('balsa'); const { dashboard } = require('balsa/dashboard');
    (async () => ${showing})()`,
  ],
] as const) {
  test(`a ${kind} program serves a dashboard for its cluster, and exits when the cluster is closed @slow`, async (t) => {
    const { stdout } = await run(root, 'node', `--input-type=${kind}`, '-e', program);

    t.is(stdout, '200\n');
  });
}

soak(
  "the README's CLI commands, and several others, work in a project that has installed balsa",
  async (t) => {
    t.timeout(1_200_000);
    const cwd = await installed(t, files);
    const readme = await readFile(join(root, 'README.md'), 'utf8');
    const all = [...readme.matchAll(/^npx (balsa [^#\n]+)/gm)].map(([, words = '']) => words);
    // The dashboard only exits on Ctrl-C.
    const commands = all.filter((words) => !words.startsWith('balsa dashboard'));
    const others = [
      'balsa start',
      'balsa top',
      'balsa get user/7 --data-dir data',
      'balsa chaos --seconds 2 --history history.jsonl',
      'balsa check history.jsonl',
      'balsa sim --seeds 1..100',
      'balsa bench',
      'balsa bench etcd',
      'balsa compile',
      'balsa migrate --help',
      'balsa chi batch scripts',
    ];
    // CI runs all scripts in the checkout.
    for (const name of ['basic.chi', 'basic.expected']) {
      await cp(
        join(cwd, 'node_modules/balsa/examples/chistributed', name),
        join(cwd, 'scripts', name),
      );
    }

    // The program whose key `balsa get` reads.
    const program = `const store = await (await import('balsa')).openStore({ dataDir: 'data' });
    await store.set('user/7', { name: 'Ann' });
    await store.close();`;
    await run(cwd, 'node', '--input-type=module', '-e', program);

    t.true(commands.length > 1);
    for (const command of [...commands, ...others]) {
      const words = command.trim().split(/ +/);
      // A short measurement is enough here.
      if (words[1] === 'bench') words.push('--seconds', '0.1');
      if (words[1] === 'chaos') words.push('--seconds', '2');
      // The simulator has its own tests with rotating seeds, so a few are enough here.
      if (words.includes('--seeds')) words[words.indexOf('--seeds') + 1] = '1..4';
      await t.notThrowsAsync(run(cwd, 'npx', '--no', '--', ...words), command);
    }
  },
);

soak("a test that uses balsa passes under Jest's default configuration", async (t) => {
  t.timeout(600_000);
  const cwd = await installed(t, files);
  await addPackages(cwd, 'tools');

  await t.notThrowsAsync(run(cwd, 'npx', '--no', 'jest'));
});

soak(
  'a program that is bundled with esbuild, Vite or webpack runs without node_modules',
  async (t) => {
    t.timeout(600_000);
    const cwd = await installed(t, files);
    await addPackages(cwd, 'tools');

    for (const [command, made] of [
      ['esbuild app.js --bundle --platform=node --format=esm --outfile=dist/app.js', 'app.js'],
      ['esbuild app.cjs --bundle --platform=node --outfile=dist/app.cjs', 'app.cjs'],
      ['vite build', 'app.js'],
      ['webpack', 'app.cjs'],
      // The first run has shown that the minifier does no harm.
      ['webpack --entry-reset --entry ./app.cjs --no-optimization-minimize', 'app.cjs'],
    ] as const) {
      await run(cwd, 'npx', '--no', '--', ...command.split(' '));
      const elsewhere = join(directoryOf(t), 'dist');
      await rename(join(cwd, 'dist'), elsewhere);
      await writeFile(join(elsewhere, 'package.json'), '{ "type": "module" }');
      t.is((await run(elsewhere, 'node', made)).stdout, 'served served\n', command);
    }
  },
);
