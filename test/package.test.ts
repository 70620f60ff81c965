/**
 * The package as users get it: installed, required, bundled and tested. The soak runs what has to
 * install something.
 */
import { execFile } from 'node:child_process';
import { cp, readdir, readFile, rename, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { directoryOf } from './directory.js';
import { soak } from './soak.js';

const root = fileURLToPath(new URL('../../', import.meta.url));
const run = promisify(execFile);
const bundlers = ['esbuild@0.28.2', 'vite@8.3.4', 'webpack@5.113.0', 'webpack-cli@7.2.3'];

const jest = 'jest@30.5.2';

/** The nodes run on their own threads, and then on the thread of the program. */
const program = `
const found = [];
for (const options of [{}, { threads: 0 }]) {
  const cluster = await createCluster(options);
  await cluster.set('k', 'served');
  found.push(await cluster.get('k'));
  await cluster.close();
}
console.log(found.join(' '));
`;

const files = {
  'package.json': '{ "type": "module", "private": true }',
  'app.js': `import { createCluster } from 'balsa';${program}`,
  'app.cjs': `const { createCluster } = require('balsa');(async () => {${program}})();`,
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

async function addPackages(cwd: string, ...names: readonly string[]): Promise<void> {
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: process.env['BALSA_NPM_CERTS'] };
  await run('npm', ['install', '--no-audit', '--no-fund', ...names], { cwd, env });
}

/** An empty project with balsa in it. */
async function install(t: ExecutionContext): Promise<string> {
  const cwd = directoryOf(t);
  for (const [name, text] of Object.entries(files)) await writeFile(join(cwd, name), text);
  await run('npm', ['pack', '--ignore-scripts', '--pack-destination', cwd], { cwd: root });
  const [file = ''] = (await readdir(cwd)).filter((name) => name.endsWith('.tgz'));
  await addPackages(cwd, `./${file}`);
  return cwd;
}

test('every link in the documents of the package leads to a file of the package', async (t) => {
  const { stdout } = await run('npm', ['pack', '--dry-run', '--ignore-scripts', '--json'], {
    cwd: root,
  });
  const [{ files: packed }] = JSON.parse(stdout) as [{ files: { path: string }[] }];
  const paths = packed.map(({ path }) => path);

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

test('an uncaught error shows one short line of the package', async (t) => {
  const wrong = `import { createCluster } from 'balsa'; await createCluster({ size: 99 });`;

  const error = await t.throwsAsync<Error & { stderr: string }>(
    run('node', ['--input-type=module', '-e', wrong], { cwd: root }),
  );

  const lines = error?.stderr.split('\n') ?? [];
  t.true(lines.includes('RaftError: size is 99; expected a whole number from 1 to 9'));
  t.true(Math.max(...lines.map(({ length }) => length)) < 200);
});

test('a cluster starts if a tool has copied the package without replica-script.js', async (t) => {
  const cwd = directoryOf(t);
  await cp(join(root, 'package.json'), join(cwd, 'package.json'));
  const filter = (path: string): boolean => !path.includes('replica-script');
  await cp(join(root, 'lib'), join(cwd, 'lib'), { recursive: true, filter });
  await writeFile(join(cwd, 'app.js'), files['app.js']);

  t.is((await run('node', ['app.js'], { cwd })).stdout, 'served served\n');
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
  test(`a program in ${kind} shows its cluster on a page, and ends with it`, async (t) => {
    const { stdout } = await run('node', [`--input-type=${kind}`, '-e', program], { cwd: root });

    t.is(stdout, '200\n');
  });
}

soak('a program imports balsa or requires it, and few packages come with it', async (t) => {
  const cwd = await install(t);

  t.is((await run('node', ['app.js'], { cwd })).stdout, 'served served\n');
  t.is((await run('node', ['app.cjs'], { cwd })).stdout, 'served served\n');
  t.regex((await run('npx', ['balsa', '--version'], { cwd })).stdout, /^\d+\.\d+\.\d+\n$/);
  const { stdout } = await run('npm', ['ls', '--all', '--parseable'], { cwd });
  t.true(stdout.trim().split('\n').length <= 10, stdout);
});

soak('every command of the README works where balsa is installed', async (t) => {
  t.timeout(1_200_000);
  const cwd = await install(t);
  const readme = await readFile(join(root, 'README.md'), 'utf8');
  const all = [...readme.matchAll(/^npx (balsa [^#\n]+)/gm)].map(([, words = '']) => words);
  // The dashboard ends only with Ctrl-C. The report takes minutes, and has a soak of its own.
  const commands = all.filter((words) => !/^balsa (?:dashboard|report)/.test(words));

  t.true(commands.length > 5);
  for (const command of commands) {
    const words = command.trim().split(/ +/);
    // A short measurement is enough here.
    if (words[1] === 'bench') words.push('--seconds', '0.1');
    await t.notThrowsAsync(run('npx', words, { cwd, maxBuffer: 2 ** 26 }), command);
  }
});

soak('Jest tests a program in its default mode', async (t) => {
  t.timeout(600_000);
  const cwd = await install(t);
  await addPackages(cwd, jest);

  await t.notThrowsAsync(run('npx', ['jest'], { cwd }));
});

soak('a program that a bundler has made needs nothing but what it made', async (t) => {
  t.timeout(600_000);
  const cwd = await install(t);
  await addPackages(cwd, ...bundlers);

  for (const [command, made] of [
    ['esbuild app.js --bundle --platform=node --format=esm --outfile=dist/app.js', 'app.js'],
    ['vite build', 'app.js'],
    ['webpack', 'app.cjs'],
  ] as const) {
    await run('npx', command.split(' '), { cwd });
    const elsewhere = join(directoryOf(t), 'dist');
    await rename(join(cwd, 'dist'), elsewhere);
    await writeFile(join(elsewhere, 'package.json'), '{ "type": "module" }');
    t.is((await run('node', [join(elsewhere, made)])).stdout, 'served served\n', command);
  }
});
