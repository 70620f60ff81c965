/**
 * Tests the two documented ways to install balsa, and the size and contents of an installation. The
 * package has an ES module build (.js) and a CommonJS build (.cjs), each split into shared files
 * called chunks. The code that runs a node is also embedded in them as a string, for applications
 * that are bundled.
 */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { soak, test } from '../support/soak.ts';
import { embeddedIn } from './embedded.ts';
import { commandsFor, follow, freshClone, packCommands } from './instructions.ts';
import { apps, emptyProject, filesIn, manifest, root, run, unpacked } from './project.ts';
import { sourcesOf } from './sources.ts';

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

/** Returns a folder's size on a typical disk, where each file occupies whole blocks. */
function bytesIn(folder: string): number {
  const sizes = filesIn(folder).map((path) => statSync(join(folder, path)).size);
  return sizes.reduce((sum, size) => sum + Math.ceil(size / 4096) * 4096, 0);
}

soak(
  'the package and its dependencies take less than 30 MB and have no install scripts',
  async (t) => {
    const folder = join(await unpacked(t), 'node_modules/balsa');
    const dependencies = lockOf(root).filter(([path, { dev }]) => path !== '' && !dev);
    // The lock file also lists the binaries for other platforms.
    const folders = dependencies.map(([path]) => join(root, path)).filter(existsSync);
    const { scripts } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));

    const bytes = [folder, ...folders].reduce((sum, path) => sum + bytesIn(path), 0);

    t.true(bytes < bytesMax, `${bytes} bytes`);
    t.deepEqual(
      dependencies.filter(([, { hasInstallScript }]) => hasInstallScript),
      [],
    );
    for (const name of ['preinstall', 'install', 'postinstall']) t.false(name in scripts);
  },
);

for (const extension of ['js', 'cjs']) {
  test(`the .${extension} build contains the library once, and its main entry loads only a few chunks`, (t) => {
    const lib = join(root, 'lib');
    const read = (path: string): string => readFileSync(join(lib, path), 'utf8');
    const scripts = filesIn(lib).filter((path) => path.endsWith(`.${extension}`));

    const copies = scripts.filter((path) =>
      sourcesOf(path).join().includes('/src/cluster/cluster.'),
    );
    const chunks = new Set(read(`src/index.${extension}`).match(/chunk-\w+/g));

    t.is(copies.length, 1, `${copies}`);
    t.true(chunks.size > 0 && chunks.size < 8, 'a new import() belongs in lateModules');
  });
}

test('the code of a Raft node ships once as a file, and once embedded in each module format', (t) => {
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

test('no lock file contains a registry URL', (t) => {
  const projects = join(root, 'test/projects');
  const folders = [root, ...readdirSync(projects).map((name) => join(projects, name))];

  t.deepEqual(
    folders.flatMap(lockOf).filter(([, { resolved }]) => resolved !== undefined),
    [],
  );
});

async function checkInstallation(t: ExecutionContext, cwd: string): Promise<void> {
  t.false(lockOf(cwd).some(([, { hasInstallScript }]) => hasInstallScript));
  t.true(bytesIn(join(cwd, 'node_modules')) < bytesMax);
  for (const app of Object.keys(apps)) {
    t.is((await run(cwd, process.execPath, app)).stdout, 'served served\n');
  }
  const balsa = join(cwd, 'node_modules/.bin/balsa');
  t.is((await run(cwd, balsa, '--version')).stdout, `${manifest.version}\n`);
  t.regex((await run(cwd, balsa, 'start')).stdout, /leader/, 'the demonstration');
}

soak('balsa installs from a git URL, and its API and CLI work', async (t) => {
  t.timeout(600_000);
  const cwd = emptyProject(t, apps);

  await follow(cwd, commandsFor('npm', 'git', await freshClone(t)));

  await checkInstallation(t, cwd);
});

soak('balsa installs from an npm pack archive, and its API and CLI work', async (t) => {
  t.timeout(600_000);
  const cwd = emptyProject(t, apps);
  const clone = await freshClone(t);

  await follow(clone, packCommands);
  const said = await follow(cwd, commandsFor('npm', 'archive', clone));

  t.is((await run(clone, 'git', 'status', '--porcelain')).stdout, '', 'packing changes no file');
  t.notRegex(said, /install.script/);
  // npm counts `prepare` as an install script of a package that is not from a registry.
  t.notRegex(readFileSync(join(cwd, 'node_modules/balsa/package.json'), 'utf8'), /"prepare"/);
  await checkInstallation(t, cwd);
});

test('the main entry point does not load the state machine code, which only nodes need', (t) => {
  for (const entry of ['index.js', 'index.cjs']) {
    const chunks = readFileSync(join(root, 'lib/src', entry), 'utf8').match(/chunk-\w+\.c?js/g);
    const sources = chunks.flatMap((name) => sourcesOf(`src/${name}`)).join();

    t.regex(sources, /src\/open-store\./);
    t.notRegex(sources, /src\/state-machine\/state-machine\./);
  }
});

// A bundle with top-level await can deadlock on a late import of code that it shares, and a
// deployment may remove the folder of a release that is still running.
test("the main entry point has no dynamic import() of the package's own files", (t) => {
  const textOf = (name) => readFileSync(join(root, 'lib/src', name), 'utf8');
  const lateImport = /\bimport\(\s*(?:\/\*.*\*\/\s*)*"\.\/[^"]+"/g;
  const chunks = textOf('index.js').match(/chunk-\w+\.js/g);

  const late = chunks.flatMap((name) => textOf(name).match(lateImport) ?? []);

  t.deepEqual(late, []);
});
