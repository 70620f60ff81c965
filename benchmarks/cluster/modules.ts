/**
 * Loads and validates the user's modules for `balsa bench`: a custom state machine (`--machine`)
 * and a custom workload (`--workload`).
 *
 * Each module is resolved to a URL that any thread can import. If Node.js cannot run a TypeScript
 * module directly, it is bundled with esbuild into a temporary directory, which is removed when the
 * `Modules` object is disposed of.
 */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { invalidValue, optionError } from '../../src/base/options/options.ts';
import { importWorkload } from '../../src/lab/load/custom-workload.ts';
import { ScratchDirectory } from '../../src/lab/measure/scratch-directory.ts';
import { loadMachine } from '../../src/replica/node/machine-module.ts';
import type { Point } from './point.ts';

const kinds = {
  machine: { load: loadMachine, duty: 'export createStateMachine()' },
  workload: { load: importWorkload, duty: 'default-export a function that makes one call' },
};

/**
 * The error codes with which Node.js may reject valid TypeScript, such as an enum, or an import of
 * `./a.js` that means `a.ts`.
 */
const compilerCodes = /^ERR_(UNKNOWN_FILE_EXTENSION|UNSUPPORTED_|MODULE_NOT_FOUND)/;

interface Compiler {
  build(options: object): Promise<unknown>;
}

export class Modules implements Disposable {
  /** The modules' URLs, and the state machine's `name` property (empty if it has none). */
  readonly urls: { machine?: string; workload?: string; machineName?: string } = {};
  #directory: ScratchDirectory | undefined;

  /**
   * Loads the modules that the point names and fills in `urls`. Rejects with `RAFT_INVALID_OPTION`
   * if one is missing or invalid.
   */
  async load(point: Point): Promise<void> {
    for (const kind of ['machine', 'workload'] as const) {
      const file = point[kind];
      if (file === undefined) continue;
      if (!isFile(file)) throw invalidValue(`--${kind}`, file, 'the path of an existing file');
      this.urls[kind] = await this.#load(kind, file).catch((cause: unknown) => {
        const why = String(cause instanceof Error ? cause.message : cause).replace(/\s+/g, ' ');
        const message =
          `The --${kind} module must ${kinds[kind].duty}, but '${file}' could not be loaded: ` +
          `${why}`;
        throw optionError(`--${kind}`, message, cause);
      });
    }
  }

  async #load(kind: keyof typeof kinds, file: string): Promise<string> {
    let url = pathToFileURL(file).href;
    try {
      await import(url);
    } catch (error) {
      const mayCompile = error instanceof SyntaxError || compilerCodes.test(Object(error).code);
      if (!mayCompile || !/\.[cm]?ts$/.test(file)) throw error;
      const compiler = findEsbuild(url);
      if (compiler === undefined) {
        const advice =
          'If Node.js cannot run this TypeScript file, run "npm install --save-dev esbuild".';
        throw new Error(`${String(Object(error).message).replace(/\.$/, '')}. ${advice}`, {
          cause: error,
        });
      }
      this.#directory ??= new ScratchDirectory();
      url = await compile(compiler, file, join(this.#directory.path, `${kind}.mjs`));
    }
    const { name = '' } = await kinds[kind].load(url);
    if (kind === 'machine') this.urls.machineName = name;
    return url;
  }

  [Symbol.dispose](): void {
    this.#directory?.[Symbol.dispose]();
  }
}

function isFile(path: string): boolean {
  try {
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

/**
 * Loads esbuild from the user's project, or otherwise from alongside balsa. It is often present as
 * a dependency of tsx.
 */
function findEsbuild(url: string): Compiler | undefined {
  const { createRequire } = process.getBuiltinModule('node:module');
  for (const base of [url, pathToFileURL('./'), import.meta.url]) {
    try {
      return createRequire(base)('esbuild');
    } catch (error) {
      if (Object(error).code !== 'MODULE_NOT_FOUND') throw error;
    }
  }
  return undefined;
}

/** Bundles a module with all that it imports, and resolves to the URL of the result. */
async function compile(compiler: Compiler, file: string, outfile: string): Promise<string> {
  const source = JSON.stringify(pathToFileURL(file));
  await compiler.build({
    ...{ entryPoints: [file], outfile, bundle: true, platform: 'node', format: 'esm' },
    target: `node${process.versions.node}`,
    logLevel: 'silent',
    define: { 'import.meta.url': source },
    banner: { js: `var require = process.getBuiltinModule('module').createRequire(${source});` },
  });
  return pathToFileURL(outfile).href;
}
