/**
 * Creates a copy of a simulation with one bug injected, as a bundle. Using a copy means that the
 * product needs no switches for enabling bugs.
 */
import { readFile, rm } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { build, type Plugin } from 'esbuild';
import { root } from '../support/root.ts';
import type { Mutant } from './mutant.ts';

/** Copies are placed inside the project, so that their imports of packages resolve. */
const copies = new URL('.cache/mutants/', root);

/**
 * Applies a mutant's edits, and returns the new contents by path. Rejects unless the text that an
 * edit looks for occurs exactly once.
 */
export async function editedFiles({ id, edits }: Mutant): Promise<Map<string, string>> {
  const files = new Map<string, string>();
  for (const { file, find, replace } of edits) {
    const path = fileURLToPath(new URL(`src/${file}`, root));
    const text = files.get(path) ?? (await readFile(path, 'utf8'));
    const count = text.split(find).length - 1;
    if (count !== 1) throw new Error(`${id}: ${file} has ${count} times: ${find}`);
    files.set(
      path,
      text.replace(find, () => replace),
    );
  }
  return files;
}

/**
 * Bundles a module with the mutant's edits, and resolves to the URL of the bundle. Disposing the
 * result deletes the bundle.
 *
 * @param module Its path in the project.
 */
export async function copyWith(
  mutant: Mutant,
  module: string,
): Promise<{ filename: string } & AsyncDisposable> {
  const edited = await editedFiles(mutant);
  const withEdits: Plugin = {
    name: 'with-edits',
    setup({ onLoad }) {
      onLoad({ filter: /\.ts$/ }, ({ path }) => {
        return edited.has(path) ? { contents: edited.get(path), loader: 'ts' } : undefined;
      });
    },
  };
  const copy = new URL(`${mutant.id}-${module.replaceAll('/', '-')}.mjs`, copies);
  await build({
    entryPoints: [fileURLToPath(new URL(module, root))],
    outfile: fileURLToPath(copy),
    bundle: true,
    packages: 'external',
    external: ['#*'],
    platform: 'node',
    format: 'esm',
    logLevel: 'error',
    plugins: [withEdits],
  });
  return { filename: copy.href, [Symbol.asyncDispose]: () => rm(copy, { force: true }) };
}
