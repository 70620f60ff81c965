/**
 * What a test may use beside the compiled modules, judged by its text and that of all files which it
 * names. A wrong yes costs seconds. After a wrong no the test fails: what is out of date is removed.
 */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';

/** A path into lib/, an import of the package, or what packs it, or takes its examples from the manual. */
const usesPackage =
  /['`/]lib['/]|(?:from |import |import\(|require\(|resolve\()'balsa['/]|'balsa\/\w+';|'pack'|examplesOf\(/;
const usesBundles = /builtFile\(|\b(?:workers|web)['/]/;
const relativePath = /(?<=['`])(?:\.\.?|fixtures)\/[^'`?$\n]*/g;
const comment = /^\s*(?:\/\/|\/?\*).*/gm;

/**
 * @param {string} test The path of its compiled file.
 * @returns {'modules' | 'bundles' | 'package'} Each includes those before it.
 */
export function needsOf(test) {
  let needs = 'modules';
  const reached = new Set([test]);
  for (const path of reached) {
    const stats = statSync(path, { throwIfNoEntry: false });
    // The name of a fixture or an example may be a variable.
    if (stats?.isDirectory() && /fixtures|examples/.test(path)) {
      for (const name of readdirSync(path)) reached.add(join(path, name));
    }
    if (!stats?.isFile() || !path.endsWith('.js')) continue;
    const code = readFileSync(path, 'utf8').replace(comment, '');
    if (usesPackage.test(code)) return 'package';
    if (usesBundles.test(code)) needs = 'bundles';
    for (const [named] of code.matchAll(relativePath)) reached.add(join(path, '..', named));
  }
  return needs;
}
