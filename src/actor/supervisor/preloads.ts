/**
 * Controls which of the application's preloaded modules (`--require`, `--import`, `--loader`) run
 * in the worker threads that balsa starts.
 *
 * By default, a worker thread inherits all preloads. That is harmful: a preload that listens on a
 * port would fail in the worker, and one that creates a cluster would start threads recursively.
 * Some preloads are needed, however, such as a TypeScript loader. `Preloads` parses `execArgv`,
 * `NODE_OPTIONS` (which `--env-file` can also set) and the Node.js configuration file. It classifies
 * the preloads, and builds `Worker` options that keep only the chosen ones.
 */
import type { ForkOptions } from 'node:child_process';
import { existsSync } from 'node:fs';
import { dirname, isAbsolute, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { WorkerOptions } from 'node:worker_threads';
import { configFileFlag, configFileFlags } from './config-file.ts';

export interface Preload {
  readonly flag: '--require' | '--import' | '--experimental-loader';
  readonly specifier: string;
}

/**
 * The Node.js flags (`execArgv`) and environment (`env`) to start an actor's worker thread with.
 * They replace the ones that the thread would inherit from its parent.
 */
export type Inheritance = Pick<WorkerOptions, 'execArgv' | 'env'>;

const preloadFlags: Readonly<Record<string, Preload['flag']>> = {
  '-r': '--require',
  '--require': '--require',
  '--import': '--import',
  '--loader': '--experimental-loader',
  '--experimental-loader': '--experimental-loader',
};

/**
 * The other flags that are passed on to a thread: those for permissions, module resolution, built-in
 * APIs, networking and diagnostics. This is an allowlist because Node.js rejects an `execArgv` that
 * contains a process-wide flag, and such flags apply to every thread anyway. A switch also matches
 * with the prefix `--no-`.
 */
const keptSwitches = [
  /^--permission(-audit)?$/,
  /^--allow-(addons|child-process|ffi|fs-vfs|inspector|net|openssl-store|wasi|worker)$/,
  /^--(addons|deprecation|warnings|enable-source-maps|frozen-intrinsics|strip-types)$/,
  /^--(global-search-paths|require-module|async-context-frame)$/,
  /^--experimental-(detect-module|ffi|require-module|sqlite|strip-types)$/,
  /^--experimental-(import-(meta-resolve|text)|(addon|vm)-modules|stream-iter|vfs)$/,
  /^--experimental-(eventsource|global-navigator|shadow-realm|web(socket|storage|-worker))$/,
  /^--experimental-strip-private-modules$/,
  /^--(use-(env-proxy|system-ca)|tls-(min-v1\.[0-3]|max-v1\.[23])|network-family-autoselection)$/,
  /^--(preserve-symlinks|(pending|throw|trace)-deprecation|trace-(uncaught|warnings))$/,
];
const keptSettings = [
  /^(-C|--(conditions|allow-fs-(read|write)|experimental-package-map|localstorage-file))$/,
  /^--(dns-result-order|max-http-header-size|network-family-autoselection-attempt-timeout)$/,
  /^--(disable-warning|redirect-warnings|unhandled-rejections)$/,
];

/** The flags that would make a child process read its preloads from an environment file again. */
const envFileFlag = /^--env-file(-if-exists)?$/;

/**
 * The initial working directory, against which relative preloads are resolved. The application may
 * change directory later.
 */
const firstDirectory = currentDirectory();

function currentDirectory(): string {
  try {
    return process.cwd();
  } catch {
    // The working directory has been deleted.
    return '/';
  }
}

/** Read as early as possible, because the file may later be edited or deleted. */
const configuredFlags = configFileFlags(process.execArgv);

/** The preloads and the inheritable flags that a thread was started with. */
export class Preloads {
  readonly all: Preload[] = [];
  /** The other flags that a thread accepts. */
  readonly #kept: string[] = [];
  /** The remaining flags, except those that name a file with further options. */
  readonly #others: string[] = [];

  static ofThisThread(): Preloads {
    return new Preloads(process.execArgv, process.env['NODE_OPTIONS'] ?? '', configuredFlags);
  }

  constructor(execArgv: readonly string[], nodeOptions: string, configured: string[] = []) {
    const words = [...configured, ...wordsOf(nodeOptions), ...execArgv];
    for (let word = words.shift(); word !== undefined; word = words.shift()) {
      const [, spelt = '', given] = /^([^=]*)(?:=(.*))?$/s.exec(word) ?? [];
      const name = spelt.replaceAll('_', '-');
      const value = (): string => given ?? words.shift() ?? '';
      const flag = Object.hasOwn(preloadFlags, name) ? preloadFlags[name] : undefined;
      if (flag !== undefined) this.all.push({ flag, specifier: absolute(flag, value()) });
      else if (envFileFlag.test(name)) value();
      else if (keptSettings.some((kept) => kept.test(name))) this.#kept.push(name, value());
      else if (keptSwitches.some((kept) => kept.test(name.replace(/^--no-/, '--')))) {
        this.#kept.push(name);
      } else if (!configFileFlag.test(word)) this.#others.push(word);
    }
  }

  /** The preloads of Yarn's Plug'n'Play, without which no thread can load a package. */
  get essential(): Preload[] {
    return this.all.filter(isEssential);
  }

  /** The preloads that are known to do nothing but load modules, such as TypeScript loaders. */
  get loaders(): Preload[] {
    return this.all.filter((preload) => isEssential(preload) || isLoader(preload));
  }

  /** Returns the `Worker` options for a thread that runs only the `wanted` preloads. */
  only(wanted: readonly Preload[]): Inheritance {
    if (this.all.length === 0) return {};
    // If the permission flags are unknown, a thread keeps them only by inheriting everything.
    const isPermission = (flag: string): boolean => flag.startsWith('--permission');
    if (process.permission !== undefined && !this.#kept.some(isPermission)) return {};
    const preloads = this.all.filter((one) => wanted.includes(one)).map(forThread);
    const { NODE_OPTIONS: _, ...env } = process.env;
    const hasTsx = wanted.some(({ specifier }) => isPartOf('tsx', specifier));
    const tsconfig = hasTsx ? firstTsconfig(env['TSX_TSCONFIG_PATH']) : undefined;
    if (tsconfig !== undefined) env['TSX_TSCONFIG_PATH'] = tsconfig;
    const flags = preloads.flatMap(({ flag, specifier }) => [flag, specifier]);
    return { execArgv: [...this.#kept, ...flags], env };
  }

  /** Returns the `fork` options for a child process that runs only the essential preloads. */
  forChildProcess(): Pick<ForkOptions, 'execArgv' | 'env'> {
    const { execArgv, env } = this.only(this.essential);
    if (execArgv === undefined) return {};
    return { execArgv: [...this.#others, ...execArgv], env: env as NodeJS.ProcessEnv };
  }
}

/** Returns the `Worker` options for a thread that runs only balsa's own code. */
export function withoutPreloads(): Inheritance {
  const preloads = Preloads.ofThisThread();
  return preloads.only(preloads.essential);
}

/** Splits `NODE_OPTIONS` into words. Double quotes preserve spaces, and allow backslash escapes. */
function wordsOf(text: string): string[] {
  const quoted = /"((?:\\.|[^"\\])*)"/gs;
  return Array.from(text.match(/(?:"(?:\\.|[^"\\])*"|[^ "])+/gs) ?? [], (word) =>
    word.replace(quoted, (_, inner: string) => inner.replace(/\\(.)/gs, '$1')),
  );
}

function absolute(flag: Preload['flag'], specifier: string): string {
  if (!/^\.\.?[/\\]/.test(specifier)) return specifier;
  if (flag === '--require') return resolve(firstDirectory, specifier);
  return new URL(specifier, pathToFileURL(`${firstDirectory}/`)).href;
}

function isEssential({ specifier }: Preload): boolean {
  return /[/\\]\.pnp\.(c?js|loader\.mjs)$/.test(specifier);
}

/** The packages that are known to do nothing but load modules. */
export const loaderPackages: readonly string[] = [
  '@babel/register',
  '@oxc-node/core',
  '@swc-node/register',
  '@swc/register',
  'esbuild-register',
  'jiti',
  'ts-node',
  'tsconfig-paths',
  'tsx',
];

function isLoader({ specifier }: Preload): boolean {
  // The `tsx` command adds this preload to handle process signals, so it is not a loader.
  if (specifier.endsWith('preflight.cjs')) return false;
  return loaderPackages.some((name) => isPartOf(name, specifier));
}

function isPartOf(packageName: string, specifier: string): boolean {
  const inPackages = specifier.replaceAll('\\', '/').split('/node_modules/').at(-1);
  return `${inPackages}/`.startsWith(`${packageName}/`);
}

/**
 * Finds the tsconfig that tsx read at startup, if the working directory has changed since. In a new
 * thread, tsx would otherwise search from the current directory.
 */
function firstTsconfig(given: string | undefined): string | undefined {
  if (currentDirectory() === firstDirectory) return undefined;
  if (given) return resolve(firstDirectory, given);
  for (let directory = firstDirectory; ; directory = dirname(directory)) {
    const path = resolve(directory, 'tsconfig.json');
    if (existsSync(path)) return path;
    if (dirname(directory) === directory) return undefined;
  }
}

/**
 * Adapts a preload for a worker thread. tsx is replaced with a module that calls its `register`
 * functions by their paths, because a thread cannot resolve the name `tsx` once the working
 * directory has changed.
 */
function forThread(preload: Preload): Preload {
  const { flag, specifier } = preload;
  if (flag !== '--import' || !isPartOf('tsx', specifier)) return preload;
  try {
    const isFile = specifier.startsWith('file:') || isAbsolute(specifier);
    // Bundlers warn about a static import of `createRequire`, because they cannot follow it.
    const { createRequire } = process.getBuiltinModule('node:module');
    const root = createRequire(isFile ? specifier : `${firstDirectory}/`).resolve('tsx/esm/api');
    const [esm, cjs] = ['index.mjs', '../../cjs/api/index.mjs'].map((path) =>
      JSON.stringify(new URL(path, pathToFileURL(root))),
    );
    const source = `(await import(${cjs})).register(); (await import(${esm})).register();`;
    return { flag, specifier: `data:text/javascript,${encodeURIComponent(source)}` };
  } catch {
    // This version of tsx does not have that API.
    return preload;
  }
}
