/** What is left of a closed cluster, and which cluster its survivors would be. It only looks. */
import { join, resolve } from 'node:path';
import { isRaftError, RaftError } from '../../errors.js';
import { invalidOption } from '../../options/options.js';
import { decodeConfiguration } from '../../protocol/configuration-entry.js';
import type { Configuration, NodeId } from '../../raft/index.js';
import { hasQuorum } from '../../raft/quorum.js';
import type { Identity } from '../../storage/descriptions.js';
import { leadingNodes, readIdentity } from '../../storage/directory/identity.js';
import { refuseNewerFiles } from '../../storage/directory/newer-files.js';
import { finishedFiles, stagedIdentity } from '../../storage/directory/replacement.js';
import type { FileSystem } from '../../storage/file-system/file-system.js';
import { mostUpToDate, type NodeContents, readContents } from '../../storage/node-contents.js';
import type { KnownDirectory } from '../../storage/snapshot/backup-file.js';
import { membershipIn } from '../../store/snapshot/snapshot-header.js';
import { votersMax } from '../membership/plan.js';
import type { Roster } from '../membership/roster.js';
import { changedClustersIn, knownIn } from './changed-cluster.js';
import { listOf } from './given-directory.js';
import { type Directories, type Layout, pathIn } from './layout.js';
import { orNothing } from './stored-codec.js';

/** The directories of a cluster, as far as they are known. */
export interface Remains {
  readonly layout: Pick<Layout, 'founders' | 'stored'>;
  readonly directories: Directories;
  /** The nodes whose identity says that they are of this cluster. */
  readonly known: readonly KnownDirectory[];
  /** The members have changed, and no directory can say how. Only the logs can. */
  readonly isRosterLost: boolean;
  /** The files of the nodes were being replaced, and one node has committed to the new ones. */
  readonly isUnfinished: boolean;
}

export interface Survivor extends KnownDirectory {
  readonly contents: NodeContents;
}

export interface RecoveryPlan {
  readonly remains: Remains;
  readonly survivors: readonly Survivor[];
  /** The survivor whose log all get. */
  readonly source: Survivor;
  /** Why each of the others cannot take part. */
  readonly lost: ReadonlyMap<NodeId, string>;
  /** Whether the cluster opens and elects a leader as it is. */
  readonly hasMajority: boolean;
  /** The members of the new cluster. */
  readonly roster: Roster;
}

/** Throws `RAFT_INVALID_OPTION` unless `dataDir` leads to one cluster, and `RAFT_STORAGE_NEWER`. */
export function remainsIn(fs: FileSystem, dataDir: string | Directories): Remains {
  const given = directoriesOf(fs, dataDir);
  refuseNewerFiles(fs, Object.values(given));
  const isMeant = (ids: readonly NodeId[]): boolean =>
    typeof dataDir === 'string' || ids.some((id) => pathIn(given, id) !== undefined);
  let isRosterLost = false;
  let changed: ReturnType<typeof changedClustersIn> = [];
  try {
    changed = changedClustersIn(fs, dataDir);
  } catch (error) {
    if (!isRaftError(error, 'RAFT_STORAGE_CORRUPT')) throw error;
    isRosterLost = true;
  }
  changed = changed.filter(({ stored }) => isMeant([...stored.founders, ...stored.nodes]));
  const lists = [
    ...changed.map(({ stored }) => stored.founders),
    ...knownIn(fs, given).map(({ identity }) => identity.nodes),
  ];
  const count = new Set(lists.map(listOf)).size;
  if (count !== 1) throw notOneCluster(dataDir, count);
  const founders = changed[0]?.founders ?? foundersIn(dataDir, lists[0] ?? []);
  const directories = changed[0]?.directories ?? { ...founders, ...(isRosterLost && given) };
  refuseNewerFiles(fs, Object.values(directories));
  const all = knownIn(fs, directories);
  const stored = changed[0]?.stored;
  const clusterId = stored?.clusterId ?? leadingNodes(all)[0]?.identity.clusterId;
  const known = all.filter(({ identity }) => identity.clusterId === clusterId);
  const isUnfinished = all.some(({ directory, identity }) => {
    if (identity.clusterId === clusterId) return identity.state === 'replacing';
    return orNothing(() => stagedIdentity(fs, directory))?.clusterId === clusterId;
  });
  return { layout: { founders, stored }, directories, known, isRosterLost, isUnfinished };
}

/** Reads all logs. Throws `RAFT_STORAGE_LOST` if no node has one. */
export function planRecovery(fs: FileSystem, remains: Remains): RecoveryPlan {
  const { layout, directories, known, isRosterLost } = remains;
  const lost = new Map<NodeId, string>();
  const readable = known.flatMap(({ directory, identity }): Survivor[] => {
    if (identity.format1Log !== undefined) throw notUpgraded(directory);
    try {
      const contents = readContents(finishedFiles(fs, directory, identity), directory, identity);
      return [{ directory, identity, contents }];
    } catch (error) {
      if (!isRaftError(error) || error.code === 'RAFT_STORAGE_NEWER') throw error;
      // The advice to repair a single node does not help here.
      lost.set(identity.nodeId, error.message.split('. ')[0] ?? '');
      return [];
    }
  });
  if (readable.length === 0) throw noSurvivor(directories);
  const source = mostUpToDate(readable);
  const founders = source.identity.nodes;
  const logged = configurationOf(source);
  const members = [...logged.voters, ...(logged.outgoing ?? []), ...logged.learners];
  const nodes = isRosterLost ? [...new Set(members)] : Object.keys(directories);
  const survivors = readable.filter((node) => node === source || nodes.includes(idOf(node)));
  const ids = survivors.map(idOf);
  for (const id of nodes) {
    if (!ids.includes(id) && !lost.has(id)) lost.set(id, absenceOf(fs, pathIn(directories, id)));
  }
  const recorded = layout.stored?.configuration ?? logged;
  const hasMajority =
    !isRosterLost && [logged, recorded].every((one) => hasQuorum(one, (id) => ids.includes(id)));
  const { tentative = [], former = founders } = layout.stored ?? {};
  const gone = [...former, ...Object.keys(directories), ...nodes].filter((id) => !ids.includes(id));
  const roster = { founders, ...membersOf(ids, logged, tentative), former: [...new Set(gone)] };
  return { remains, survivors, source, lost, hasMajority, roster };
}

function idOf({ identity }: KnownDirectory): NodeId {
  return identity.nodeId;
}

/** Voters stay voters. Learners get a vote only if no voter is left. */
function membersOf(
  nodes: readonly NodeId[],
  { voters: incoming, outgoing = [] }: Configuration,
  wasTentative: readonly NodeId[],
): Omit<Roster, 'founders' | 'former'> {
  const old = nodes.filter((id) => incoming.includes(id) || outgoing.includes(id));
  const voters = (old.length > 0 ? old : nodes).slice(0, votersMax);
  const learners = nodes.filter((id) => !voters.includes(id));
  const tentative = wasTentative.filter((id) => learners.includes(id));
  return {
    nodes,
    tentative,
    configuration: { voters, learners },
    isSettled: tentative.length === 0,
  };
}

/** The configuration with which a node counts: the newest in its log, committed or not. */
function configurationOf({ identity, contents }: Survivor): Configuration {
  let newest = contents.snapshot && membershipIn(contents.snapshot.parts())?.configuration;
  for (const { kind, payload } of contents.entries()) {
    if (kind !== 'configuration') continue;
    newest = decodeConfiguration({ bytes: Buffer.from(payload), start: 0, end: payload.length });
  }
  return newest ?? { voters: identity.nodes, learners: [] };
}

function directoriesOf(fs: FileSystem, dataDir: string | Directories): Directories {
  const paths =
    typeof dataDir === 'string'
      ? (orNothing(() => fs.list(dataDir)) ?? []).map((name) => [name, join(dataDir, name)])
      : Object.entries(dataDir);
  return Object.fromEntries(paths.map(([id, path = '']) => [id, resolve(path)]));
}

function foundersIn(dataDir: string | Directories, founders: readonly NodeId[]): Directories {
  const paths = founders.map((id) => {
    const path = typeof dataDir === 'string' ? join(dataDir, id) : pathIn(dataDir, id);
    if (path !== undefined) return [id, resolve(path)];
    const expected = `a path for each of ${founders.join(', ')}, also for the lost ones`;
    throw invalidOption('dataDir', `has no path for ${id}`, expected);
  });
  return Object.fromEntries(paths);
}

function absenceOf(fs: FileSystem, directory: string | undefined): string {
  if (directory === undefined) return 'its directory is not known';
  let identity: Identity | undefined;
  try {
    identity = readIdentity(fs, directory);
  } catch (error) {
    return (error as Error).message;
  }
  if (identity === undefined) return `${directory} is missing or empty`;
  return `${directory} belongs to ${identity.nodeId} of cluster ${identity.clusterId}`;
}

function notOneCluster(dataDir: string | Directories, count: number): RaftError {
  const where = typeof dataDir === 'string' ? dataDir : Object.values(dataDir).join(', ');
  const found = count === 0 ? 'no node has its files' : `${count} clusters have their nodes`;
  return invalidOption('dataDir', `names ${where}, where ${found}`, 'the nodes of one cluster');
}

function noSurvivor(directories: Directories): RaftError {
  const message =
    `no node in ${Object.values(directories).join(', ')} has a log that can be read; ` +
    'expected at least one. Restore a backup: balsa snapshot import';
  return new RaftError('RAFT_STORAGE_LOST', message, { details: { outcome: 'rejected' } });
}

function notUpgraded(directory: string): RaftError {
  const found = `has ${directory}, whose log is of data format 1`;
  return invalidOption('dataDir', found, 'a cluster that was upgraded while it had its majority');
}
