/** Finds the source files from which a script in the package was built. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './project.ts';

/**
 * Returns the sources of a script under lib/. A script without a source map names them in comments.
 * If it was built from a chunk, the comments are in that chunk (see `build/shared-code.ts`).
 */
export function sourcesOf(script: string): string[] {
  const read = (...path: string[]): string => readFileSync(join(root, ...path), 'utf8');
  const named = (path: string): string[] =>
    (read(path).match(/(?<=^\/\/ )\S+\.[cm]?js$/gm) ?? []).flatMap((source) =>
      source.startsWith('.cache/chunks/') ? named(source) : source,
    );
  if (!existsSync(join(root, 'lib', `${script}.map`))) return named(`lib/${script}`);
  return JSON.parse(read('lib', `${script}.map`)).sources;
}
