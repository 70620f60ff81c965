/**
 * Reconstructs from a data directory the options that a CLI command needs to open or join its
 * cluster. This file only reads.
 *
 * A command has just the `--data-dir` path, and neither the application's options nor its code. The
 * node names, limits and codec are therefore taken from the nodes' identity files and membership
 * records, and each custom state machine is replaced with a placeholder.
 */
import { basename, dirname, isAbsolute, join, resolve } from 'node:path';
import type { CodecName } from '../../api/codec.ts';
import { RaftError } from '../../base/errors.ts';
import { optionError } from '../../base/options/options.ts';
import { absentMachineUrl } from '../../replica/node/absent-machine.ts';
import { socketPlacesOf } from '../../sharing/socket/socket-folder.ts';
import type { MachineNames } from '../../storage/descriptions.ts';
import { nodesOfMainCluster } from '../../storage/directory/identity.ts';
import { rejectNewerFiles } from '../../storage/directory/newer-files.ts';
import { readOnlyFileSystem as fs } from '../../storage/file-system/file-system.ts';
import { dataFormat } from '../../storage/format.ts';
import type { ClusterOptions } from '../public-options.ts';
import { allNodesLostError } from './decision.ts';
import { foldersOf } from './found-clusters.ts';
import { type Directories, pathIn } from './layout.ts';
import { hasIdentity, type IdentifiedDirectory } from './logged-members.ts';
import { type Lookup, lookUp } from './lookup.ts';
import { recordedCodec } from './stored-codec.ts';
import { recordedLimits } from './stored-limits.ts';
import { type Finding, findingIn, membershipRecordIn, type Survey } from './survey.ts';

export interface StoredCluster {
  /**
   * The initial members, the recorded limits, and a placeholder for each custom state machine
   * (`absent-machine.ts`).
   */
  readonly options: ClusterOptions;
  /** The codec of the values, or `undefined` if the directory does not record one. */
  readonly codec: CodecName | undefined;
  /** The newest data format among the nodes. Opening an older format upgrades it. */
  readonly format: number;
  readonly hasMachines: boolean;
  /** The directory of one of the nodes. */
  readonly directory: string;
  /** The nodes whose identity file could be read. */
  readonly nodes: readonly IdentifiedDirectory[];
  /**
   * Whether `directory` is the only known node directory. If so, the cluster can be joined while it
   * is running, but not opened.
   */
  readonly isPartial: boolean;
}

/**
 * Finds the clusters that a `--data-dir` path leads to. If each node has its own path, any one of
 * those paths leads to all nodes.
 */
export function lookUpForCommand(path: string): Lookup & { dataDir: string | Directories } {
  const direct = lookUp(fs, path);
  const own = findingIn(direct.survey, resolve(path));
  const { founders: initialMembers = [], paths = {} } = membershipRecordIn(own)?.record ?? {};
  const isPerNode = initialMembers.every((id) => isAbsolute(pathIn(paths, id) ?? ''));
  const isHere = (one: string): boolean => findingIn(direct.survey, one).place === own.place;
  if (!isPerNode || !Object.values(paths).some(isHere)) return { ...direct, dataDir: path };
  const dataDir = Object.fromEntries(initialMembers.map((id) => [id, paths[id] ?? '']));
  return { ...lookUp(fs, { ...paths }), dataDir };
}

/**
 * Describes the cluster at `path`. Throws `RAFT_INVALID_OPTION` if the directory holds no cluster
 * or several, `RAFT_ACCESS_DENIED`, or the error of `readIdentity` if no identity can be read.
 */
export function storedClusterIn(path: string): StoredCluster {
  const cluster = clusterIn(path);
  if (cluster !== undefined) return cluster;
  throw noCluster(path, fs.exists(path) ? 'does not contain a cluster' : 'does not exist');
}

/** Like `storedClusterIn`, but returns `undefined` if there is no trace of a cluster. */
export function clusterIn(path: string): StoredCluster | undefined {
  const { survey, clusters, dataDir } = lookUpForCommand(path);
  const own = findingIn(survey, resolve(path));
  if (!survey.isPerNode && (own.identity ?? own.error)) return joinedAt(path, own);
  const bootstrapped = clusters.filter(({ clusterId }) => clusterId !== '');
  const [cluster] = bootstrapped;
  if (cluster === undefined) return assertEmpty(path, survey);
  if (bootstrapped.length > 1) {
    const found = bootstrapped.map(({ names, clusterId }) => `${names.join(' ')} of ${clusterId}`);
    throw noCluster(path, `contains the nodes of several clusters (${found.join(', ')})`);
  }
  rejectNewerFiles(fs, Object.values(cluster.directories));
  const found = Object.entries(cluster.directories).flatMap(([id, directory]) => {
    const node = findingIn(survey, directory);
    return hasIdentity(node) && node.identity.nodeId === id ? [node] : [];
  });
  const nodes = nodesOfMainCluster(found);
  const [first] = nodes;
  if (first === undefined) throw damageIn(survey) ?? allNodesLostError(cluster);
  // Merge the state machine names of all nodes, because a node that missed a start may lack a state
  // machine or its name. The sort makes the longest name win.
  const recorded = nodes.flatMap(({ identity }) => Object.entries(identity.machines ?? {}));
  const machines = Object.fromEntries(recorded.toSorted(([, a], [, b]) => a.length - b.length));
  return {
    options: {
      dataDir,
      nodes: cluster.names,
      ...recordedLimits(nodes),
      ...placeholdersFor(machines),
    },
    codec: recordedCodec(nodes),
    format: Math.max(...nodes.map(({ identity }) => identity.format)),
    hasMachines: recorded.length > 0,
    directory: first.directory,
    nodes,
    isPartial: false,
  };
}

/**
 * Handles a `path` that is the directory of a single node. An earlier release does not record the
 * other nodes' paths, but keeps its sockets in the first node's directory, which is enough to join
 * it. Throws in any other case.
 */
function joinedAt(path: string, node: Finding): StoredCluster {
  const { directory } = node;
  if (hasIdentity(node)) {
    const { nodeId, nodes, codec, machines = {} } = node.identity;
    // The other nodes get dummy paths under `?`.
    const paths = nodes.map((id) => [id, id === nodeId ? directory : join(directory, '?', id)]);
    const dataDir = Object.fromEntries(paths);
    const [folder] = socketPlacesOf(dataDir);
    if (dirname(folder) === directory && node.names.includes(basename(folder))) {
      const hasMachines = Object.keys(machines).length > 0;
      const facts = { codec, format: dataFormat, hasMachines, directory, nodes: [node] };
      return { options: { dataDir, nodes }, ...facts, isPartial: true };
    }
  }
  throw noCluster(path, 'is the directory of a single node');
}

/** Returns options with a placeholder for each state machine. The key `''` is `stateMachine`. */
function placeholdersFor({ '': unnamed, ...named }: MachineNames): ClusterOptions {
  const urls = Object.entries(named).map(([slot, name]) => [slot, absentMachineUrl(name)]);
  return {
    machines: Object.fromEntries(urls),
    ...(unnamed !== undefined && { stateMachine: absentMachineUrl(unnamed) }),
  };
}

/**
 * Throws if something in the directory cannot be read, or if a node's directory has the wrong name.
 */
function assertEmpty(path: string, survey: Survey): undefined {
  const { listError } = findingIn(survey, resolve(path));
  if (listError?.code === 'EACCES') throw denied(path, listError);
  if (listError !== undefined && listError.code !== 'ENOENT') {
    throw noCluster(path, `cannot be listed (${listError.code})`);
  }
  const damage = damageIn(survey);
  if (damage !== undefined) throw damage;
  const strays = nodesOfMainCluster(foldersOf(survey).filter(hasIdentity));
  if (strays.length === 0) return undefined;
  const found = strays.map(({ identity, directory }) => `${identity.nodeId} in ${directory}`);
  throw optionError(
    'dataDir',
    `The node directories in ${path} are not named after their nodes (found ` +
      `${found.join(', ')}). Rename them, or, if the cluster uses a separate path for each node, ` +
      'pass the directory of one node.',
  );
}

function damageIn(survey: Survey): RaftError | undefined {
  const folders = foldersOf(survey);
  // To a user without access, a node's directory appears to have no identity.
  const closed = folders.find(({ listError }) => listError?.code === 'EACCES');
  const error = folders.find(({ error }) => error !== undefined)?.error;
  return error ?? (closed && denied(closed.directory, closed.listError));
}

function denied(directory: string, cause: unknown): RaftError {
  const message =
    `Permission denied: cannot read ${directory}. Run the command as the directory's owner or ` +
    'as root.';
  return new RaftError('RAFT_ACCESS_DENIED', message, {
    cause,
    details: { outcome: 'rejected', directory },
  });
}

function noCluster(dataDir: string, found: string): RaftError {
  return optionError(
    'dataDir',
    `${dataDir} ${found}. Pass the data directory of one cluster, which has a subdirectory for ` +
      'each node.',
  );
}
