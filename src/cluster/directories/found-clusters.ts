/**
 * Works out which clusters exist in a data directory, and where the directory of each node is.
 *
 * The input is a survey (`survey.ts`), a plain-data description of what is on disk. This file does
 * no I/O. `clustersIn` proceeds as follows:
 *
 * 1. It collects the "seeds": the node directories that the options lead to, and the signposts,
 *    which are extra copies of the membership record (`members.json`) in the `dataDir`.
 * 2. It groups them by their initial members, because several clusters can share a directory.
 * 3. It follows their membership records to nodes on other paths, which may hold newer records. The
 *    newest record determines the nodes. A cluster without a record consists of its initial
 *    members.
 *
 * A copy of a `dataDir` contains the same records as the original, but must not use the original's
 * nodes on other paths. For a copy, every node is therefore expected at "home", inside the
 * `dataDir`.
 */
import { isAbsolute, join, resolve } from 'node:path';
import type { NodeId } from '../../raft/index.ts';
import { nodesOfMainCluster } from '../../storage/directory/identity.ts';
import type { StoredMembership } from '../../storage/directory/members-file.ts';
import {
  type Directories,
  formatNodeList,
  type NodeLocations,
  pathIn,
  signpostIn,
} from './layout.ts';
import {
  hasIdentity,
  hasRemoved,
  type IdentifiedDirectory,
  recordFromLogs,
} from './logged-members.ts';
import {
  type Finding,
  findingIn,
  type MembersFile,
  membershipRecordIn,
  type Survey,
} from './survey.ts';

export interface FoundCluster extends NodeLocations {
  readonly clusterId: string;
  /** The names of the initial members, in their original order. */
  readonly names: readonly NodeId[];
  /** Every directory with this cluster id, including those of removed nodes and renamed copies. */
  readonly folders: readonly IdentifiedDirectory[];
  /**
   * Whether the identity files and membership records contradict each other, so that only the logs
   * can tell who the members are.
   */
  readonly isDisputed: boolean;
  /**
   * The highest version among the membership records, or 0. It increases with each membership
   * change.
   */
  readonly version: number;
}

/**
 * Returns the clusters in a survey, the one with the most directories first. Throws
 * `RAFT_STORAGE_NEWER` for a membership record written by a later release.
 */
export function clustersIn(survey: Survey): FoundCluster[] {
  const files = [...survey.findings.values()].flatMap(({ membershipRecords }) => membershipRecords);
  const newer = files.find(({ error }) => error?.code === 'RAFT_STORAGE_NEWER');
  if (newer !== undefined) throw newer.error;
  const seeds = seedsOf(survey);
  const namesOf = ({ identity, membershipRecords }: Finding): readonly NodeId[] =>
    identity?.nodes ?? membershipRecords[0]?.record?.founders ?? [];
  const families = new Map<string, Finding[]>();
  for (const seed of seeds) {
    const key = formatNodeList(namesOf(seed));
    families.getOrInsert(key, []).push(seed);
  }
  const all = Array.from(families.values(), (family) => {
    const [first] = [...nodesOfMainCluster(family.filter(hasIdentity)), ...family];
    return clusterOf(survey, family, namesOf(first as Finding));
  });
  // Clusters can share a directory only if their initial members have different names. If names
  // overlap, keep the cluster with more directories.
  const ranked = all.toSorted((a, b) => b.folders.length - a.folders.length);
  return ranked.filter(({ names }, at) => {
    return ranked.slice(0, at).every((one) => !one.names.some((id) => names.includes(id)));
  });
}

/** Returns the entries of the `dataDir`, and the node directories that the options name. */
export function foldersOf(survey: Survey): Finding[] {
  const { root, given } = survey;
  const listed = root === undefined ? [] : findingIn(survey, root).names;
  const paths = [...listed.map((name) => join(root ?? '', name)), ...Object.values(given)];
  return [...new Set(paths)].map((path) => findingIn(survey, path));
}

/**
 * Returns the node directories and signposts that the options lead to directly. Each result has at
 * most one membership record.
 */
export function seedsOf(survey: Survey): Finding[] {
  const { root, given } = survey;
  const folders = foldersOf(survey).filter((folder) => {
    if (root === undefined) return true;
    const { directory, identity } = folder;
    const { record } = membershipRecordIn(folder) ?? {};
    const name = (identity ? [identity.nodeId] : record?.nodes)?.find((id) => {
      return directory === join(root, id);
    });
    if (name === undefined) return false;
    // Ignore a node that a cluster with a different `dataDir` has placed here.
    return pathIn(record?.paths ?? {}, name) !== directory || pathIn(given, name) === directory;
  });
  const home = root === undefined ? undefined : findingIn(survey, root);
  const signposts = (home?.membershipRecords ?? []).map((file): Finding => {
    return { directory: file.path, place: file.path, names: [], membershipRecords: [file] };
  });
  return [...folders.map(withOwnMembershipRecord), ...signposts].filter(
    ({ identity, membershipRecords }) => {
      return identity ?? membershipRecords[0]?.record;
    },
  );
}

function withOwnMembershipRecord(folder: Finding): Finding {
  return { ...folder, membershipRecords: [membershipRecordIn(folder) ?? []].flat() };
}

/** Builds the cluster for a group of seeds, all of which have the initial members `names`. */
function clusterOf(
  survey: Survey,
  seeds: readonly Finding[],
  names: readonly NodeId[],
): FoundCluster {
  const firstId = leadingIdOf(seeds);
  const reached = followRecords(survey, seeds, firstId);
  const isCopy = recordsOf(reached, firstId).some((record) => isCopyOf(survey, record));
  const findings = isCopy ? seeds : reached;
  const clusterId = leadingIdOf(findings);
  const records = recordsOf(findings, clusterId);
  const isOwn = (folder: Finding): folder is IdentifiedDirectory =>
    folder.identity?.clusterId === clusterId;
  const nodes = findings.filter(isOwn);
  const others = foldersOf(survey).filter(({ directory }) => {
    return !nodes.some((node) => node.directory === directory);
  });
  const newest = newestOf(records);
  const isDisputed = nodes.some((node) => {
    const { nodeId } = node.identity;
    if (newest === undefined) return node.membershipRecords.length > 0 || !names.includes(nodeId);
    return ![...newest.nodes, ...newest.leaving].includes(nodeId) && !hasRemoved(newest, [nodeId]);
  });
  const home = survey.root ?? Object.values(survey.given)[0] ?? '';
  const stored = (isDisputed && recordFromLogs(nodes, newest, home)) || newest;
  return {
    clusterId,
    names,
    ...(stored ? placesOf(survey, stored, { isCopy }) : initialMembersIn(survey, names)),
    stored,
    folders: [...nodes, ...others.filter(isOwn)],
    isDisputed,
    version: newest?.version ?? 0,
  };
}

/**
 * Locates the nodes of a cluster without a membership record. Initial members for which the options
 * give no path are omitted.
 */
function initialMembersIn({ root, given }: Survey, names: readonly NodeId[]): NodeLocations {
  const paths = names.flatMap((id) => {
    const path = pathIn(given, id) ?? (root && join(root, id));
    return path === undefined ? [] : [[id, path]];
  });
  const initialMembers = Object.fromEntries(paths);
  return { founders: initialMembers, directories: initialMembers, leaving: {} };
}

/**
 * Returns the seeds plus all directories that this cluster's membership records lead to,
 * transitively.
 */
function followRecords(survey: Survey, seeds: readonly Finding[], clusterId: string): Finding[] {
  const findings = [...seeds];
  const seen = new Set(seeds.map(({ directory }) => directory));
  // The loop also visits the findings that it appends.
  for (const { membershipRecords } of findings) {
    const record = membershipRecords[0]?.record;
    if (record === undefined) continue;
    if (record.clusterId !== clusterId && !record.supersedes.includes(clusterId)) continue;
    const { directories } = placesOf(survey, record, { isCopy: false });
    for (const [id, directory] of Object.entries(directories)) {
      if (seen.has(directory)) continue;
      seen.add(directory);
      const found = withOwnMembershipRecord(findingIn(survey, directory));
      const { nodeId = id, clusterId: foundId = clusterId, supersedes } = found.identity ?? {};
      const isOwn = foundId === clusterId || supersedes?.includes(clusterId);
      if (nodeId === id && isOwn) findings.push(found);
    }
  }
  return findings;
}

/**
 * Returns the cluster id that most of these directories have, ignoring ids that a recovery or an
 * import has superseded. Falls back to the id in the newest membership record, and then to `''`.
 */
function leadingIdOf(findings: readonly Finding[]): string {
  const all = findings.flatMap(({ membershipRecords }) => membershipRecords[0]?.record ?? []);
  const superseded = all.flatMap(({ supersedes }) => supersedes);
  const counts = ({ clusterId }: { readonly clusterId: string }): boolean =>
    !superseded.includes(clusterId);
  const known = findings.filter(hasIdentity).filter(({ identity }) => counts(identity));
  return (
    nodesOfMainCluster(known)[0]?.identity.clusterId ??
    newestOf(all.filter(counts))?.clusterId ??
    ''
  );
}

function recordsOf(findings: readonly Finding[], clusterId: string): StoredMembership[] {
  return findings.flatMap(({ membershipRecords: [file] }) =>
    isOf(file, clusterId) ? file.record : [],
  );
}

function isOf(
  file: MembersFile | undefined,
  clusterId: string,
): file is MembersFile & { readonly record: StoredMembership } {
  return file?.record?.clusterId === clusterId;
}

/**
 * Returns the record with the highest version. An interrupted write may have left a version number
 * in a few places that was later reused, so a tie goes to the record with more copies.
 */
function newestOf(records: readonly StoredMembership[]): StoredMembership | undefined {
  const texts = records.map((record) => JSON.stringify(record));
  const copiesOf = (record: StoredMembership): number =>
    texts.filter((text) => text === texts[records.indexOf(record)]).length;
  return records.toSorted((a, b) => b.version - a.version || copiesOf(b) - copiesOf(a))[0];
}

/** Resolves the directory of every node that a membership record names. */
function placesOf(
  survey: Survey,
  record: StoredMembership,
  { isCopy }: { readonly isCopy: boolean },
): NodeLocations {
  const { given, root, isPerNode } = survey;
  const [firstGiven = record.home] = Object.values(given);
  // Nodes with per-node paths may happen to share a parent directory that is not the cluster's
  // home.
  const isHome = !isPerNode || Object.keys(given).some((id) => !pathIn(record.paths, id));
  const base = (isHome ? root : undefined) ?? (isCopy ? firstGiven : record.home);
  const placeOf = (id: NodeId): string => {
    const atHome = join(base, id);
    const own = !isPerNode && record.founders.includes(id) ? undefined : pathIn(record.paths, id);
    if (own === undefined || (isCopy && isAbsolute(own))) return pathIn(given, id) ?? atHome;
    const recorded = resolve(base, own);
    // The node's directory may have been moved into the `dataDir` by hand.
    const hasNode = (path: string): boolean => findingIn(survey, path).identity?.nodeId === id;
    return pathIn(given, id) ?? (!hasNode(recorded) && hasNode(atHome) ? atHome : recorded);
  };
  const all = (ids: readonly NodeId[]): Directories =>
    Object.fromEntries(ids.map((id) => [id, placeOf(id)]));
  const { founders: initialMembers, nodes, leaving } = record;
  return { founders: all(initialMembers), directories: all(nodes), leaving: all(leaving) };
}

/**
 * Whether the surveyed directory is a copy: the options name none of the recorded locations, and
 * the cluster still exists at those locations.
 */
function isCopyOf(survey: Survey, record: StoredMembership): boolean {
  const { given, root, isPerNode } = survey;
  const { home, paths, founders: initialMembers, nodes, clusterId } = record;
  const at = (path: string | undefined): Finding => findingIn(survey, path ?? '');
  const recordedAt = (id: NodeId): Finding => at(resolve(home, pathIn(paths, id) ?? id));
  const named = [...initialMembers, ...nodes].filter((id) => pathIn(given, id) !== undefined);
  const isInPlace = isPerNode
    ? named.some((id) => at(pathIn(given, id)).place === recordedAt(id).place)
    : at(root).place === at(home).place;
  if (isInPlace) return false;
  const atHome = nodes.filter((id) => pathIn(paths, id) === undefined);
  const signpost = at(home).membershipRecords.find(
    ({ path }) => path === signpostIn(home, initialMembers),
  );
  const files = (isPerNode ? named : atHome).map((id) => membershipRecordIn(recordedAt(id)));
  return [...files, signpost].some((file) => isOf(file, clusterId));
}
