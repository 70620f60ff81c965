/** A cluster that keeps its leader, however busy the machine is. */
import { type Cluster, type ClusterOptions, createCluster } from '../../../src/index.js';

/**
 * Resolves when a node leads and all logs are equal. No election timeout passes during a test. If
 * the leader crashes while the logs are equal, another node takes over without one.
 */
export async function steadyCluster(options: ClusterOptions): Promise<Cluster> {
  const timeoutMs = 60_000;
  const electionTimeout = { minMs: 600_000, maxMs: 1_200_000 };
  const cluster = await createCluster({ electionTimeout, requestTimeoutMs: timeoutMs, ...options });
  await cluster.waitForApplied(1, { timeoutMs });
  await cluster.waitForLeader({ timeoutMs });
  await cluster.waitForConverged({ timeoutMs });
  return cluster;
}
