/**
 * The clusters in a survey, and where their nodes are. It uses no disk.
 *
 * The directories that the options name have rosters, and these lead to the nodes elsewhere, which
 * may have newer ones. A copy of a `dataDir` has the same rosters. It must leave those nodes to the
 * original, so it expects every node at home. A cluster without a roster has its founders.
 */
import { isAbsolute, join, resolve } from 'node:path';
import type { NodeId } from '../../raft/index.js';
import { leadingNodes } from '../../storage/directory/identity.js';
import type { StoredMembership } from '../../storage/directory/members-file.js';
import { type Directories, listOf, type Places, pathIn, signpostIn } from './layout.js';
import { hasRemoved, isKnown, type Known, recordFromLogs } from './logged-members.js';
import {
  type Finding,
  findingIn,
  type MembersFile,
  membershipRecordIn,
  type Survey,
} from './survey.js';

export interface FoundCluster extends Places {
  readonly clusterId: string;
  /** The names of its founders, in their order. */
  readonly names: readonly NodeId[];
  /** Every folder with its id: also those of former nodes, and copies under other names. */
  readonly folders: readonly Known[];
  /** Whether its small files contradict each other, so that only the logs can name its nodes. */
  readonly isDisputed: boolean;
  /** The highest version of its rosters, or 0. It grows with each change of members. */
  readonly version: number;
}

/** The largest comes first. Throws `RAFT_STORAGE_NEWER` for a roster of a later release. */
export function clustersIn(survey: Survey): FoundCluster[] {
  const files = [...survey.findings.values()].flatMap(({ membershipRecords }) => membershipRecords);
  const newer = files.find(({ error }) => error?.code === 'RAFT_STORAGE_NEWER');
  if (newer !== undefined) throw newer.error;
  const seeds = seedsOf(survey);
  const namesOf = ({ identity, membershipRecords }: Finding): readonly NodeId[] =>
    identity?.nodes ?? membershipRecords[0]?.record?.founders ?? [];
  const families = new Map<string, Finding[]>();
  for (const seed of seeds) {
    const key = listOf(namesOf(seed));
    families.set(key, [...(families.get(key) ?? []), seed]);
  }
  const all = Array.from(families.values(), (family) => {
    const [first] = [...leadingNodes(family.filter(isKnown)), ...family];
    return clusterOf(survey, family, namesOf(first as Finding));
  });
  // Clusters whose founders have different names can share a directory. Others are strangers in it.
  const ranked = all.toSorted((a, b) => b.folders.length - a.folders.length);
  return ranked.filter(({ names }, at) => {
    return ranked.slice(0, at).every((one) => !one.names.some((id) => names.includes(id)));
  });
}

/** The folders in the `dataDir`, or those that the options name. */
export function foldersOf(survey: Survey): Finding[] {
  const { root, given } = survey;
  const listed = root === undefined ? [] : findingIn(survey, root).names;
  const paths = [...listed.map((name) => join(root ?? '', name)), ...Object.values(given)];
  return [...new Set(paths)].map((path) => findingIn(survey, path));
}

/** The nodes and signposts to which the options lead. Each has one roster at most. */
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
    // A cluster that is at home elsewhere may have put a node here.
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

/** `seeds` have these founders. */
function clusterOf(
  survey: Survey,
  seeds: readonly Finding[],
  names: readonly NodeId[],
): FoundCluster {
  const firstId = leadingIdOf(seeds);
  const reached = follow(survey, seeds, firstId);
  const isCopy = recordsOf(reached, firstId).some((record) => isCopyOf(survey, record));
  const findings = isCopy ? seeds : reached;
  const clusterId = leadingIdOf(findings);
  const records = recordsOf(findings, clusterId);
  const isOwn = (folder: Finding): folder is Known => folder.identity?.clusterId === clusterId;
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

/** A founder for which the options have no path is left out. */
function initialMembersIn({ root, given }: Survey, names: readonly NodeId[]): Places {
  const paths = names.flatMap((id) => {
    const path = pathIn(given, id) ?? (root && join(root, id));
    return path === undefined ? [] : [[id, path]];
  });
  const initialMembers = Object.fromEntries(paths);
  return { founders: initialMembers, directories: initialMembers, leaving: {} };
}

/** Adds the directories to which the rosters of this cluster lead. */
function follow(survey: Survey, seeds: readonly Finding[], clusterId: string): Finding[] {
  const findings = [...seeds];
  const seen = new Set(seeds.map(({ directory }) => directory));
  // The list grows meanwhile.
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

function leadingIdOf(findings: readonly Finding[]): string {
  const all = findings.flatMap(({ membershipRecords }) => membershipRecords[0]?.record ?? []);
  const superseded = all.flatMap(({ supersedes }) => supersedes);
  const counts = ({ clusterId }: { readonly clusterId: string }): boolean =>
    !superseded.includes(clusterId);
  const known = findings.filter(isKnown).filter(({ identity }) => counts(identity));
  return (
    leadingNodes(known)[0]?.identity.clusterId ?? newestOf(all.filter(counts))?.clusterId ?? ''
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

/** A write that was cut off may have left a version in a few places, which was used again. */
function newestOf(records: readonly StoredMembership[]): StoredMembership | undefined {
  const texts = records.map((record) => JSON.stringify(record));
  const copiesOf = (record: StoredMembership): number =>
    texts.filter((text) => text === texts[records.indexOf(record)]).length;
  return records.toSorted((a, b) => b.version - a.version || copiesOf(b) - copiesOf(a))[0];
}

function placesOf(
  survey: Survey,
  record: StoredMembership,
  { isCopy }: { readonly isCopy: boolean },
): Places {
  const { given, root, isPerNode } = survey;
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
    const hasNode = (path: string): boolean => findingIn(survey, path).identity?.nodeId === id;
    return pathIn(given, id) ?? (!hasNode(recorded) && hasNode(atHome) ? atHome : recorded);
  };
  const all = (ids: readonly NodeId[]): Directories =>
    Object.fromEntries(ids.map((id) => [id, placeOf(id)]));
  const { founders: initialMembers, nodes, leaving } = record;
  return { founders: all(initialMembers), directories: all(nodes), leaving: all(leaving) };
}

/** Whether the options name none of the recorded places, and the cluster is still in those. */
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
