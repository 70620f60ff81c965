/**
 * Part of validating the `dataDir` option: rejects node directories whose paths differ only in
 * case. On the default file systems of Windows and macOS, nodes such as `a` and `A` would share one
 * directory.
 */
import { optionError } from '../../base/options/options.ts';
import { differOnlyInCase } from '../../storage/directory/path-checks.ts';

/**
 * Throws `RAFT_INVALID_OPTION` if two of these absolute paths are the same directory spelled in
 * different case.
 */
export function checkCase(nodes: readonly (readonly [node: string, path: string])[]): void {
  for (const [at, [node, path]] of nodes.entries()) {
    const [twin] = nodes.slice(0, at).find(([, other]) => differOnlyInCase(path, other)) ?? [];
    if (twin === undefined) continue;
    throw optionError(
      'dataDir',
      `${twin} and ${node} would share the directory ${path}, because their paths differ only ` +
        'in case. Use node names and paths that differ in more than case.',
    );
  }
}
