/** Installs and starts each runtime on which the smoke test (the tour) runs. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { addPackages, root, run } from '../package/project.ts';
import type { Lifetime } from '../support/directory.ts';
import type { Command, Plan } from './fixtures/stage.ts';

export interface Platform extends Plan {
  /** Starts the tour. */
  readonly command: Command;
  readonly env?: Readonly<Record<string, string>>;
  /** Where the project has to be. Default: anywhere. */
  readonly home?: string;
}

/** Prepares a platform in `folder`, which is empty and is deleted when `t` ends. */
type Prepare = (folder: string, t: Lifetime) => Promise<Platform>;

const arm64Version = '26.15.1';

/**
 * Older than balsa requires, because Node.js 24 and later abort at startup under Wine 8.0, which
 * Debian 12 has. Their V8 reserves its tables with `VirtualAlloc2` and `MEM_RESERVE_PLACEHOLDER`.
 * Wine 8.0 has that function, so V8 does not use its fallback, but rejects that flag. Node.js
 * 23 starts, but can crash when a thread exits during `Atomics.waitAsync` (nodejs/node#56236).
 */
const wineVersion = '22.24.0';

const thisNode: Command = [process.execPath];

const engines: Readonly<Record<'bun' | 'deno', string>> = JSON.parse(
  readFileSync(join(root, 'test/projects/engines/package.json'), 'utf8'),
).dependencies;

export const platforms: Readonly<Record<string, Prepare>> = {
  node: async () => ({ runtime: `Node.js ${process.versions.node} `, command: thisNode }),

  async bun(folder) {
    await addPackages(folder, 'engines');
    const build = `bun-${process.platform}-${process.arch === 'arm64' ? 'aarch64' : process.arch}`;
    const own = [join(folder, 'node_modules/@oven', build, 'bin/bun'), '--no-install'];
    const env = { DO_NOT_TRACK: '1', BUN_RUNTIME_TRANSPILER_CACHE_PATH: join(folder, 'cache') };
    return { runtime: `Bun ${engines.bun} `, command: own, own, partner: thisNode, env };
  },

  async deno(folder) {
    await addPackages(folder, 'engines');
    const build = `${process.platform}-${process.arch}${process.platform === 'linux' ? '-glibc' : ''}`;
    const own = [join(folder, 'node_modules/@deno', build, 'deno'), 'run', '-A', '--cached-only'];
    const env = { DENO_NO_UPDATE_CHECK: '1', DENO_DIR: join(folder, 'cache') };
    return { runtime: `Deno ${engines.deno} `, command: own, own, partner: thisNode, env };
  },

  async wine(folder, t) {
    const build = { conda: 'win-64', npm: 'win-x64', file: 'node.exe' };
    const node = await foreignNode(folder, wineVersion, build);
    const env = {
      WINEPREFIX: join(folder, 'wine'),
      WINEDEBUG: '-all',
      // Without these, Wine offers to download .NET and a browser, and writes menus of the desktop.
      WINEDLLOVERRIDES: 'mscoree,mshtml,winemenubuilder.exe=',
      LANG: 'C.UTF-8',
      TMPDIR: folder,
    };
    const options = { env: { ...process.env, ...env }, stdio: 'ignore' } as const;
    t.teardown(() => execFileSync('sh', ['-c', 'wineserver -k; wineserver -w'], options));
    execFileSync('wine', ['winecfg', '-v', 'win10'], options);
    // On drive Z:, a program would find the /proc of Linux.
    const home = join(env.WINEPREFIX, 'drive_c');
    const runtime = `Node.js ${wineVersion} on win32`;
    return { runtime, command: ['wine', node], env, home };
  },

  async arm64(folder) {
    const build = { conda: 'linux-aarch64', npm: 'linux-arm64', file: 'node' };
    const node = await foreignNode(folder, arm64Version, build);
    // The commands start `process.execPath`, which this kernel cannot run without the emulator.
    const [script, preload] = [join(folder, 'emulated-node'), join(folder, 'exec-path.cjs')];
    const emulator = 'qemu-aarch64 -cpu cortex-a72 -L /usr/aarch64-linux-gnu';
    const text = `#!/bin/sh\nexec ${emulator} '${node}' --require '${preload}' "$@"\n`;
    writeFileSync(script, text, { mode: 0o755 });
    writeFileSync(preload, `process.execPath = ${JSON.stringify(script)};\n`);
    const own = [script];
    const runtime = `Node.js ${arm64Version} on linux arm64`;
    return { runtime, command: own, own, partner: thisNode };
  },
};

interface Build {
  /** The name of the platform in conda-forge, and in the packages behind `npm install node`. */
  readonly conda: string;
  readonly npm: string;
  readonly file: string;
}

/** The path of a Node.js for another platform: from conda-forge if that works, or else from npm. */
async function foreignNode(folder: string, version: string, build: Build): Promise<string> {
  const { conda, npm, file } = build;
  const prefix = join(folder, 'node');
  const create = ['create', '--yes', '--root-prefix', join(folder, 'mamba'), '--prefix', prefix];
  const from = ['--override-channels', '--channel', 'conda-forge', '--platform', conda];
  try {
    await run(folder, 'micromamba', ...create, ...from, `nodejs=${version}`);
    console.log(`Node.js ${version} for ${conda} is from conda-forge`);
  } catch {
    console.log(`micromamba is missing, or has no Node.js ${version} for ${conda}; using npm`);
    const packed = await run(folder, 'npm', 'pack', '--silent', `node-${npm}@${version}`);
    mkdirSync(prefix, { recursive: true });
    await run(folder, 'tar', '-xzf', packed.stdout.trim(), '-C', prefix, '--strip-components=1');
  }
  return existsSync(join(prefix, file)) ? join(prefix, file) : join(prefix, 'bin', file);
}
