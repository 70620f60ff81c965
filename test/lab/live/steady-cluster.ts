/** Provides a cluster whose leader stays the same, however busy the machine is. */
import { type Cluster, type ClusterOptions, createCluster } from '../../../src/index.ts';

/**
 * Resolves once there is a leader and all logs are equal. The election timeout is longer than any
 * test. If the leader crashes while the logs are equal, another node takes over without waiting for
 * that timeout.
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
