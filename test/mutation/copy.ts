/**
 * Creates a copy of the compiled source with one bug injected, for the simulator to run. Using a
 * copy means that the product needs no switches for enabling bugs.
 */
import { cp, mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { posix } from 'node:path';
import type { Mutant } from './mutant.ts';

/** This file is dist/test/mutation/copy.js. */
const sources = new URL('../../src/', import.meta.url);
/** Copies are placed next to dist/src, so that their package imports resolve. */
const copies = new URL('../../mutation/', import.meta.url);

/** Folders that the simulator does not need, which are not copied. */
const unused = ['cli'];
/** The one file in them that the generated programs need, to read a whole store. */
const allKeys = 'cli/commands/store/all-keys.js';

/**
 * Returns the path of the mutant's simulation below test/, if it is not part of src/. That file is
 * copied too, so that it imports the mutated source.
 */
export function seedsTestOf(mutant: Mutant): string | undefined {
  const simulator = (['sharing', 'ownership', 'directories'] as const).find((one) => mutant[one]);
  if (simulator !== undefined) return `lab/sim/${simulator}/simulation.js`;
  const kind = (['queue', 'cache', 'etcd', 'network'] as const).find((one) => mutant[one]);
  return kind && `mutation/${kind}-seeds.js`;
}

/**
 * Applies a mutant's edits, and returns the new contents by file name. Rejects unless the text that
 * an edit looks for occurs exactly once.
 */
export async function editedFiles({ id, edits }: Mutant): Promise<Map<string, string>> {
  const files = new Map<string, string>();
  for (const { file, find, replace } of edits) {
    const text = files.get(file) ?? (await readFile(new URL(file, sources), 'utf8'));
    const count = text.split(find).length - 1;
    if (count !== 1) throw new Error(`${id}: ${file} has ${count} times: ${find}`);
    files.set(
      file,
      text.replace(find, () => replace),
    );
  }
  return files;
}

/** Creates the copy and resolves to its root directory. Disposing the result deletes the copy. */
export async function copyWith(mutant: Mutant): Promise<{ root: URL } & AsyncDisposable> {
  const root = new URL(`${mutant.id}/`, copies);
  await rm(root, { recursive: true, force: true });
  await mkdir(root, { recursive: true });
  // The seeds of the queue and the cache run in `simulate`, which applies etcd's limits.
  const needsEtcd = mutant.etcd || mutant.queue || mutant.cache;
  const isUsed = (name: string) => !unused.includes(name) && (name !== 'etcd' || needsEtcd);
  for (const capacity of (await readdir(sources)).filter(isUsed)) {
    await cp(new URL(capacity, sources), new URL(capacity, root), {
      recursive: true,
      filter: (path) => !/(?:\.d\.ts|\.map|adapters)$/.test(path),
    });
  }
  await cp(new URL(allKeys, sources), new URL(allKeys, root));
  const seedsTest = seedsTestOf(mutant);
  if (seedsTest) await copyTest(seedsTest, root);
  for (const [file, text] of await editedFiles(mutant)) await writeFile(new URL(file, root), text);
  return {
    root,
    [Symbol.asyncDispose]: () => rm(root, { recursive: true, force: true }),
  };
}

/** Copies a file below test/, together with all test files that it imports. */
async function copyTest(first: string, root: URL): Promise<void> {
  const names = new Set([first]);
  for (const name of names) {
    const text = await readFile(new URL(`../${name}`, import.meta.url), 'utf8');
    const file = new URL(`test/${name}`, root);
    await mkdir(new URL('.', file), { recursive: true });
    await writeFile(file, text.replaceAll(/(from '[./]+)src\//g, '$1'));
    for (const [, path] of text.matchAll(/from '(\.[^']+)'/g)) {
      if (!path.includes('/src/')) names.add(posix.join(name, '..', path));
    }
  }
}
