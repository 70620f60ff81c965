/** Compares the public names of the built project with the list in surface.txt. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { libraryNames } from './library-names.ts';
import { programNames } from './program-names.ts';

const root = fileURLToPath(new URL('../..', import.meta.url));

export const listFile: string = join(root, 'test/releases/surface.txt');

export interface Difference {
  /** Listed, but no longer there. */
  readonly gone: readonly string[];
  /** There, but not listed. */
  readonly unlisted: readonly string[];
  /** The list with the unlisted names. It keeps the names that are gone. */
  readonly merged: readonly string[];
}

export async function compareSurface(): Promise<Difference> {
  const listed = readFileSync(listFile, 'utf8').split(/\r?\n/).filter(Boolean);
  const found = [...(await libraryNames(root, listed)), ...(await programNames(root))];
  return differenceOf(listed, found);
}

export function differenceOf(listed: readonly string[], found: readonly string[]): Difference {
  const [before, now] = [new Set(listed), new Set(found)];
  return {
    gone: listed.filter((name) => !now.has(name)),
    unlisted: [...now].filter((name) => !before.has(name)),
    merged: [...new Set([...listed, ...found])].sort(),
  };
}
