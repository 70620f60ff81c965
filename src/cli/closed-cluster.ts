/** Opens a cluster on disk for a command that does not know the program behind it. */

import { Cluster } from '../cluster/cluster.js';
import { type StoredCluster, storedClusterIn } from '../cluster/directories/stored-cluster.js';
import { recordedLimits } from '../cluster/directories/stored-limits.js';
import { onCopy, resolveStored } from '../cluster/directories/stored-nodes.js';
import type { ClusterOptions, ResolvedOptions } from '../cluster/options.js';
import { invalidOption } from '../options/options.js';
import { copyDirectories } from '../storage/directory/directory-copy.js';

/**
 * Opens a cluster whose values are read and written as their stored bytes. `options.codec` says
 * which codec these have; without it, none is checked or recorded. The limits are those that the
 * directories record.
 */
export function openRaw(options: ClusterOptions): Promise<Cluster> {
  return Cluster.open(rawOptionsOf(options));
}

function rawOptionsOf(options: ClusterOptions): ResolvedOptions {
  const limits = recordedLimits(resolveStored(options).layout?.known ?? []);
  return { ...resolveStored({ ...limits, ...options }), codec: 'bytes', isRaw: true };
}

/** Disposing it closes the cluster. */
export interface OpenedCluster extends AsyncDisposable {
  readonly cluster: Cluster;
}

/** The same on a temporary copy, so the directories stay as they are, in their data format. */
export async function openCopy(
  options: ClusterOptions,
  makeCopy: typeof copyDirectories = copyDirectories,
): Promise<OpenedCluster> {
  const resolved = rawOptionsOf(options);
  const copy = await makeCopy(resolved.dataDir ?? {});
  try {
    const cluster = await Cluster.open(onCopy(resolved, copy.directories));
    const dispose = (): Promise<void> => cluster.close().finally(copy[Symbol.asyncDispose]);
    return { cluster, [Symbol.asyncDispose]: dispose };
  } catch (error) {
    await copy[Symbol.asyncDispose]();
    throw copy.aboutOriginals(error);
  }
}

export async function openInPlace(options: ClusterOptions): Promise<OpenedCluster> {
  const cluster = await openRaw(options);
  return { cluster, [Symbol.asyncDispose]: () => cluster.close() };
}

/** Throws as `storedClusterIn` does, and if the directory does not lead to all nodes. */
export function closedClusterIn(dataDir: string): StoredCluster {
  const stored = storedClusterIn(dataDir);
  if (!stored.isPartial) return stored;
  const found = `names ${dataDir}, which is the directory of one node`;
  throw invalidOption('dataDir', found, 'the dataDir of a cluster');
}
