/** Creates user projects outside the checkout, with balsa installed in them. */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  constants,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { copyFile, link as hardLink, mkdir, readdir, readlink, symlink } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { directoryOf, type Lifetime } from '../support/directory.ts';
import { cached } from './cache.ts';

export const root: string = fileURLToPath(new URL('../../', import.meta.url));

export const manifest: {
  readonly version: string;
  readonly files: readonly string[];
  readonly bin: Readonly<Record<string, string>>;
  readonly dependencies: Readonly<Record<string, string>>;
} = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));

export interface Printed {
  readonly stdout: string;
  readonly stderr: string;
}

/** The text of each file by its name. */
export type ProjectFiles = Readonly<Record<string, string>>;

/** Disables Next.js telemetry. */
const quiet = { NEXT_TELEMETRY_DISABLED: '1' } as const;

/** Runs a program. Its error includes all output, because compilers print errors on stdout. */
export async function run(cwd: string, program: string, ...words: string[]): Promise<Printed> {
  const isNpm = program === 'npm' || program === 'sh';
  const certificates = isNpm ? process.env['BALSA_NPM_CERTS'] : '';
  // npm scripts export their settings, including the checkout's path, as environment variables.
  // The compile cache would keep the modules of every temporary project.
  const inherited = Object.entries(process.env).filter(
    ([name]) =>
      !/^(?:npm_(?:config_local_prefix|package_|lifecycle_)|NODE_COMPILE_CACHE)/.test(name),
  );
  // Jest and tsx leave caches in the temporary directory, so use one that is deleted with the
  // project.
  const own = basename(cwd) === 'my app' ? { TMPDIR: dirname(cwd) } : {};
  const env = {
    ...Object.fromEntries(inherited),
    ...own,
    ...quiet,
    NODE_EXTRA_CA_CERTS: certificates,
  };
  try {
    return await promisify(execFile)(program, words, { cwd, env, maxBuffer: 2 ** 26 });
  } catch (error) {
    if (error instanceof Error && 'stdout' in error) error.message += error.stdout;
    throw error;
  }
}

/** Returns the relative paths of all files in a folder. */
export function filesIn(folder: string): string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name).slice(join(folder, '/').length));
}

/** Creates a project without packages. Its path contains a space, as users' paths may. */
export function emptyProject(t: Lifetime, files: ProjectFiles = {}): string {
  const cwd = join(directoryOf(t), 'my app');
  const all = { 'package.json': '{ "type": "module", "private": true }', ...files };
  for (const [name, text] of Object.entries(all)) {
    mkdirSync(dirname(join(cwd, name)), { recursive: true });
    writeFileSync(join(cwd, name), text);
  }
  return cwd;
}

function checksumOf(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 16);
}

/** Changes with each build, and when a document is edited, which needs no build. */
function packageStamp(): string {
  const names = ['package.json', 'README.md', 'LICENSE', ...manifest.files];
  const paths = names
    .filter((name) => !name.startsWith('!'))
    .map((name) => join(root, name))
    .flatMap((path) =>
      statSync(path).isFile() ? [path] : filesIn(path).map((name) => join(path, name)),
    )
    .filter((path) => !path.endsWith('.bytecode'));
  return checksumOf(paths.map((path) => `${path} ${statSync(path).mtimeMs}`).join());
}

/** Unpacks the archive of `npm pack`, which all tests share. It is removed with lib/. */
async function addBalsa(cwd: string): Promise<string> {
  const words = ['pack', '--ignore-scripts', '--no-update-notifier', '--pack-destination'];
  const packed = await cached(join(root, '.cache/archives', packageStamp()), (draft) =>
    run(root, 'npm', ...words, draft),
  );
  const folder = join(cwd, 'node_modules/balsa');
  mkdirSync(folder, { recursive: true });
  const archive = join(packed, `balsa-${manifest.version}.tgz`);
  await run(folder, 'tar', '-xzf', archive, '--strip-components=1');
  return folder;
}

/**
 * Copies a folder, using hard links if possible, so tests must replace files instead of writing to
 * them. A symbolic link would not do, because tools would find the checkout's packages through it.
 */
async function mirror(from: string, to: string): Promise<void> {
  await mkdir(to, { recursive: true });
  const copies = (await readdir(from, { withFileTypes: true })).map(async (entry) => {
    const [source, target] = [join(from, entry.name), join(to, entry.name)];
    if (entry.isDirectory()) await mirror(source, target);
    else if (entry.isSymbolicLink()) await symlink(await readlink(source), target);
    else
      await hardLink(source, target).catch(() => copyFile(source, target, constants.COPYFILE_EXCL));
  });
  await Promise.all(copies);
}

/** A folder in test/projects/ that lists third-party packages and has a lock file. */
export type LockedProject =
  | 'engines'
  | 'frameworks'
  | 'machines'
  | 'managers'
  | 'next'
  | 'nitro'
  | 'orms'
  | 'runners'
  | 'suites'
  | 'tools';

/** Installs a locked project's packages into `cwd`. Only the first use needs the registry. */
export async function addPackages(cwd: string, project: LockedProject): Promise<void> {
  const source = join(root, 'test/projects', project);
  const names = ['package.json', 'package-lock.json'];
  const checksum = checksumOf(names.map((name) => readFileSync(join(source, name))).join());
  const cache = join(root, 'node_modules/.cache/test-projects', `${project}-${checksum}`);
  await cached(cache, (draft) => {
    for (const name of names) cpSync(join(source, name), join(draft, name));
    return run(draft, 'npm', 'ci', '--ignore-scripts', '--no-audit', '--no-fund');
  });
  await mirror(join(cache, 'node_modules'), join(cwd, 'node_modules'));
}

/** Creates a project with the package, its executables and copies of its locked dependencies. */
export async function installed(t: Lifetime, files?: ProjectFiles): Promise<string> {
  const cwd = emptyProject(t, files);
  const folder = await addBalsa(cwd);
  const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8'));
  for (const [path, { dev }] of Object.entries<{ dev?: boolean }>(packages)) {
    // The lock file also lists the binaries for other platforms.
    if (path === '' || dev || !existsSync(join(root, path))) continue;
    cpSync(join(root, path), join(folder, path), { recursive: true });
  }
  mkdirSync(join(cwd, 'node_modules/.bin'));
  for (const [name, path] of Object.entries(manifest.bin)) {
    symlinkSync(join('../balsa', path), join(cwd, 'node_modules/.bin', name));
  }
  return cwd;
}

/** Like `installed`, but without executables, and with dependencies linked from the checkout. */
export async function unpacked(t: Lifetime, files?: ProjectFiles): Promise<string> {
  const cwd = emptyProject(t, files);
  await addBalsa(cwd);
  for (const name of Object.keys(manifest.dependencies)) link(cwd, name);
  return cwd;
}

/** Links one of the checkout's packages into a project. */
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
