/**
 * Finds the clusters whose members have changed, from the option `dataDir`. It only looks.
 *
 * The directories that the option names have rosters, and these lead to the nodes elsewhere, which
 * may have newer ones. A copy of a `dataDir` has the same rosters. It must leave those nodes to the
 * original, so it expects every node at home.
 */

import { basename, dirname, isAbsolute, join, resolve } from 'node:path';
import { isRaftError, RaftError } from '../../errors.js';
import type { NodeId } from '../../raft/index.js';
import type { Identity } from '../../storage/descriptions.js';
import { leadingNodes, readIdentity } from '../../storage/directory/identity.js';
import { isSameDirectory } from '../../storage/directory/real-directories.js';
import { finishedFiles } from '../../storage/directory/replacement.js';
import { type RosterRecord, readRoster, rosterPath } from '../../storage/directory/roster-file.js';
import type { FileSystem } from '../../storage/file-system/file-system.js';
import type { KnownDirectory } from '../../storage/snapshot/backup-file.js';
import { listOf } from './given-directory.js';
import {
  commonParentOf,
  type Directories,
  homeOf,
  isSignpostName,
  type Layout,
  pathIn,
  signpostIn,
} from './layout.js';
import { orNothing } from './stored-codec.js';

export interface ChangedCluster {
  readonly stored: RosterRecord;
  /** The directories of the founders, also of those that are gone. */
  readonly founders: Directories;
  /** Those of `stored.nodes`. */
  readonly directories: Directories;
  /** Those of `stored.leaving`. */
  readonly leaving: Directories;
}

/** What the option `dataDir` says. */
interface Search {
  readonly fs: FileSystem;
  readonly given: Directories;
  /** The directory in which nodes are found by their names. */
  readonly root: string | undefined;
  readonly isPerNode: boolean;
}

/** A directory or a signpost, and what can be read of it. */
interface Finding {
  readonly directory: string;
  readonly identity: Identity | undefined;
  readonly record: RosterRecord | undefined;
}

/**
 * Throws `RAFT_STORAGE_NEWER`, and `RAFT_STORAGE_CORRUPT` if the members of a cluster have changed
 * and none of its rosters can be read.
 */
export function changedClustersIn(fs: FileSystem, dataDir: string | Directories): ChangedCluster[] {
  const search = searchOf(fs, dataDir);
  const seeds = seedsOf(search);
  const foundersOf = ({ identity, record }: Finding): string =>
    listOf(identity?.nodes ?? record?.founders ?? []);
  return [...new Set(seeds.map(foundersOf))].flatMap((founders) => {
    const family = seeds.filter((seed) => foundersOf(seed) === founders);
    return clusterOf(search, family) ?? [];
  });
}

/** Throws `RAFT_STORAGE_LOCKED` if another process has changed the members since the options. */
export function assertUnchanged(fs: FileSystem, layout: Layout, nodes: Directories): void {
  const { founders, stored, isPerNode, isTemporary } = layout;
  if (isTemporary) return;
  const home = homeOf(founders);
  const found = changedClustersIn(fs, isPerNode ? { ...founders, ...nodes } : home).find(
    (cluster) => listOf(cluster.stored.founders) === listOf(Object.keys(founders)),
  );
  if ((found?.stored.version ?? 0) <= (stored?.version ?? 0)) return;
  const message = `${home} was in use by a process that has changed its members; open it again`;
  throw new RaftError('RAFT_STORAGE_LOCKED', message, { details: { directory: home } });
}

/** The directories whose identity has the name of their node. */
export function knownIn(fs: FileSystem, directories: Directories): KnownDirectory[] {
  return Object.entries(directories).flatMap(([id, directory]) => {
    const identity = orNothing(() => readIdentity(fs, directory));
    return identity?.nodeId === id ? [{ directory, identity }] : [];
  });
}

/** Only signposts are left of a cluster. */
export function allLost({ founders }: Pick<Layout, 'founders'>, nodes: Directories): RaftError {
  const directory = homeOf(founders);
  const places = Object.entries(nodes).map(([id, path]) => `${id} in ${path}`);
  return new RaftError(
    'RAFT_STORAGE_LOST',
    `the cluster in ${directory} has ${places.join(', ')}, and none of them has its files. ` +
      'Bring their disks back, or restore a backup into a new directory',
    { details: { directory } },
  );
}

/** The options are not checked yet. */
function searchOf(fs: FileSystem, dataDir: string | Directories): Search {
  if (typeof dataDir === 'string')
    return { fs, given: {}, root: resolve(dataDir), isPerNode: false };
  const paths = Object.entries(dataDir).filter(([, path]) => typeof path === 'string' && path);
  const given = Object.fromEntries(paths.map(([id, path]) => [id, resolve(path)]));
  return { fs, given, root: commonParentOf(given), isPerNode: true };
}

function seedsOf({ fs, given, root }: Search): Finding[] {
  const listed = root === undefined ? [] : (orNothing(() => fs.list(root)) ?? []);
  const names = root === undefined ? [] : [...new Set([...listed, ...Object.keys(given)])];
  const below = names.flatMap((name): Finding[] => {
    const path = join(root ?? '', name);
    if (isSignpostName(name)) {
      return [{ directory: dirname(path), identity: undefined, record: recordAt(fs, path) }];
    }
    const found = lookAt(fs, path);
    const { identity, record } = found;
    const isNode = identity ? identity.nodeId === name : record?.nodes.includes(name) === true;
    // A cluster that is at home elsewhere may have put a node here.
    const isGuest = record !== undefined && pathIn(record.paths, name) === path;
    return isNode && (!isGuest || pathIn(given, name) === path) ? [found] : [];
  });
  const own = root === undefined ? Object.values(given).map((path) => lookAt(fs, path)) : [];
  return [...below, ...own].filter(({ identity, record }) => identity ?? record);
}

function lookAt(fs: FileSystem, directory: string): Finding {
  const identity = orNothing(() => readIdentity(fs, directory));
  const files = orNothing(() => finishedFiles(fs, directory, identity)) ?? fs;
  return { directory, identity, record: recordAt(files, rosterPath(directory)) };
}

function recordAt(fs: FileSystem, path: string): RosterRecord | undefined {
  try {
    return readRoster(fs, path);
  } catch (error) {
    if (isRaftError(error, 'RAFT_STORAGE_NEWER')) throw error;
    return undefined;
  }
}

/** `seeds` have the same founders. `undefined` if their cluster has never changed. */
function clusterOf(search: Search, seeds: readonly Finding[]): ChangedCluster | undefined {
  const firstId = leadingIdOf(seeds);
  const reached = follow(search, seeds, firstId);
  const isCopy = recordsOf(reached, firstId).some((record) => isCopyOf(search, record));
  const findings = isCopy ? seeds : reached;
  const clusterId = leadingIdOf(findings);
  const stored = newestOf(recordsOf(findings, clusterId));
  if (stored !== undefined) return { stored, ...placesOf(search, stored, { isCopy }) };
  const witness = findings.find(({ directory, identity }) => {
    if (identity === undefined || identity.clusterId !== clusterId) return false;
    return !identity.nodes.includes(identity.nodeId) || search.fs.exists(rosterPath(directory));
  });
  if (witness === undefined) return undefined;
  throw unreadable(witness.directory);
}

/** Adds the directories to which the rosters of this cluster lead. */
function follow(search: Search, seeds: readonly Finding[], clusterId: string): Finding[] {
  const findings = [...seeds];
  const seen = new Set(seeds.map(({ directory }) => directory));
  // The list grows meanwhile.
  for (const { record } of findings) {
    if (record === undefined) continue;
    if (record.clusterId !== clusterId && !record.supersedes.includes(clusterId)) continue;
    const { directories } = placesOf(search, record, { isCopy: false });
    for (const [id, directory] of Object.entries(directories)) {
      if (seen.has(directory)) continue;
      seen.add(directory);
      const found = lookAt(search.fs, directory);
      const { nodeId = id, clusterId: foundId = clusterId, supersedes } = found.identity ?? {};
      const isOwn = foundId === clusterId || supersedes?.includes(clusterId);
      if (nodeId === id && isOwn) findings.push(found);
    }
  }
  return findings;
}

function leadingIdOf(findings: readonly Finding[]): string {
  const superseded = findings.flatMap(({ record }) => record?.supersedes ?? []);
  const counts = ({ clusterId }: { readonly clusterId: string }): boolean =>
    !superseded.includes(clusterId);
  const known = findings.flatMap(({ identity }) =>
    identity && counts(identity) ? { identity } : [],
  );
  const records = findings.flatMap(({ record }) => record ?? []).filter(counts);
  return leadingNodes(known)[0]?.identity.clusterId ?? newestOf(records)?.clusterId ?? '';
}

function recordsOf(findings: readonly Finding[], clusterId: string): RosterRecord[] {
  return findings.flatMap(({ record }) => (record?.clusterId === clusterId ? record : []));
}

/** A write that was cut off may have left a version in a few places, which was used again. */
function newestOf(records: readonly RosterRecord[]): RosterRecord | undefined {
  const texts = records.map((record) => JSON.stringify(record));
  const copiesOf = (record: RosterRecord): number =>
    texts.filter((text) => text === texts[records.indexOf(record)]).length;
  return records.toSorted((a, b) => b.version - a.version || copiesOf(b) - copiesOf(a))[0];
}

function placesOf(
  { fs, given, root, isPerNode }: Search,
  record: RosterRecord,
  { isCopy }: { readonly isCopy: boolean },
): Omit<ChangedCluster, 'stored'> {
  const [firstGiven = record.home] = Object.values(given);
  // Nodes with paths of their own may lie side by side, and still be away from home.
  const isHome = !isPerNode || Object.keys(given).some((id) => !pathIn(record.paths, id));
  const base = (isHome ? root : undefined) ?? (isCopy ? firstGiven : record.home);
  const placeOf = (id: NodeId): string => {
    const atHome = join(base, id);
    const own = !isPerNode && record.founders.includes(id) ? undefined : pathIn(record.paths, id);
    if (own === undefined || (isCopy && isAbsolute(own))) return pathIn(given, id) ?? atHome;
    const recorded = resolve(base, own);
    // Somebody may have moved the directory of the node into the `dataDir`.
    const hasNode = (path: string): boolean =>
      orNothing(() => readIdentity(fs, path))?.nodeId === id;
    return pathIn(given, id) ?? (!hasNode(recorded) && hasNode(atHome) ? atHome : recorded);
  };
  const all = (ids: readonly NodeId[]): Directories =>
    Object.fromEntries(ids.map((id) => [id, placeOf(id)]));
  const { founders, nodes, leaving } = record;
  return { founders: all(founders), directories: all(nodes), leaving: all(leaving) };
}

/** Whether the options name none of the recorded places, and the cluster is still in those. */
function isCopyOf({ fs, given, root, isPerNode }: Search, record: RosterRecord): boolean {
  const { home, paths, founders, nodes, clusterId } = record;
  const recordedAt = (id: NodeId): string => resolve(home, pathIn(paths, id) ?? id);
  const named = [...founders, ...nodes].filter((id) => pathIn(given, id) !== undefined);
  const isInPlace = isPerNode
    ? named.some((id) => isSameDirectory(pathIn(given, id) ?? '', recordedAt(id)))
    : isSameDirectory(root ?? '', home);
  if (isInPlace) return false;
  const atHome = nodes.filter((id) => pathIn(paths, id) === undefined);
  const files = (isPerNode ? named : atHome).map((id) => rosterPath(recordedAt(id)));
  return [...files, signpostIn(home, founders)].some(
    (file) => orNothing(() => readRoster(fs, file))?.clusterId === clusterId,
  );
}

function unreadable(directory: string): RaftError {
  const file = rosterPath(directory);
  return new RaftError(
    'RAFT_STORAGE_CORRUPT',
    `${file} is damaged or gone, and no other node has a sound ${basename(file)}; expected one, ` +
      'because the members of this cluster have changed. `balsa member recover` writes it again',
    { details: { directory, file } },
  );
}
