/**
 * A cluster can be recovered twice, each time while the disks of the other recovery were away.
 * Nothing orders the two, and each may have writes that the other lacks.
 */
import { RaftError } from '../../base/errors.js';
import type { NodeId } from '../../raft/index.js';
import { seedsOf } from './found-clusters.js';
import { listOf } from './layout.js';
import type { Survey } from './survey.js';

/** The refusal, if the options lead to both. `details.rivals` has the paths of each by its id. */
export function rivalRecoveries(
  survey: Survey,
  initialMembers: readonly NodeId[],
): RaftError | undefined {
  const traces = seedsOf(survey).flatMap(({ directory, membershipRecords: [file] }) => {
    const record = file?.record;
    return record && listOf(record.founders) === listOf(initialMembers)
      ? { directory, ...record }
      : [];
  });
  const superseded = traces.flatMap(({ supersedes }) => supersedes);
  const heirs = traces.filter(({ clusterId }) => !superseded.includes(clusterId));
  const rivals: Record<string, string[]> = {};
  for (const { clusterId, supersedes, directory } of heirs) {
    const hasRival = heirs.some((other) => {
      return (
        other.clusterId !== clusterId && other.supersedes.some((id) => supersedes.includes(id))
      );
    });
    if (hasRival) rivals[clusterId] = [...(rivals[clusterId] ?? []), directory];
  }
  const places = Object.entries(rivals).map(([id, paths]) => `${id} in ${paths.join(', ')}`);
  if (places.length === 0) return undefined;
  const message =
    `the cluster was recovered more than once: ${places.join('; ')}. Each may have writes that ` +
    'the other lacks. Keep one, and move the paths of the other away';
  return new RaftError('RAFT_STORAGE_CORRUPT', message, { details: { rivals } });
}
