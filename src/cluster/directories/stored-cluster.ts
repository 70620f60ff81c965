/** What a command must know to open a directory without its program. It only looks. */
import { dirname, join, resolve } from 'node:path';
import type { CodecName } from '../../api/codec.js';
import { RaftError } from '../../errors.js';
import { invalidOption } from '../../options/options.js';
import { absentMachineUrl } from '../../replica/node/absent-machine.js';
import { socketFolderOf } from '../../sharing/socket/socket-folder.js';
import type { MachineNames } from '../../storage/descriptions.js';
import { identityPath, leadingNodes, readIdentity } from '../../storage/directory/identity.js';
import { type RosterRecord, readRoster, rosterPath } from '../../storage/directory/roster-file.js';
import { readOnlyFileSystem as fs } from '../../storage/file-system/file-system.js';
import { dataFormat } from '../../storage/format.js';
import type { KnownDirectory } from '../../storage/snapshot/backup-file.js';
import type { ClusterOptions } from '../options.js';
import { allLost, changedClustersIn, knownIn } from './changed-cluster.js';
import { listOf } from './given-directory.js';
import { pathIn } from './layout.js';
import { orNothing, recordedCodec } from './stored-codec.js';
import { recordedLimits } from './stored-limits.js';

export interface StoredCluster {
  /** Its founders and limits, and a stand-in for each custom machine (`absent-machine.ts`). */
  readonly options: ClusterOptions;
  /** Absent: the directory does not record it. */
  readonly codec: CodecName | undefined;
  /** The newest data format of its nodes. Opening an earlier one upgrades it. */
  readonly format: number;
  readonly hasMachines: boolean;
  /** The directory of one of its nodes. */
  readonly directory: string;
  /** Only that directory is known. So the cluster can be joined while it runs, but not opened. */
  readonly isPartial: boolean;
}

/**
 * Throws `RAFT_INVALID_OPTION` if the directory holds no cluster or several, `RAFT_ACCESS_DENIED`,
 * and as `readIdentity` does if no identity can be read.
 */
export function storedClusterIn(dataDir: string): StoredCluster {
  const running = runningAt(dataDir);
  if (running !== undefined) return running;
  const below = nodesBelow(dataDir);
  const changed = changedClustersIn(fs, dataDir);
  const nodes = leadingNodes(changed[0] ? knownIn(fs, changed[0].directories) : below);
  const [first] = nodes;
  if (first === undefined && changed[0]) throw allLost(changed[0], changed[0].directories);
  if (first === undefined) throw noCluster(dataDir, 'holds no cluster');
  const { nodes: names } = first.identity;
  // Clusters whose nodes have different names can share a directory.
  const isOther = ({ identity }: KnownDirectory): boolean =>
    !names.includes(identity.nodeId) && listOf(identity.nodes) !== listOf(names);
  if (changed.length > 1 || below.some(isOther)) {
    throw noCluster(dataDir, 'holds the nodes of several clusters');
  }
  // A node that has missed a start may lack a machine, or its name.
  const recorded = nodes.flatMap(({ identity }) => Object.entries(identity.machines ?? {}));
  const machines = Object.fromEntries(recorded.toSorted(([, a], [, b]) => a.length - b.length));
  const limits = recordedLimits(nodes.map(({ directory }) => directory));
  return {
    options: { dataDir, nodes: names, ...limits, ...standInsFor(machines) },
    codec: recordedCodec(nodes),
    format: Math.max(...nodes.map(({ identity }) => identity.format)),
    hasMachines: recorded.length > 0,
    directory: first.directory,
    isPartial: false,
  };
}

/** If each node has a path of its own, the directory of the first one leads to the cluster. */
function runningAt(directory: string): StoredCluster | undefined {
  const record = orNothing(() => readRoster(fs, rosterPath(directory)));
  if (record !== undefined) return changedAt(resolve(directory), record);
  const identity = orNothing(() => readIdentity(fs, directory));
  if (identity === undefined) return undefined;
  const { nodeId, nodes, codec, machines = {} } = identity;
  const paths = nodes.map((id) => [id, id === nodeId ? directory : join(directory, '?', id)]);
  const dataDir = Object.fromEntries(paths.map(([id, path = '']) => [id, resolve(path)]));
  const folder = socketFolderOf(dataDir);
  if (dirname(folder) !== resolve(directory) || !fs.exists(folder)) return undefined;
  const hasMachines = Object.keys(machines).length > 0;
  const options = { dataDir, nodes };
  return { options, codec, format: dataFormat, hasMachines, directory, isPartial: true };
}

/** The first founder may be gone. Its directory still has the roster, and the sockets. */
function changedAt(
  directory: string,
  { founders, paths }: RosterRecord,
): StoredCluster | undefined {
  const [first = ''] = founders.toSorted();
  if (pathIn(paths, first) !== directory) return undefined;
  const [changed] = changedClustersIn(fs, { ...paths });
  const [node] = changed ? leadingNodes(knownIn(fs, changed.directories)) : [];
  if (!changed || !node || !fs.exists(socketFolderOf(changed.founders))) return undefined;
  const { codec, machines = {} } = node.identity;
  const hasMachines = Object.keys(machines).length > 0;
  const options = { dataDir: changed.founders, nodes: founders };
  return {
    options,
    codec,
    format: dataFormat,
    hasMachines,
    directory: node.directory,
    isPartial: true,
  };
}

function standInsFor({ '': unnamed, ...named }: MachineNames): ClusterOptions {
  const urls = Object.entries(named).map(([slot, name]) => [slot, absentMachineUrl(name)]);
  return {
    machines: Object.fromEntries(urls),
    ...(unnamed !== undefined && { stateMachine: absentMachineUrl(unnamed) }),
  };
}

function nodesBelow(dataDir: string): KnownDirectory[] {
  const nodes: KnownDirectory[] = [];
  let damage: unknown;
  for (const name of namesIn(dataDir)) {
    const directory = join(dataDir, name);
    try {
      const identity = readIdentity(fs, directory);
      if (identity?.nodeId === name) nodes.push({ directory, identity });
      // To another user, the directory of a node seems to have no identity.
      else if (identity === undefined) fs.list(directory);
    } catch (error) {
      if (error instanceof RaftError) damage = error;
      else if (isDenied(error)) damage ??= denied(directory, error);
    }
  }
  if (nodes.length === 0 && damage !== undefined) throw damage;
  return nodes;
}

function namesIn(dataDir: string): readonly string[] {
  if (fs.exists(identityPath(dataDir))) throw noCluster(dataDir, 'is the directory of one node');
  try {
    return fs.list(dataDir);
  } catch (error) {
    if (isDenied(error)) throw denied(dataDir, error);
    const { code } = error as NodeJS.ErrnoException;
    throw noCluster(dataDir, code === 'ENOENT' ? 'does not exist' : `cannot be listed (${code})`);
  }
}

function isDenied(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === 'EACCES';
}

function denied(directory: string, cause: unknown): RaftError {
  const message = `this user may not read ${directory}; expected its owner, or root`;
  return new RaftError('RAFT_ACCESS_DENIED', message, {
    cause,
    details: { outcome: 'rejected', directory },
  });
}

function noCluster(dataDir: string, found: string): RaftError {
  const expected = 'the dataDir of one cluster, with a directory for each node';
  return invalidOption('dataDir', `names ${dataDir}, which ${found}`, expected);
}
