/**
 * The modules that a program preloads (`--require`, `--import`, `--loader`), and how a thread is
 * started with only some of them.
 *
 * A thread inherits them all. One that listens on a port would fail there, and one that creates a
 * cluster would do so without end.
 */
import { existsSync } from 'node:fs';
import { dirname, isAbsolute, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { WorkerOptions } from 'node:worker_threads';

export interface Preload {
  readonly flag: '--require' | '--import' | '--experimental-loader';
  readonly specifier: string;
}

/** The options of a `Worker` that say what it inherits. */
export type Inheritance = Pick<WorkerOptions, 'execArgv' | 'env'>;

const preloadFlags: Readonly<Record<string, Preload['flag']>> = {
  '-r': '--require',
  '--require': '--require',
  '--import': '--import',
  '--loader': '--experimental-loader',
  '--experimental-loader': '--experimental-loader',
};

/**
 * Flags that a thread keeps: its permissions, how it finds modules, and what it reports. Node.js
 * refuses a list with a flag of the whole process, and those hold in every thread anyway.
 */
const keptSwitches = [
  /^--(experimental-)?permission$/,
  /^--allow-(addons|child-process|inspector|net|wasi|worker)$/,
  /^--(no-)?(addons|deprecation|warnings|enable-source-maps|frozen-intrinsics|strip-types)$/,
  /^--(no-)?experimental-(detect-module|require-module|sqlite|(strip|transform)-types)$/,
  /^--experimental-(import-meta-resolve|vm-modules|wasm-modules)$/,
  /^--(preserve-symlinks|(throw|trace)-deprecation|trace-warnings)$/,
];
const keptSettings =
  /^(-C|--(conditions|allow-fs-(read|write)|disable-warning|experimental-default-type))$/;

/** Relative paths mean the directory in which the program began. It may leave that later. */
const firstDirectory = currentDirectory();

function currentDirectory(): string {
  try {
    return process.cwd();
  } catch {
    // The directory was removed.
    return '/';
  }
}

/** What a thread was started with. */
export class Preloads {
  readonly all: Preload[] = [];
  readonly #kept: string[] = [];

  static ofThisThread(): Preloads {
    return new Preloads(process.execArgv, process.env['NODE_OPTIONS'] ?? '');
  }

  constructor(execArgv: readonly string[], nodeOptions: string) {
    const words = [...wordsOf(nodeOptions), ...execArgv];
    for (let word = words.shift(); word !== undefined; word = words.shift()) {
      const [, spelt = '', given] = /^([^=]*)(?:=(.*))?$/s.exec(word) ?? [];
      const name = spelt.replaceAll('_', '-');
      const value = (): string => given ?? words.shift() ?? '';
      const flag = Object.hasOwn(preloadFlags, name) ? preloadFlags[name] : undefined;
      if (flag !== undefined) this.all.push({ flag, specifier: absolute(flag, value()) });
      else if (keptSettings.test(name)) this.#kept.push(name, value());
      else if (keptSwitches.some((kept) => kept.test(name))) this.#kept.push(name);
    }
  }

  /** With Yarn's Plug'n'Play, no thread can read a package without these. */
  get essential(): Preload[] {
    return this.all.filter(isEssential);
  }

  /** Those that are known to do nothing but load modules, such as TypeScript. */
  get loaders(): Preload[] {
    return this.all.filter((preload) => isEssential(preload) || isLoader(preload));
  }

  /** Starts a thread that runs only `wanted`. */
  only(wanted: readonly Preload[]): Inheritance {
    if (this.all.length === 0) return {};
    const preloads = this.all.filter((one) => wanted.includes(one)).map(forThread);
    const { NODE_OPTIONS: _, ...env } = process.env;
    const hasTsx = wanted.some(({ specifier }) => isPartOf('tsx', specifier));
    const tsconfig = hasTsx ? firstTsconfig(env['TSX_TSCONFIG_PATH']) : undefined;
    if (tsconfig !== undefined) env['TSX_TSCONFIG_PATH'] = tsconfig;
    const flags = preloads.flatMap(({ flag, specifier }) => [flag, specifier]);
    return { execArgv: [...this.#kept, ...flags], env };
  }
}

/** Splits `NODE_OPTIONS`. Double quotes keep spaces, and a backslash escapes within them. */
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

const loaderPackages = [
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
  // The command `tsx` adds this one. It handles the signals of the process.
  if (specifier.endsWith('preflight.cjs')) return false;
  return loaderPackages.some((name) => isPartOf(name, specifier));
}

function isPartOf(packageName: string, specifier: string): boolean {
  const inPackages = specifier.replaceAll('\\', '/').split('/node_modules/').at(-1);
  return `${inPackages}/`.startsWith(`${packageName}/`);
}

/** What tsx has read when the program began. A thread would look in the present directory. */
function firstTsconfig(given: string | undefined): string | undefined {
  if (currentDirectory() === firstDirectory) return undefined;
  if (given) return resolve(firstDirectory, given);
  for (let directory = firstDirectory; ; directory = dirname(directory)) {
    const path = resolve(directory, 'tsconfig.json');
    if (existsSync(path)) return path;
    if (dirname(directory) === directory) return undefined;
  }
}

/** On Node.js 20, tsx registers itself only in the main thread. Others have to ask it. */
function forThread(preload: Preload): Preload {
  const { flag, specifier } = preload;
  if (flag !== '--import' || !isPartOf('tsx', specifier)) return preload;
  try {
    const isFile = specifier.startsWith('file:') || isAbsolute(specifier);
    // Bundlers warn of an import of `createRequire` that they cannot follow.
    const { createRequire } = process.getBuiltinModule('node:module');
    const root = createRequire(isFile ? specifier : `${firstDirectory}/`).resolve('tsx/esm/api');
    const [esm, cjs] = ['index.mjs', '../../cjs/api/index.mjs'].map((path) =>
      JSON.stringify(new URL(path, pathToFileURL(root))),
    );
    const source = `(await import(${cjs})).register(); (await import(${esm})).register();`;
    return { flag, specifier: `data:text/javascript,${encodeURIComponent(source)}` };
  } catch {
    // This version of tsx has no such interface.
    return preload;
  }
}
