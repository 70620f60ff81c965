/**
 * Resolves a cluster's options against its data directory, so that an existing cluster opens with
 * the nodes that it actually has. This file only reads.
 *
 * An application usually keeps passing the options that it first created the cluster with, even
 * after nodes were added, removed or replaced. `resolveStored` finds the stored cluster that those
 * options refer to, and substitutes its current nodes and their directories.
 */
import { tryOrUndefined } from '../../base/errors.ts';
import { checkOption, integer } from '../../base/options/options.ts';
import type { StoredMembership } from '../../storage/directory/members-file.ts';
import { hasDataError } from '../../storage/directory/restore.ts';
import { type FileSystem, readOnlyFileSystem } from '../../storage/file-system/file-system.ts';
import { fitToProcess } from '../default-limits.ts';
import { type ResolvedOptions, resolveOptions, withDefaults } from '../options.ts';
import type { ClusterOptions } from '../public-options.ts';
import { nodeMismatchError } from './decision.ts';
import type { FoundCluster } from './found-clusters.ts';
import { type Directories, formatNodeList, homeOf } from './layout.ts';
import { lookUp } from './lookup.ts';
import { findingIn } from './survey.ts';

/**
 * A cluster with a stored membership record (`members.json`). `founders` are its initial members.
 */
type ChangedCluster = FoundCluster & { readonly stored: StoredMembership };

/**
 * The maximum number of nodes in a cluster. `threads` may be this high regardless of the current
 * size, because the option may date from when the cluster was larger.
 */
const threadsMax = 16;

/**
 * Resolves the options like `resolveOptions`. If the members of the cluster in `dataDir` have
 * changed, the result has its current nodes. The options may name either the current nodes or the
 * initial members.
 *
 * Throws `RAFT_INVALID_OPTION` if they name other nodes, and the errors of `lookUp`.
 */
export function resolveStored(
  given: ClusterOptions = {},
  fs: FileSystem = readOnlyFileSystem,
): ResolvedOptions {
  const dataDir = tryOrUndefined(() => given.dataDir);
  if (!dataDir) return resolveOptions(given);
  const { survey, clusters } = lookUp(fs, dataDir);
  const changed = changedClusterOf(given, clusters);
  const options = changed
    ? withCurrentNodes(given, changed)
    : resolveOptions(withStoredNodes(given, clusters));
  const known = Object.values(options.dataDir ?? {}).flatMap((directory) => {
    const { identity } = findingIn(survey, directory);
    return identity === undefined ? [] : [{ directory, identity }];
  });
  const version = changed?.version ?? 0;
  return { ...options, layout: options.layout && { ...options.layout, known, version } };
}

/** Validates the options against the initial members, and then substitutes the current nodes. */
function withCurrentNodes(given: ClusterOptions, changed: ChangedCluster): ResolvedOptions {
  const { stored, founders: initialMembers, directories, leaving } = changed;
  if (given.restoreFrom != null) throw hasDataError(homeOf(initialMembers));
  const { nodes } = stored;
  const bootstrapping = { nodes: stored.founders, size: undefined, threads: undefined };
  const options = withDefaults(overlaid(given, { ...bootstrapping, dataDir: initialMembers }));
  const threads = integer({ min: 0, max: threadsMax, default: nodes.length });
  const { syncPolicy, syncIntervalMs } = options;
  const present = {
    nodes,
    size: nodes.length,
    threads: Math.min(nodes.length, checkOption(threads, 'threads', given.threads ?? undefined)),
    dataDir: directories,
    durability: { directories, syncPolicy, syncIntervalMs },
    layout: {
      founders: initialMembers,
      isPerNode: typeof given.dataDir !== 'string',
      stored,
      leaving,
    },
  };
  return fitToProcess({ ...options, ...present }, given);
}

/**
 * Redirects the options to a temporary copy of the directories, with no paths left that lead to the
 * originals.
 */
export function onCopy(options: ResolvedOptions, dataDir: Directories): ResolvedOptions {
  const layout = { ...options.layout, founders: dataDir, leaving: {}, isPerNode: true };
  return { ...options, dataDir, layout: { ...layout, isTemporary: true } };
}

/** Returns the cluster that the options refer to, if it has a stored membership record. */
function changedClusterOf(
  given: ClusterOptions,
  clusters: readonly FoundCluster[],
): ChangedCluster | undefined {
  const all = clusters.filter((cluster): cluster is ChangedCluster => cluster.stored !== undefined);
  if (all.length === 0) return undefined;
  const { size, nodes } = given;
  const standard = clusters.find(({ names }) => names.includes('n1'));
  const unnamed = standard ? all.find((cluster) => cluster === standard) : all[0];
  if (size == null && nodes == null) return unnamed;
  const isList = Array.isArray(nodes) && (size ?? nodes.length) === nodes.length;
  const present = isList
    ? all.find((cluster) =>
        namingsOf(cluster).some((ids) => formatNodeList(ids) === formatNodeList(nodes)),
      )
    : undefined;
  if (present !== undefined) return present;
  const count = (size ?? nodes) === (nodes ?? size) ? (size ?? nodes) : undefined;
  if (unnamed && namingsOf(unnamed).some(({ length }) => length === count)) return unnamed;
  const named = resolveOptions({
    ...(size != null && { size }),
    ...(nodes != null && { nodes }),
  }).nodes;
  const bootstrapped = all.find(
    ({ stored }) => formatNodeList(stored.founders) === formatNodeList(named),
  );
  if (bootstrapped !== undefined) return bootstrapped;
  // Clusters whose nodes have different names can share a directory, so only an overlap is an
  // error.
  const near = all.find(({ stored }) => {
    return [...stored.founders, ...stored.nodes].some((id) => named.includes(id));
  });
  if (near === undefined) return undefined;
  if (given.restoreFrom != null) return near;
  throw nodeMismatchError(named, homeOf(near.founders), near.stored.nodes);
}

/**
 * Returns the lists of names that the `nodes` option may use for the current nodes: all of them,
 * all except those of an unfinished addition, or only the voters.
 */
function namingsOf({ stored }: ChangedCluster): (readonly string[])[] {
  const { nodes, tentative, configuration } = stored;
  return [nodes, nodes.filter((id) => !tentative.includes(id)), configuration.voters];
}

/** Fills in the stored node names if the options set none of `size`, `nodes` and `restoreFrom`. */
function withStoredNodes(
  options: ClusterOptions,
  clusters: readonly FoundCluster[],
): ClusterOptions {
  const isOpen = tryOrUndefined(() => {
    return [options.size, options.nodes, options.restoreFrom].every((given) => given == null);
  });
  const bootstrapped = clusters.filter(({ folders }) => folders.length > 0);
  // Clusters whose nodes have different names can share a directory. Prefer the one with the
  // default names.
  const meant = bootstrapped.find(({ names }) => names.includes('n1')) ?? bootstrapped[0];
  return isOpen && meant ? overlaid(options, { nodes: meant.names }) : options;
}

/**
 * Returns the options with `changes` applied. A spread would not do, because the options may have
 * getters or inherited properties.
 */
function overlaid(options: ClusterOptions, changes: object): ClusterOptions {
  const members = {
    ...Object.getOwnPropertyDescriptors(options),
    ...Object.getOwnPropertyDescriptors(changes),
  };
  return Object.create(Object.getPrototypeOf(options), members) as ClusterOptions;
}
