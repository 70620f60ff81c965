/** The two ways to install balsa, as the docs show them, and what an installation contains. */
import { cpSync, existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { soak, test } from '../support/soak.js';
import { embeddedIn } from './embedded.js';
import { apps, emptyProject, filesIn, manifest, root, run, unpacked } from './project.js';
import { sourcesOf } from './sources.js';

const bytesMax = 30_000_000;

interface Locked {
  readonly dev?: boolean;
  readonly hasInstallScript?: boolean;
  readonly resolved?: string;
}

function lockOf(folder: string): [string, Locked][] {
  const text = readFileSync(join(folder, 'package-lock.json'), 'utf8');
  return Object.entries(JSON.parse(text).packages);
}

/** As on a usual disk, where a file takes whole blocks. */
function bytesIn(folder: string): number {
  const sizes = filesIn(folder).map((path) => statSync(join(folder, path)).size);
  return sizes.reduce((sum, size) => sum + Math.ceil(size / 4096) * 4096, 0);
}

soak('the package and its dependencies have less than 30 MB and no install script', async (t) => {
  const folder = join(await unpacked(t), 'node_modules/balsa');
  const dependencies = lockOf(root).filter(([path, { dev }]) => path !== '' && !dev);
  // The lock also has the binaries of other platforms.
  const folders = dependencies.map(([path]) => join(root, path)).filter(existsSync);
  const { scripts } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));

  const bytes = [folder, ...folders].reduce((sum, path) => sum + bytesIn(path), 0);

  t.true(bytes < bytesMax, `${bytes} bytes`);
  t.deepEqual(
    dependencies.filter(([, { hasInstallScript }]) => hasInstallScript),
    [],
  );
  // npm counts `prepare` as an install script of a package that is not from a registry.
  for (const name of ['preinstall', 'install', 'postinstall', 'prepare']) t.false(name in scripts);
});

for (const extension of ['js', 'cjs']) {
  test(`the scripts in .${extension} hold the library once, and load it from few files`, (t) => {
    const lib = join(root, 'lib');
    const read = (path: string): string => readFileSync(join(lib, path), 'utf8');
    const scripts = filesIn(lib).filter((path) => path.endsWith(`.${extension}`));

    const copies = scripts.filter((path) =>
      sourcesOf(path).join().includes('/src/cluster/cluster.'),
    );
    const chunks = new Set(read(`src/index.${extension}`).match(/chunk-\w+/g));

    t.is(copies.length, 1, `${copies}`);
    t.true(chunks.size > 0 && chunks.size < 8, 'a new import() belongs in lateModules of build.js');
  });
}

test('the code of a node is there once as a file, and embedded for each kind of module', (t) => {
  const lib = join(root, 'lib');
  const scripts = filesIn(lib).filter((path) => /\.c?js$/.test(path));

  const copies = scripts.filter((path) => {
    const texts = [readFileSync(join(lib, path), 'utf8'), ...embeddedIn(path)];
    return texts.some((text) => text.includes('function isPermanentFailure('));
  });

  const names = copies.map((path) => path.replace(/chunk-\w+/, 'chunk')).sort();
  t.deepEqual(names, ['src/chunk.cjs', 'src/chunk.js', 'workers/replica-bundle.js']);
  // Plain Rollup could not follow such an import.
  const modules = scripts.filter((path) => path.endsWith('.js'));
  const importsCommonJs = (path) =>
    /^import .*\.cjs";$/m.test(readFileSync(join(lib, path), 'utf8'));
  t.deepEqual(modules.filter(importsCommonJs), []);
});

test('the lock file names no registry', (t) => {
  const projects = join(root, 'test/projects');
  const folders = [root, ...readdirSync(projects).map((name) => join(projects, name))];

  t.deepEqual(
    folders.flatMap(lockOf).filter(([, { resolved }]) => resolved !== undefined),
    [],
  );
});

/** A repository with the files of the checkout as they are now, and nothing that is built. */
async function freshClone(t: ExecutionContext): Promise<string> {
  const clone = join(emptyProject(t), '../balsa');
  const listed = await run(root, 'git', 'ls-files', '-z', '-co', '--exclude-standard');
  for (const path of listed.stdout.split('\0').filter(Boolean)) {
    if (existsSync(join(root, path))) cpSync(join(root, path), join(clone, path));
  }
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@example.org'];
  await run(clone, 'git', 'init');
  await run(clone, 'git', 'add', '.');
  await run(clone, 'git', ...author, 'commit', '--no-gpg-sign', '--no-verify', '-m', 'all');
  return clone;
}

/** Runs the command of docs/install.md that begins with these words, with the real path in it. */
async function follow(cwd: string, start: string, clone: string): Promise<string> {
  const lines = readFileSync(join(root, 'docs/install.md'), 'utf8').split('\n');
  const command = lines.find((line) => line.startsWith(start));
  if (command === undefined) throw new Error(`docs/install.md has no command '${start}'`);
  const { stderr } = await run(cwd, 'sh', '-c', command.replace('/path/to/balsa', clone));
  return stderr;
}

async function checkInstallation(t: ExecutionContext, cwd: string, said: string): Promise<void> {
  t.notRegex(said, /install.script/);
  t.false(lockOf(cwd).some(([, { hasInstallScript }]) => hasInstallScript));
  t.true(bytesIn(join(cwd, 'node_modules')) < bytesMax);
  for (const app of Object.keys(apps)) {
    t.is((await run(cwd, process.execPath, app)).stdout, 'served served\n');
  }
  const balsa = join(cwd, 'node_modules/.bin/balsa');
  t.is((await run(cwd, balsa, '--version')).stdout, `${manifest.version}\n`);
  t.regex((await run(cwd, balsa, 'start')).stdout, /leader/, 'the demonstration');
}

soak('balsa installs from a git URL, and runs the demonstration', async (t) => {
  t.timeout(600_000);
  const cwd = emptyProject(t, apps);

  const said = await follow(cwd, 'npm install git+file://', await freshClone(t));

  await checkInstallation(t, cwd, said);
});

soak('balsa installs from the archive of npm pack, and runs the demonstration', async (t) => {
  t.timeout(600_000);
  const cwd = emptyProject(t, apps);
  const clone = await freshClone(t);

  await follow(clone, 'npm ci && npm pack', clone);
  const said = await follow(cwd, 'npm install /path/to/balsa/', clone);

  await checkInstallation(t, cwd, said);
});

test('the main entry loads none of the code that applies commands', (t) => {
  for (const entry of ['index.js', 'index.cjs']) {
    const chunks = readFileSync(join(root, 'lib/src', entry), 'utf8').match(/chunk-\w+\.c?js/g);
    const sources = chunks.flatMap((name) => sourcesOf(`src/${name}`)).join();

    t.regex(sources, /src\/open-store\./);
    t.notRegex(sources, /src\/state-machine\/state-machine\./);
  }
});

// A bundle with top-level await can deadlock on a late import of code that it shares, and a
// deployment may remove the folder of a release that is still running.
test('the main entry imports no file of the package later', (t) => {
  const textOf = (name) => readFileSync(join(root, 'lib/src', name), 'utf8');
  const lateImport = /\bimport\(\s*(?:\/\*.*\*\/\s*)*"\.\/[^"]+"/g;
  const chunks = textOf('index.js').match(/chunk-\w+\.js/g);

  const late = chunks.flatMap((name) => textOf(name).match(lateImport) ?? []);

  t.deepEqual(late, []);
});
