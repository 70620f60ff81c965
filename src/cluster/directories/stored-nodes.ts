/** The options of a cluster, with the nodes that its directories record. It only looks. */
import { join } from 'node:path';
import { checkOption, whole } from '../../options/options.js';
import { leadingNodes, readIdentity } from '../../storage/directory/identity.js';
import { hasData } from '../../storage/directory/restore.js';
import { readOnlyFileSystem } from '../../storage/file-system/file-system.js';
import { type ClusterOptions, type ResolvedOptions, resolveOptions } from '../options.js';
import { withinAddressSpace } from '../reservation.js';
import { type ChangedCluster, changedClustersIn } from './changed-cluster.js';
import { listOf, otherNodes } from './given-directory.js';
import { type Directories, homeOf } from './layout.js';
import { orNothing } from './stored-codec.js';

/** A cluster has no more nodes. A program may state the threads of a size that it once had. */
const threadsMax = 16;

/**
 * Does what `resolveOptions` does. If the members of the cluster in `dataDir` have changed, the
 * result has its present nodes. The options may name these, or the founders.
 *
 * Throws `RAFT_INVALID_OPTION` for other nodes, and as `changedClustersIn` does.
 */
export function resolveStored(given: ClusterOptions = {}): ResolvedOptions {
  const changed = changedClusterOf(given);
  if (changed === undefined) return resolveOptions(withStoredNodes(given));
  const { stored, founders, directories, leaving } = changed;
  if (given.restoreFrom != null) throw hasData(homeOf(founders));
  const { nodes } = stored;
  const founding = { nodes: stored.founders, size: undefined, threads: undefined };
  const options = resolveOptions(overlaid(given, { ...founding, dataDir: founders }));
  const threads = whole({ min: 0, max: threadsMax, default: nodes.length });
  const { syncPolicy, syncIntervalMs } = options;
  const present = {
    nodes,
    size: nodes.length,
    threads: Math.min(nodes.length, checkOption(threads, 'threads', given.threads ?? undefined)),
    dataDir: directories,
    durability: { directories, syncPolicy, syncIntervalMs },
    layout: { founders, isPerNode: typeof given.dataDir !== 'string', stored, leaving },
  };
  return withinAddressSpace({ ...options, ...present }, given);
}

/** The same options for a temporary copy of the directories. Nothing leads to the originals. */
export function onCopy(options: ResolvedOptions, dataDir: Directories): ResolvedOptions {
  const { stored } = options.layout ?? {};
  const layout = { founders: dataDir, isPerNode: true, stored, isTemporary: true };
  return { ...options, dataDir, layout };
}

/** The cluster that the options mean, if its members have changed. */
function changedClusterOf(given: ClusterOptions): ChangedCluster | undefined {
  const dataDir = orNothing(() => given.dataDir);
  if (!dataDir) return undefined;
  const all = changedClustersIn(readOnlyFileSystem, dataDir);
  if (all.length === 0) return undefined;
  const { size, nodes } = given;
  const standard = all.find(({ stored }) => stored.founders.includes('n1'));
  const hasStandard = orNothing(() => storedNodesOf(dataDir))?.includes('n1') === true;
  const unnamed = standard ?? (hasStandard ? undefined : all[0]);
  if (size == null && nodes == null) return unnamed;
  const isList = Array.isArray(nodes) && (size ?? nodes.length) === nodes.length;
  const present = isList
    ? all.find((cluster) => namingsOf(cluster).some((ids) => listOf(ids) === listOf(nodes)))
    : undefined;
  if (present !== undefined) return present;
  const count = (size ?? nodes) === (nodes ?? size) ? (size ?? nodes) : undefined;
  if (unnamed && namingsOf(unnamed).some(({ length }) => length === count)) return unnamed;
  const named = resolveOptions({
    ...(size != null && { size }),
    ...(nodes != null && { nodes }),
  }).nodes;
  const founded = all.find(({ stored }) => listOf(stored.founders) === listOf(named));
  if (founded !== undefined) return founded;
  // Clusters whose nodes have different names can share a directory.
  const near = all.find(({ stored }) => {
    return [...stored.founders, ...stored.nodes].some((id) => named.includes(id));
  });
  if (near === undefined) return undefined;
  if (given.restoreFrom != null) return near;
  throw otherNodes(named, homeOf(near.founders), near.stored.nodes);
}

/** The lists by which a program may name the present nodes. */
function namingsOf({ stored }: ChangedCluster): (readonly string[])[] {
  const { nodes, tentative, configuration } = stored;
  return [nodes, nodes.filter((id) => !tentative.includes(id)), configuration.voters];
}

/** The options, with the recorded nodes if they have a `dataDir` and neither `size` nor `nodes`. */
function withStoredNodes(options: ClusterOptions): ClusterOptions {
  const nodes = orNothing(() => {
    const { dataDir, size, nodes: named, restoreFrom } = options;
    const isOpen = [size, named, restoreFrom].every((given) => given == null);
    return isOpen && dataDir ? storedNodesOf(dataDir) : undefined;
  });
  return nodes === undefined ? options : overlaid(options, { nodes });
}

/** The options may have getters, and may inherit from others. */
function overlaid(options: ClusterOptions, changes: object): ClusterOptions {
  const members = {
    ...Object.getOwnPropertyDescriptors(options),
    ...Object.getOwnPropertyDescriptors(changes),
  };
  return Object.create(Object.getPrototypeOf(options), members) as ClusterOptions;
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
