/**
 * Installs balsa as the manual describes with each supported package manager, from an archive and
 * from git, and runs a program that uses it. It also runs the README's commands with npm 12.
 *
 *     node test/package/managers.ts [WORDS...]
 *
 * With WORDS, it runs only the checks whose name contains one of them. test/projects/managers has
 * the versions of the package managers.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, realpathSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { dirname, join, resolve } from 'node:path';
import { directoryOf, type Lifetime } from '../support/directory.ts';
import { commandsFor, follow, freshClone, linesOf, packCommands } from './instructions.ts';
import { addPackages, apps, emptyProject, manifest, run } from './project.ts';

interface Manager {
  /** The name that docs/install.md uses in its comments. */
  readonly label: string;
  readonly command: 'npm' | 'pnpm' | 'yarn';
  /** The executable. A relative path starts at node_modules. */
  readonly path: string;
}

const managers: Readonly<Record<string, Manager>> = {
  // Node.js 26 comes with this npm.
  'npm 11': {
    label: 'npm',
    command: 'npm',
    path: realpathSync(join(dirname(process.execPath), 'npm')),
  },
  'npm 12': { label: 'npm', command: 'npm', path: 'npm/bin/npm-cli.js' },
  pnpm: {
    label: 'pnpm',
    command: 'pnpm',
    path: `@pnpm/exe.${process.platform}-${process.arch}/pnpm`,
  },
  'Yarn 1': { label: 'Yarn 1', command: 'yarn', path: 'yarn/bin/yarn.js' },
  'Yarn 4': { label: 'Yarn 4', command: 'yarn', path: '@yarnpkg/cli-dist/bin/yarn.js' },
};

const teardowns: (() => void)[] = [];
const t: Lifetime = { teardown: (run) => void teardowns.unshift(run) };
process.on('exit', () => {
  for (const run of teardowns) run();
});
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1));

const tools = directoryOf(t);
const { PATH: inheritedPath, NODE_EXTRA_CA_CERTS: certificates = '' } = process.env;
Object.assign(process.env, {
  BALSA_NPM_CERTS: certificates,
  // pnpm and Yarn keep their caches here, where an earlier build cannot hide a broken one.
  XDG_CACHE_HOME: join(tools, 'cache'),
  XDG_DATA_HOME: join(tools, 'data'),
  XDG_STATE_HOME: join(tools, 'state'),
  YARN_ENABLE_TELEMETRY: '0',
});
await addPackages(tools, 'managers');
const clone = await freshClone(t);

/** Puts a package manager first on the PATH, where the scripts that it runs find it too. */
function use(name: string): Manager {
  const { command, path } = managers[name];
  const bin = join(tools, name.replace(' ', '-'));
  const interpreter = path.endsWith('.js') ? 'node' : '';
  const script = `#!/bin/sh\nexec ${interpreter} '${resolve(tools, 'node_modules', path)}' "$@"\n`;
  mkdirSync(bin, { recursive: true });
  writeFileSync(join(bin, command), script, { mode: 0o755 });
  process.env['PATH'] = [bin, dirname(process.execPath), inheritedPath].join(':');
  return managers[name];
}

/** Serves the clone on the loopback interface, for Yarn 4. Resolves to its URL. */
async function serveClone(): Promise<string> {
  const words = ['daemon', '--inetd', '--export-all', `--base-path=${dirname(clone)}`];
  const server = createServer({ pauseOnConnect: true }, (socket) => {
    spawn('git', words, { stdio: [socket, socket, 'ignore'] }).on('exit', () => socket.destroy());
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return `git://127.0.0.1:${(server.address() as AddressInfo).port}/balsa/.git`;
}

async function checkInstallation(name: string, source: 'archive' | 'git'): Promise<void> {
  const { label } = use(name);
  const cwd = emptyProject(t, apps);
  const commands = commandsFor(label, source, clone).map((line) =>
    line.replace('https://example.com/balsa.git', url),
  );

  const warnings = await follow(cwd, commands);

  if (source === 'archive') assert.doesNotMatch(warnings, /install.script/);
  // Yarn 4 creates no node_modules, so only Yarn can start a program.
  const [node, balsa] =
    name === 'Yarn 4' ? ['yarn node', 'yarn balsa'] : ['node', 'node_modules/.bin/balsa'];
  const printed = async (line: string) => (await run(cwd, 'sh', '-c', line)).stdout;
  for (const app of Object.keys(apps)) {
    assert.equal(await printed(`${node} ${app}`), 'served served\n');
  }
  assert.equal(await printed(`${balsa} --version`), `${manifest.version}\n`);
}

async function checkReadme(pattern: RegExp, expected: RegExp): Promise<void> {
  use('npm 12');
  const [command] = linesOf('README.md', pattern);
  assert.match((await run(await freshClone(t), 'sh', '-c', command)).stdout, expected);
}

const url = await serveClone();
let packed: Promise<unknown> | undefined;
const checks = new Map<string, () => Promise<void>>();
for (const name of Object.keys(managers)) {
  checks.set(`${name} installs the archive`, async () => {
    use('npm 12');
    packed ??= follow(clone, packCommands);
    await packed;
    await checkInstallation(name, 'archive');
  });
  checks.set(`${name} installs from git`, () => checkInstallation(name, 'git'));
}
checks.set('README: npm start', () => checkReadme(/^npm ci && npm start/, /leader/));
checks.set('README: npm cit', () => checkReadme(/^npm cit/, /\d+ tests passed/));

const words = process.argv.slice(2);
const chosen = [...checks].filter(
  ([name]) => words.length === 0 || words.some((word) => name.includes(word)),
);
assert(chosen.length > 0, `expected words from: ${[...checks.keys()].join(', ')}`);
for (const [name, check] of chosen) {
  const startMs = performance.now();
  try {
    await check();
    console.log(`✔ ${name} (${Math.round((performance.now() - startMs) / 1_000)} s)`);
  } catch (error) {
    console.error(`✘ ${name}\n${(error as Error).message}`);
    process.exitCode = 1;
  }
}
