/** A project of a user, outside the checkout, with balsa in it. */
import { execFile } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { cp } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { crc32 } from 'node:zlib';
import { directoryOf, type Lifetime } from '../directory.js';

export const root: string = fileURLToPath(new URL('../../../', import.meta.url));

export const manifest: {
  readonly version: string;
  readonly bin: Readonly<Record<string, string>>;
  readonly dependencies: Readonly<Record<string, string>>;
} = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));

export interface Printed {
  readonly stdout: string;
  readonly stderr: string;
}

/** The text of each file by its name. */
export type ProjectFiles = Readonly<Record<string, string>>;

/** Runs a program. Its error has all that it printed, because compilers complain on stdout. */
export async function run(cwd: string, program: string, ...words: string[]): Promise<Printed> {
  const isNpm = program === 'npm' || program === 'sh';
  const certificates = isNpm ? process.env['BALSA_NPM_CERTS'] : '';
  // A script of npm passes on its settings, and among them the folder of the checkout.
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^npm_(?:config_local_prefix|package_|lifecycle_)/.test(name),
  );
  const env = { ...Object.fromEntries(inherited), NODE_EXTRA_CA_CERTS: certificates };
  try {
    return await promisify(execFile)(program, words, { cwd, env, maxBuffer: 2 ** 26 });
  } catch (error) {
    if (error instanceof Error && 'stdout' in error) error.message += error.stdout;
    throw error;
  }
}

/** The paths of all files in a folder, from that folder. */
export function filesIn(folder: string): string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name).slice(join(folder, '/').length));
}

/** A project without packages. Its path has a space, as the paths of users do. */
export function emptyProject(t: Lifetime, files: ProjectFiles = {}): string {
  const cwd = join(directoryOf(t), 'my app');
  const all = { 'package.json': '{ "type": "module", "private": true }', ...files };
  for (const [name, text] of Object.entries(all)) {
    mkdirSync(dirname(join(cwd, name)), { recursive: true });
    writeFileSync(join(cwd, name), text);
  }
  return cwd;
}

/**
 * Fills a folder, unless an earlier call of any process has. The folder appears whole or not at all.
 */
async function cached(folder: string, fill: (draft: string) => Promise<unknown>): Promise<string> {
  if (existsSync(folder)) return folder;
  mkdirSync(dirname(folder), { recursive: true });
  const draft = mkdtempSync(`${folder}-draft-`);
  try {
    await fill(draft);
    if (!existsSync(folder)) renameSync(draft, folder);
  } catch (error) {
    // Another process may have been a moment faster.
    if (!existsSync(folder)) throw error;
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
  return folder;
}

/** Unpacks the archive of `npm pack`, which is made once for each build. */
async function addBalsa(cwd: string): Promise<string> {
  const packed = await cached(join(root, 'dist/test/archive'), (draft) =>
    run(
      root,
      'npm',
      'pack',
      '--ignore-scripts',
      '--no-update-notifier',
      '--pack-destination',
      draft,
    ),
  );
  const folder = join(cwd, 'node_modules/balsa');
  mkdirSync(folder, { recursive: true });
  const archive = join(packed, `balsa-${manifest.version}.tgz`);
  await run(folder, 'tar', '-xzf', archive, '--strip-components=1');
  return folder;
}

/** A folder of test/projects/: packages of others, with a lock file. */
export type LockedProject = 'runners' | 'suites' | 'tools';

/** Gives a project the packages of a locked one. Only its first use needs the registry. */
export async function addPackages(cwd: string, project: LockedProject): Promise<void> {
  const source = join(root, 'test/projects', project);
  const checksum = crc32(readFileSync(join(source, 'package-lock.json')));
  const cache = join(root, 'node_modules/.cache/test-projects', `${project}-${checksum}`);
  await cached(cache, (draft) => {
    cpSync(source, draft, { recursive: true });
    return run(draft, 'npm', 'ci', '--ignore-scripts', '--no-audit', '--no-fund');
  });
  const copy = { recursive: true, verbatimSymlinks: true };
  await cp(join(cache, 'node_modules'), join(cwd, 'node_modules'), copy);
}

/** A project with the package, its commands and copies of its locked dependencies. */
export async function installed(t: Lifetime, files?: ProjectFiles): Promise<string> {
  const cwd = emptyProject(t, files);
  const folder = await addBalsa(cwd);
  const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8'));
  for (const [path, { dev }] of Object.entries<{ dev?: boolean }>(packages)) {
    // The lock also has the binaries of other platforms.
    if (path === '' || dev || !existsSync(join(root, path))) continue;
    cpSync(join(root, path), join(folder, path), { recursive: true });
  }
  mkdirSync(join(cwd, 'node_modules/.bin'));
  for (const [name, path] of Object.entries(manifest.bin)) {
    symlinkSync(join('../balsa', path), join(cwd, 'node_modules/.bin', name));
  }
  return cwd;
}

/** The same, but quicker: no commands, and the declared dependencies are links into the checkout. */
export async function unpacked(t: Lifetime, files?: ProjectFiles): Promise<string> {
  const cwd = emptyProject(t, files);
  await addBalsa(cwd);
  for (const name of Object.keys(manifest.dependencies)) link(cwd, name);
  return cwd;
}

/** Gives a project a package of the checkout. */
export function link(cwd: string, name: string): void {
  const path = join(cwd, 'node_modules', name);
  mkdirSync(dirname(path), { recursive: true });
  symlinkSync(join(root, 'node_modules', name), path);
}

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

/** Each of these programs prints `served served`. */
export const apps: ProjectFiles = {
  'app.js': `import { createCluster } from 'balsa';${program}`,
  'app.cjs': `const { createCluster } = require('balsa');(async () => {${program}})();`,
};
