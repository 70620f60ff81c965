/**
 * Compiles the source for the package, into JavaScript and declarations. The bundles of the package
 * are made from this output, because only the compiler lowers `using` correctly (`less-code.ts`).
 */
import { execFileSync } from 'node:child_process';
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';

export const compiledFolder = '.cache/compiled';

/** The path of a relative import up to its `.ts`, in a statement or in `import()`. */
const importedPath =
  /(^(?:import|export) (?:.* from )?|\bimport\()(['"]\.\.?\/[^'"]+)\.ts(?=['"])/gm;

/**
 * The compiled file of a module.
 * @param module Its path in the project, without an extension.
 */
export function compiled(module: string): string {
  return `${compiledFolder}/${module}.js`;
}

export function compile(): void {
  rmSync(compiledFolder, { recursive: true, force: true });
  const words = ['node_modules/typescript/bin/tsc', '--project', 'build/tsconfig.package.json'];
  // Standard output belongs to the command that needs the build.
  execFileSync(process.execPath, words, { stdio: ['ignore', 2, 2] });
  // The compiler's `rewriteRelativeImportExtensions` skips declarations. It also wraps the argument
  // of every other `import()` in a call, which hides its `webpackIgnore` comment.
  for (const path of globSync(`${compiledFolder}/**/*.{js,ts}`)) {
    writeFileSync(path, readFileSync(path, 'utf8').replace(importedPath, '$1$2.js'));
  }
}
