/** Whether the directory of a cluster has all of its nodes, each in its own place. */
import { basename } from 'node:path';
import { RaftError } from '../../../errors.js';
import { leadingNodes } from '../../../storage/directory/identity.js';
import type { KnownDirectory } from '../../../storage/snapshot/backup-file.js';
import { repairOf } from '../../../storage/storage-error.js';
import { NodePlaces } from './node-places.js';

/** What is wrong among the `known` directories in `dataDir`. Those in `unread` are not judged. */
export function membershipProblems(
  dataDir: string,
  known: readonly KnownDirectory[],
  unread: readonly string[],
): RaftError[] {
  const [leading] = leadingNodes(known);
  if (leading === undefined) return [];
  const { clusterId, formerClusterId, nodes } = leading.identity;
  // A node that has missed an upgrade catches up when the cluster is opened.
  const isOwn = ({ identity }: KnownDirectory): boolean =>
    [clusterId, formerClusterId].includes(identity.clusterId) ||
    identity.formerClusterId === clusterId;
  const places = new NodePlaces(dataDir);
  const problems = places.nodesOf(nodes).flatMap((nodeId) => {
    const directory = places.directoryOf(nodeId);
    const details = { nodeId, directory };
    const there = known.find((node) => node.directory === directory);
    const isIt = (node: KnownDirectory): boolean => isOwn(node) && node.identity.nodeId === nodeId;
    if (unread.includes(directory) || (there && isIt(there))) return [];
    const moved = there ? undefined : known.find(isIt);
    // Nodes under a broker have numbered directories (`node-directory.ts`).
    if (moved && /^\d+-/.test(basename(moved.directory))) return [];
    const expected = `${nodeId} of cluster ${clusterId}`;
    if (there === undefined) {
      const text = `${directory} is missing, or has no identity.json; expected ${expected}`;
      const advice = moved ? `${moved.directory} has this node` : repairOf(directory);
      return new RaftError('RAFT_STORAGE_LOST', `${text}. ${advice}`, { details });
    }
    const found = `${there.identity.nodeId} of cluster ${there.identity.clusterId}`;
    const text = `${directory} belongs to ${found}; expected ${expected}`;
    return new RaftError('RAFT_STORAGE_CORRUPT', text, { details });
  });
  // Clusters whose nodes have different names can share a directory.
  const others = known.filter(({ identity }) => !identity.nodes.some((id) => nodes.includes(id)));
  const isRest = others.length > 0 && others.length < known.length;
  return isRest ? [...problems, ...membershipProblems(dataDir, others, unread)] : problems;
}
