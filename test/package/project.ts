/** A project of a user, outside the checkout, with balsa in it. */
import { execFile } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { directoryOf, type Lifetime } from '../directory.js';

export const root: string = fileURLToPath(new URL('../../../', import.meta.url));

export const manifest: {
  readonly version: string;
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

/** Packs what is built. Resolves to the path of the archive. */
export async function pack(folder: string): Promise<string> {
  await run(root, 'npm', 'pack', '--ignore-scripts', '--pack-destination', folder);
  return join(folder, `balsa-${manifest.version}.tgz`);
}

export async function addPackages(cwd: string, ...names: readonly string[]): Promise<Printed> {
  return await run(cwd, 'npm', 'install', '--no-audit', '--no-fund', ...names);
}

/** A project in which npm has installed the archive. This needs the registry. */
export async function installed(t: Lifetime, files?: ProjectFiles): Promise<string> {
  const cwd = emptyProject(t, files);
  await addPackages(cwd, await pack(cwd));
  return cwd;
}

/** The same without the registry: the declared dependencies are links into the checkout. */
export async function unpacked(t: Lifetime, files?: ProjectFiles): Promise<string> {
  const cwd = emptyProject(t, files);
  const folder = join(cwd, 'node_modules/balsa');
  mkdirSync(folder, { recursive: true });
  await run(folder, 'tar', '-xzf', await pack(cwd), '--strip-components=1');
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
