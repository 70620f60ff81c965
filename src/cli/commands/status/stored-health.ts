/** The health of the directories of a cluster. It changes nothing, and starts no node. */

import { readIdentity } from '../../../storage/directory/identity.js';
import { readOnlyFileSystem } from '../../../storage/file-system/file-system.js';
import { verifyLog } from '../../../storage/index.js';
import type { KnownDirectory } from '../../../storage/snapshot/backup-file.js';
import { attempt, lost } from '../../../storage/storage-error.js';
import { listSegments } from '../../../storage/wal/wal-segment.js';
import { directoriesIn } from '../log/log.js';
import { membershipProblems } from '../log/log-members.js';
import { NodePlaces } from '../log/node-places.js';
import { type NodeHealth, nodeHealth, type Problem, problemOf } from './health.js';

/** Reads all that the nodes have stored. */
export function closedNodes(dataDir: string): NodeHealth[] {
  const directories = directoriesIn(dataDir);
  const places = new NodePlaces(dataDir);
  const known: KnownDirectory[] = [];
  const nodes = new Map<string, NodeHealth>();
  const note = (id: string, found: Partial<NodeHealth>): void => {
    nodes.set(id, nodeHealth({ id, state: 'closed' }, found));
  };
  for (const directory of directories) {
    try {
      const identity = readIdentity(readOnlyFileSystem, directory);
      if (identity !== undefined) known.push({ directory, identity });
      const summary = verifyLog(directory);
      if (summary === undefined) throw lost(directory);
      const { hardState, bounds } = summary;
      note(places.nameOf(directory), {
        term: hardState.currentTerm,
        lastLogIndex: bounds.lastIndex,
      });
    } catch (error) {
      note(places.nameOf(directory), { problem: problemOf(error) });
    }
  }
  const unread = directories.filter((one) => !known.some(({ directory }) => directory === one));
  for (const error of membershipProblems(dataDir, known, unread)) {
    note(error.details.nodeId ?? '', { problem: problemOf(error) });
  }
  return [...nodes.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
}

/** A node that runs notices only at its next write that its files are gone. */
export function lossOf(dataDir: string, nodeId: string): Problem | undefined {
  try {
    const directory = new NodePlaces(dataDir).directoryOf(nodeId);
    const isThere =
      readIdentity(readOnlyFileSystem, directory) !== undefined &&
      attempt('reading it', directory, () => listSegments(readOnlyFileSystem, directory)).length >
        0;
    return isThere ? undefined : problemOf(lost(directory));
  } catch (error) {
    return problemOf(error);
  }
}
