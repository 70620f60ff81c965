/** Helpers for testing data directories whose cluster has had membership changes. */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Cluster, type ClusterOptions, createCluster } from '../../../src/index.ts';

/** A single thread starts fastest, and the long timeout allows for a busy machine. */
export const patient = { threads: 1, requestTimeoutMs: 60_000 } as const;

/** Opens a cluster, lets `use` work with it, and closes it. */
export async function withCluster<T>(
  options: ClusterOptions,
  use: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  await using cluster = await createCluster({ ...patient, ...options });
  return await use(cluster);
}

/** The voters, the nodes that are down, and the value of the key `k`. */
export function contentsOf(options: ClusterOptions): Promise<string> {
  return withCluster(options, async (cluster) => {
    const value = await cluster.get('k');
    const { configuration, nodes } = cluster.status();
    const down = nodes.filter(({ failure }) => failure).map(({ id }) => `, ${id} is down`);
    return `${configuration.voters.toSorted().join(' ')}${down.join('')}: ${value}`;
  });
}

/** A checksum of every file below a directory, by its path. */
export function filesBelow(directory: string): Record<string, string> {
  const entries = readdirSync(directory, { recursive: true, withFileTypes: true });
  const paths = entries.filter((one) => one.isFile()).map((one) => join(one.parentPath, one.name));
  const hashOf = (path: string): string =>
    createHash('sha1').update(readFileSync(path)).digest('hex');
  return Object.fromEntries(paths.map((path) => [path, hashOf(path)]));
}
