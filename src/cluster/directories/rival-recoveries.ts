/**
 * Detects that a cluster was recovered twice independently, so that opening it fails.
 *
 * `balsa member recover` forms a new cluster from the surviving nodes, and records which cluster
 * ids it supersedes. It can be run twice, each time while the disks of the other recovery are
 * unavailable. The two resulting clusters supersede the same id but not each other. Neither is
 * newer, and each may have writes that the other lacks, so an operator must choose one.
 */
import { RaftError } from '../../base/errors.ts';
import type { NodeId } from '../../raft/index.ts';
import { seedsOf } from './found-clusters.ts';
import { formatNodeList } from './layout.ts';
import type { Survey } from './survey.ts';

/**
 * Returns a `RAFT_STORAGE_CORRUPT` error if the surveyed directories contain rival recoveries, and
 * otherwise `undefined`. `details.rivals` lists the paths of each one by cluster id.
 */
export function rivalRecoveries(
  survey: Survey,
  initialMembers: readonly NodeId[],
): RaftError | undefined {
  const traces = seedsOf(survey).flatMap(({ directory, membershipRecords: [file] }) => {
    const record = file?.record;
    return record && formatNodeList(record.founders) === formatNodeList(initialMembers)
      ? { directory, ...record }
      : [];
  });
  const superseded = traces.flatMap(({ supersedes }) => supersedes);
  const successors = traces.filter(({ clusterId }) => !superseded.includes(clusterId));
  const rivals: Record<string, string[]> = {};
  for (const { clusterId, supersedes, directory } of successors) {
    const hasRival = successors.some((other) => {
      return (
        other.clusterId !== clusterId && other.supersedes.some((id) => supersedes.includes(id))
      );
    });
    if (hasRival) rivals[clusterId] = [...(rivals[clusterId] ?? []), directory];
  }
  const places = Object.entries(rivals).map(([id, paths]) => `${id} in ${paths.join(', ')}`);
  if (places.length === 0) return undefined;
  const message =
    'The cluster was recovered more than once, which created separate clusters: ' +
    `${places.join(' and ')}. Each may contain writes that are missing elsewhere. Keep the ` +
    'directories of one cluster, and move the rest away.';
  return new RaftError('RAFT_STORAGE_CORRUPT', message, { details: { rivals } });
}
