/** Which source files a script of the package is made of. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './project.js';

/**
 * By the path of the script in lib/. A script without a source map names each source in a comment.
 * If it was made of a chunk, that has the comments (`build/shared-code.js`).
 */
export function sourcesOf(script: string): string[] {
  const read = (...path: string[]): string => readFileSync(join(root, ...path), 'utf8');
  const named = (path: string): string[] =>
    (read(path).match(/(?<=^\/\/ )\S+\.[cm]?js$/gm) ?? []).flatMap((source) =>
      source.startsWith('dist/chunks/') ? named(source) : source,
    );
  if (!existsSync(join(root, 'lib', `${script}.map`))) return named(`lib/${script}`);
  return JSON.parse(read('lib', `${script}.map`)).sources;
}
