/**
 * Compiles files to dist/, each by itself. `verbatimModuleSyntax` and `isolatedDeclarations` see to
 * it that the result does not depend on other files.
 *
 * esbuild would be as quick. But it prints other code, and the mutants replace the compiler's.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, rmSync, writeFileSync } from 'node:fs';

const compilerOptions = {
  noCheck: true,
  noResolve: true,
  noEmit: false,
  incremental: false,
  tsBuildInfoFile: null,
  types: [],
};

/**
 * @param {string} config
 * @param {readonly string[]} paths
 */
function emit(config, paths) {
  if (paths.length === 0) return true;
  const files = paths.map((path) => `../${path}`);
  const project = 'dist/changed.json';
  writeFileSync(
    project,
    JSON.stringify({ extends: `../${config}`, compilerOptions, files, include: [] }),
  );
  const words = ['node_modules/typescript/bin/tsc', '-p', project];
  // Standard output belongs to the command that needs the build.
  return spawnSync(process.execPath, words, { stdio: ['ignore', 2, 2] }).status === 0;
}

/**
 * Removes the output of the files that are gone. Returns false after it has printed syntax errors.
 * @param {readonly string[]} paths
 * @returns {boolean}
 */
export function compile(paths) {
  const modules = paths.filter((path) => /^(?!web\/).*(?<!\.d)\.ts$/.test(path));
  for (const path of modules) {
    // The package has a copy of each example beside its source.
    if (path.startsWith('examples/')) rmSync(path.replace(/ts$/, 'js'), { force: true });
    for (const suffix of ['d.ts', 'js', 'js.map']) {
      rmSync(`dist/${path.slice(0, -2)}${suffix}`, { force: true });
    }
  }
  const present = modules.filter((path) => existsSync(path));
  const tests = present.filter((path) => path.startsWith('test/'));
  const others = present.filter((path) => !path.startsWith('test/'));
  return emit('tsconfig.json', others) && emit('test/tsconfig.json', tests);
}
