/**
 * Lists the nodes of the cluster in a data directory, along with any problem that would keep a node
 * or the whole cluster from starting. `balsa log` and `balsa status` use this list.
 *
 * The code reads the directories without changing them, and judges them with the same function
 * (`decide`) that a cluster uses at startup, so that the commands report the same problems.
 * Conditions that are repaired automatically at startup are not reported as problems.
 */
import { basename, dirname, join, resolve } from 'node:path';
import type { RaftError } from '../../../base/errors.ts';
import { decide, type NodeVerdict, type Verdicts } from '../../../cluster/directories/decision.ts';
import { foldersOf } from '../../../cluster/directories/found-clusters.ts';
import type { NodeLocations } from '../../../cluster/directories/layout.ts';
import { hasChanged, hasIdentity } from '../../../cluster/directories/logged-members.ts';
import { lookUp } from '../../../cluster/directories/lookup.ts';
import { lookUpForCommand } from '../../../cluster/directories/stored-cluster.ts';
import { findingIn, type Survey } from '../../../cluster/directories/survey.ts';
import { hasMissedUpgrade, isInterrupted } from '../../../cluster/directories/upgrade.ts';
import { nodesOfMainCluster } from '../../../storage/directory/identity.ts';
import { rejectNewerFiles } from '../../../storage/directory/newer-files.ts';
import { readOnlyFileSystem as fs } from '../../../storage/file-system/file-system.ts';

export interface StoredNode {
  readonly id: string;
  /** The node's directory. A direct child of the user's path is given as `join(path, name)`. */
  readonly directory: string;
  /**
   * Why the node cannot use its directory. Damage within the log is left for `verifyLog` to report.
   */
  readonly problem: RaftError | undefined;
}

export interface StoredNodes {
  readonly nodes: readonly StoredNode[];
  /** The errors that keep a whole cluster from opening. */
  readonly problems: readonly RaftError[];
}

/**
 * Finds the nodes under `path`, sorted by id. Throws `RAFT_STORAGE_NEWER` if a newer release wrote
 * their files.
 */
export function storedNodesIn(path: string): StoredNodes {
  const first = lookUpForCommand(path);
  const withLogs = first.clusters.some(({ stored }) => hasChanged(stored));
  const { survey, clusters } = withLogs ? lookUp(fs, first.dataDir, { withLogs }) : first;
  const all: readonly NodeLocations[] = clusters.length > 0 ? clusters : fallbackPlaces(survey);
  const named = foldersOf(survey).map(({ directory }) => directory);
  rejectNewerFiles(
    fs,
    new Set([...named, ...all.flatMap((one) => Object.values(one.directories))]),
  );
  const shown = (directory: string): string =>
    dirname(directory) === resolve(path) ? join(path, basename(directory)) : directory;
  const reports = all.map((places) => reportOn(survey, places));
  const nodes = reports.flatMap((report) => report.nodes);
  return {
    nodes: nodes
      .map((node) => ({ ...node, directory: shown(node.directory) }))
      .sort((a, b) => (a.id < b.id ? -1 : 1)),
    problems: reports.flatMap((report) => report.problems),
  };
}

function reportOn(survey: Survey, places: NodeLocations): StoredNodes {
  const decision = decide(survey, places);
  if (decision.kind === 'bootstrap') return { nodes: [], problems: [] };
  if (decision.kind === 'refuse') {
    const nodes = Object.entries(places.directories).flatMap(([id, directory]) => {
      const problem = findingIn(survey, directory).error;
      return problem === undefined ? [] : { id, directory, problem };
    });
    return { nodes, problems: nodes.length > 0 ? [] : [decision.error] };
  }
  // Skip tentative nodes, which were added by an incomplete membership change. They are removed at
  // the next startup.
  const members = decision.nodes.filter(({ nodeId }) => !places.stored?.tentative.includes(nodeId));
  const nodes = members.map((node) => {
    const isIgnored =
      node.refusal === undefined || node.logError || isRepairedAtStart(node, decision);
    return {
      id: node.nodeId,
      directory: node.directory,
      problem: isIgnored ? undefined : node.refusal,
    };
  });
  const isClosed =
    decision.kind === 'recover' && !members.some((one) => isRepairedAtStart(one, decision));
  return { nodes, problems: isClosed ? [decision.error] : [] };
}

/**
 * Whether this node would be repaired automatically at startup, by upgrading it from an old format
 * or by finishing an interrupted replacement of its files.
 */
function isRepairedAtStart(node: NodeVerdict, { nodes, leading, clusterId }: Verdicts): boolean {
  const { identity, nodeId } = node;
  if (isInterrupted(node, nodes)) return true;
  if (identity?.nodeId !== nodeId) return false;
  if (identity.clusterId === clusterId) return identity.format1Log !== undefined;
  return leading.some((other) => hasMissedUpgrade(identity, other.identity));
}

/**
 * Locates the nodes when the regular lookup finds no cluster, because no directory is named after
 * its node. Nodes that run under a chistributed broker have directories named `NUMBER-NAME` (see
 * `node-directory.ts`).
 */
function fallbackPlaces(survey: Survey): NodeLocations[] {
  const folders = foldersOf(survey);
  const nodes = nodesOfMainCluster(folders.filter(hasIdentity));
  const numbered = nodes.filter(({ directory }) => /^\d+-/.test(basename(directory)));
  const damaged = folders.filter(({ error }) => error).map(({ directory }) => basename(directory));
  const paths = (nodes[0]?.identity.nodes ?? damaged).map((id) => {
    const own = numbered.find(({ identity }) => identity.nodeId === id);
    return [id, own?.directory ?? join(survey.root ?? '', id)];
  });
  const initialMembers = Object.fromEntries(paths);
  return paths.length === 0 ? [] : [{ founders: initialMembers, directories: initialMembers }];
}
