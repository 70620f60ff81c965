/**
 * The checks of `balsa status` that read a cluster's files on disk: a full verification for a
 * closed cluster, and a quick test for missing files for a running one. They change nothing and
 * start no node.
 */
import { pathIn } from '../../../cluster/directories/layout.ts';
import { lookUpForCommand } from '../../../cluster/directories/stored-cluster.ts';
import { findingIn } from '../../../cluster/directories/survey.ts';
import { verifyLog } from '../../../storage/index.ts';
import { logLostError } from '../../../storage/storage-error.ts';
import { storedNodesIn } from '../log/stored-nodes.ts';
import { type Health, healthOf, nodeHealth, type Problem, problemOf } from './health.ts';

/** Checks a closed cluster by reading and verifying everything that its nodes have stored. */
export function closedHealth(dataDir: string): Health {
  const { nodes, problems } = storedNodesIn(dataDir);
  const rows = nodes.map(({ id, directory, problem }) => {
    const node = { id, state: 'closed' } as const;
    try {
      if (problem !== undefined) throw problem;
      const summary = verifyLog(directory);
      if (summary === undefined) throw logLostError(directory);
      const { hardState, bounds } = summary;
      return nodeHealth(node, { term: hardState.currentTerm, lastLogIndex: bounds.lastIndex });
    } catch (error) {
      return nodeHealth(node, { problem: problemOf(error) });
    }
  });
  return healthOf('closed', rows, problems.map(problemOf));
}

/**
 * Returns a function that reports whether a node's identity file or log is missing from disk. A
 * running node would not notice the loss until its next write.
 */
export function missingFilesIn(dataDir: string): (nodeId: string) => Problem | undefined {
  const { survey, clusters } = lookUpForCommand(dataDir);
  return (nodeId) => {
    const [directory] = clusters.flatMap(({ directories }) => pathIn(directories, nodeId) ?? []);
    // The node's path is known only to the application, so it cannot be checked from here.
    if (directory === undefined) return undefined;
    const { identity, error, names } = findingIn(survey, directory);
    const isThere = identity !== undefined && names.some((name) => /^\d+\.wal$/.test(name));
    return isThere ? undefined : problemOf(error ?? logLostError(directory));
  };
}
