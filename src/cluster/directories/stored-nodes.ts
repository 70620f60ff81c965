/** Which nodes a cluster has, as its directories record it. */
import { join } from 'node:path';
import { leadingNodes, readIdentity } from '../../storage/directory/identity.js';
import { readOnlyFileSystem } from '../../storage/file-system/file-system.js';
import type { ClusterOptions } from '../options.js';
import { orNothing } from './stored-codec.js';

/**
 * The options, with the recorded nodes if they have a `dataDir` and neither `size` nor `nodes`. It
 * only looks, and checks nothing.
 */
export function withStoredNodes(options: ClusterOptions): ClusterOptions {
  const nodes = orNothing(() => {
    const { dataDir, size, nodes: named, restoreFrom } = options;
    const isOpen = [size, named, restoreFrom].every((given) => given == null);
    return isOpen && dataDir ? storedNodesOf(dataDir) : undefined;
  });
  if (nodes === undefined) return options;
  // The options may have getters, and may inherit from others.
  const own = Object.getOwnPropertyDescriptors(options);
  const added = { ...own, nodes: { value: nodes, enumerable: true } };
  return Object.create(Object.getPrototypeOf(options), added) as ClusterOptions;
}

function storedNodesOf(
  dataDir: NonNullable<ClusterOptions['dataDir']>,
): readonly string[] | undefined {
  const directories =
    typeof dataDir === 'string'
      ? readOnlyFileSystem.list(dataDir).map((name) => [name, join(dataDir, name)] as const)
      : Object.entries(dataDir);
  const known = directories.flatMap(([name, directory]) => {
    const identity = orNothing(() => readIdentity(readOnlyFileSystem, directory));
    return identity?.nodeId === name ? [{ identity }] : [];
  });
  // Clusters whose nodes have different names can share a directory. The default names come first.
  const standard = known.filter(({ identity }) => identity.nodes.includes('n1'));
  return leadingNodes(standard.length > 0 ? standard : known)[0]?.identity.nodes;
}
