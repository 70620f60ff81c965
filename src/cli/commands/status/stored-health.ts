/** The health of the directories of a cluster. It changes nothing, and starts no node. */
import { pathIn } from '../../../cluster/directories/layout.js';
import { lookUpForCommand } from '../../../cluster/directories/stored-cluster.js';
import { findingIn } from '../../../cluster/directories/survey.js';
import { verifyLog } from '../../../storage/index.js';
import { lost } from '../../../storage/storage-error.js';
import { storedNodesIn } from '../log/stored-nodes.js';
import { type Health, healthOf, nodeHealth, type Problem, problemOf } from './health.js';

/** Reads all that the nodes have stored. */
export function closedHealth(dataDir: string): Health {
  const { nodes, problems } = storedNodesIn(dataDir);
  const rows = nodes.map(({ id, directory, problem }) => {
    const node = { id, state: 'closed' } as const;
    try {
      if (problem !== undefined) throw problem;
      const summary = verifyLog(directory);
      if (summary === undefined) throw lost(directory);
      const { hardState, bounds } = summary;
      return nodeHealth(node, { term: hardState.currentTerm, lastLogIndex: bounds.lastIndex });
    } catch (error) {
      return nodeHealth(node, { problem: problemOf(error) });
    }
  });
  return healthOf('closed', rows, problems.map(problemOf));
}

/** A node that runs notices only at its next write that its files are gone. */
export function lossesIn(dataDir: string): (nodeId: string) => Problem | undefined {
  const { survey, clusters } = lookUpForCommand(dataDir);
  return (nodeId) => {
    const [directory] = clusters.flatMap(({ directories }) => pathIn(directories, nodeId) ?? []);
    // Its program knows the path, and this directory does not.
    if (directory === undefined) return undefined;
    const { identity, error, names } = findingIn(survey, directory);
    const isThere = identity !== undefined && names.some((name) => /^\d+\.wal$/.test(name));
    return isThere ? undefined : problemOf(error ?? lost(directory));
  };
}
