/** The directory that is given for a node, before it is known whether the node may use it. */
import { RaftError } from '../../errors.js';
import type { NodeId } from '../../raft/index.js';
import type { Identity } from '../../storage/descriptions.js';
import { readIdentity } from '../../storage/directory/identity.js';
import { commit, finish, stagedIdentity } from '../../storage/directory/replacement.js';
import type { FileSystem } from '../../storage/file-system/file-system.js';
import { repairOf, storageFailure, withRepair } from '../../storage/storage-error.js';

export interface Candidate {
  readonly nodeId: NodeId;
  readonly directory: string;
  readonly identity: Identity | undefined;
  readonly refusal: RaftError | undefined;
}

export function isKnown(node: Candidate): node is Candidate & { readonly identity: Identity } {
  return node.identity !== undefined;
}

/** Reads to which node a directory belongs. An error, or an earlier `failure`, is its refusal. */
export function look(
  fs: FileSystem,
  { nodeId, directory }: Pick<Candidate, 'nodeId' | 'directory'>,
  failure?: unknown,
): Candidate {
  try {
    if (failure !== undefined) throw failure;
    fs.makeDirectory(directory);
    return { nodeId, directory, identity: readIdentity(fs, directory), refusal: undefined };
  } catch (error) {
    const refusal = storageFailure(withRepair(error, directory), 'opening it', directory);
    return { nodeId, directory, identity: undefined, refusal };
  }
}

/** Ends the replacement of a node's files, if this node or another one has committed it. */
export function* resume(
  fs: FileSystem,
  node: Candidate,
  all: readonly Candidate[],
): Generator<void> {
  const { directory, identity } = node;
  if (identity?.state === 'replacing') return yield* finish(fs, directory);
  const staged = stagedIdentity(fs, directory);
  if (staged === undefined || staged.clusterId === identity?.clusterId) return;
  const isDecided = all.some((other) => other.identity?.clusterId === staged.clusterId);
  if (isDecided) yield* commit(fs, directory);
}

/** Why a node must not be served from its directory, if there is a reason. */
export function objectionTo(
  { nodeId, directory, identity }: Candidate,
  clusterId: string,
  nodes: readonly NodeId[],
): RaftError | undefined {
  if (identity === undefined) {
    return new RaftError(
      'RAFT_STORAGE_LOST',
      `${directory} is empty, but ${nodeId} belongs to a cluster that has run: what it voted for ` +
        `and stored is gone. ${repairOf(directory)}`,
      { details: { nodeId, directory } },
    );
  }
  const isOwn = identity.clusterId === clusterId && identity.nodeId === nodeId;
  if (isOwn && listOf(identity.nodes) === listOf(nodes)) return undefined;
  const found = `${identity.nodeId} of cluster ${identity.clusterId} (${listOf(identity.nodes)})`;
  const expected = `${nodeId} of cluster ${clusterId} (${listOf(nodes)})`;
  return new RaftError(
    'RAFT_STORAGE_CORRUPT',
    `${directory} belongs to ${found}; expected ${expected}`,
    { details: { nodeId, directory } },
  );
}

export function listOf(nodes: readonly NodeId[]): string {
  return [...nodes].sort().join(', ');
}

/** The options name other nodes than the cluster in `where` has. */
export function otherNodes(
  named: readonly NodeId[],
  where: string,
  present: readonly NodeId[],
): RaftError {
  return new RaftError(
    'RAFT_INVALID_OPTION',
    `nodes is ${named.join(', ')}; the cluster in ${where} has ${listOf(present)}. ` +
      'Leave `size` and `nodes` out to open it. ' +
      `Then \`cluster.resize(${named.length})\` changes its size, and \`replaceNode\` a node`,
    { details: { option: 'nodes' } },
  );
}
