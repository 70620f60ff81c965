/**
 * Makes a feature import each name from the module that defines it, instead of from
 * `src/for-features.ts`.
 *
 * esbuild assigns whole modules to chunks, by the entries that can reach them. Through that one file
 * every feature reaches all of them, and so each would load the code that only the others use.
 */
import { readFileSync } from 'node:fs';
import { dirname, posix, resolve } from 'node:path';

/** The compiler emits each import and each re-export on one line. */
const featureImport = /^import \{(.*)\} from ['"](.*\/for-features\.js)['"];$/m;
const reExport = /^export \{(.*)\} from ['"](.*)['"];$/gm;

/** Rewrites the compiled module at `path`. Its lines keep their numbers, for the source map. */
export function withDirectImports(source: string, path: string): string {
  return source.replace(featureImport, (_, names: string, from: string) => {
    const origins = originsIn(resolve(dirname(path), from));
    const imports = namesIn(names).map((name) => {
      const origin = origins.get(name.replace(/ as .*/, ''));
      if (origin === undefined) throw new Error(`${path}: ${from} does not re-export ${name}`);
      return `import { ${name} } from '${posix.join(posix.dirname(from), origin)}';`;
    });
    return imports.join(' ');
  });
}

/** Maps each name that a module re-exports to the module that it comes from. */
function originsIn(path: string): Map<string, string> {
  const lines = readFileSync(path, 'utf8').matchAll(reExport);
  return new Map(
    lines.flatMap(([, names = '', origin = '']) =>
      namesIn(names).map((name) => [name, origin] as const),
    ),
  );
}

function namesIn(list: string): string[] {
  return list
    .split(',')
    .map((name) => name.trim())
    .filter((name) => name !== '');
}
