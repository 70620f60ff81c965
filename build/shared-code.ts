/**
 * Lets entries and commands share one copy of the library, without making it slower to load.
 *
 * esbuild creates a chunk for each set of entry points that share code, which would split the
 * library into dozens of files. To prevent that, every entry point imports the whole library.
 */
import { readFileSync, rmSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import type { BuildOptions, Plugin } from 'esbuild';
import { build } from 'esbuild';
import { compiled } from './compile.ts';
import { lessCode } from './less-code.ts';

/** Adds an import of the main entry to each of these files. */
export function withWholeLibrary(paths: string[]): Plugin {
  const files = new Set(paths.map((path) => resolve(path)));
  const line = `\nimport ${JSON.stringify(resolve(compiled('src/index')))};\n`;
  return {
    name: 'whole-library',
    setup({ onLoad }) {
      onLoad({ filter: /\.js$/ }, ({ path }) => {
        return files.has(path) ? { contents: readFileSync(path, 'utf8') + line } : undefined;
      });
    },
  };
}

/** Keeps a feature from bundling a second copy of the library: it imports `balsa` instead. */
export const withLibraryByName: Plugin = {
  name: 'library-by-name',
  setup({ onResolve }) {
    onResolve({ filter: /\/index\.js$/ }, ({ path, resolveDir }) => {
      const isLibrary = resolve(resolveDir, path) === resolve(compiled('src/index'));
      return isLibrary ? { path: 'balsa', external: true } : undefined;
    });
  },
};

const chunksAsCommonJs: Plugin = {
  name: 'chunks-as-commonjs',
  setup({ onResolve }) {
    onResolve({ filter: /^\.\/chunk-/ }, ({ path, kind }) => {
      return kind === 'entry-point'
        ? undefined
        : { path: path.replace(/js$/, 'cjs'), external: true };
    });
  },
};

/**
 * Splits the code into ES module chunks, because esbuild cannot split CommonJS. Returns the options
 * that convert each chunk to CommonJS.
 */
export async function splitForCommonJs(options: BuildOptions): Promise<BuildOptions> {
  const outdir = '.cache/chunks';
  rmSync(outdir, { recursive: true, force: true });
  const plugins = [...(options.plugins ?? []), ...lessCode];
  const { metafile } = await build({
    ...options,
    plugins,
    outdir,
    sourcemap: false,
    metafile: true,
  });
  const scripts = Object.keys(metafile.outputs).filter((path) => path.endsWith('.js'));
  const entryPoints = scripts.map((path) => ({ in: path, out: `src/${basename(path, '.js')}` }));
  return { entryPoints, plugins: [chunksAsCommonJs] };
}
