/**
 * Pure functions that compare a cluster's membership record (`members.json`) with the
 * configurations in its nodes' logs. They are used when a data directory is opened or recovered, to
 * rebuild a missing record and to detect directories that are stale copies.
 *
 * Logs and snapshots are authoritative. The membership record only helps to find them.
 *
 * The comparisons rely on joint consensus. Every change of voters passes through a joint
 * configuration, so two configurations that are at most one step apart have a voter list in common
 * (`sharesVoterList`). If the configurations have no list in common, a change between them has been
 * committed.
 */
import type { Configuration, NodeId } from '../../raft/index.ts';
import { hasQuorum } from '../../raft/quorum.ts';
import type { Identity } from '../../storage/descriptions.ts';
import type { StoredMembership } from '../../storage/directory/members-file.ts';
import { mostUpToDate } from '../../storage/node-contents.ts';
import type { MembershipRecord } from '../membership/membership-record.ts';
import { formatNodeList } from './layout.ts';
import type { Finding, StoredLog } from './survey.ts';

/** A directory whose identity file could be read. */
export type IdentifiedDirectory = Finding & { readonly identity: Identity };
/** A directory whose identity file and log could both be read. */
export type DirectoryWithLog = IdentifiedDirectory & StoredLog;

export function hasIdentity<T extends Finding>(folder: T): folder is T & IdentifiedDirectory {
  return folder.identity !== undefined;
}

export function readableAmong(folders: readonly IdentifiedDirectory[]): DirectoryWithLog[] {
  return folders.flatMap((folder) => (folder.log ? { ...folder, ...folder.log } : []));
}

export function votersOf({ voters, outgoing = [] }: Configuration): NodeId[] {
  return [...new Set([...outgoing, ...voters])];
}

/** Returns the membership record of a cluster whose members have never changed. */
export function initialMembershipRecord(initialMembers: readonly NodeId[]): MembershipRecord {
  const configuration = { voters: initialMembers, learners: [] };
  return {
    founders: initialMembers,
    nodes: initialMembers,
    tentative: [],
    former: [],
    configuration,
    isSettled: true,
  };
}

/** Whether a membership change has ever been started. */
export function hasChanged(membershipRecord: MembershipRecord | undefined): boolean {
  if (membershipRecord === undefined) return false;
  const { founders: initialMembers, nodes, former, isSettled } = membershipRecord;
  return (
    !isSettled || former.length > 0 || formatNodeList(nodes) !== formatNodeList(initialMembers)
  );
}

/**
 * Rebuilds the membership record from the most up-to-date log, if the record is missing or lacks a
 * member of that log. Returns `undefined` if no log can be read or `newest` is adequate.
 */
export function recordFromLogs(
  nodes: readonly IdentifiedDirectory[],
  newest: StoredMembership | undefined,
  home: string,
): StoredMembership | undefined {
  const readable = readableAmong(nodes);
  if (readable.length === 0) return undefined;
  const { configuration, identity } = mostUpToDate(readable);
  const found = nodes.map((node) => node.identity.nodeId);
  const learners = configuration.learners.filter((id) => found.includes(id));
  const members = [...votersOf(configuration), ...learners];
  if (newest !== undefined) {
    if (members.every((id) => newest.nodes.includes(id))) return undefined;
    if (hasRemoved(newest, members)) return undefined;
  }
  const { clusterId, supersedes = [], nodes: initialMembers } = identity;
  const names = [
    ...initialMembers,
    ...(newest ? [...newest.former, ...newest.nodes] : []),
    ...found,
  ];
  return {
    clusterId,
    supersedes,
    version: (newest?.version ?? 0) + 1,
    home: newest?.home ?? home,
    paths: newest?.paths ?? {},
    leaving: [],
    founders: initialMembers,
    nodes: members,
    tentative: [],
    former: [...new Set(names)].filter((id) => !members.includes(id)),
    configuration,
    isSettled: false,
  };
}

/** Whether the record shows that the removal of at least one of these nodes was committed. */
export function hasRemoved(
  { former, configuration }: MembershipRecord,
  ids: readonly NodeId[],
): boolean {
  return ids.some((id) => former.includes(id) && !votersOf(configuration).includes(id));
}

/** Whether the membership record and the most up-to-date log cannot date from the same time. */
export function contradicts(
  membershipRecord: MembershipRecord,
  { configuration }: DirectoryWithLog,
): boolean {
  // Check only the new voters. A joint configuration's outgoing voters may include a node that was
  // deleted after the final configuration was committed.
  if (configuration.voters.some((id) => !membershipRecord.nodes.includes(id))) return true;
  return (
    membershipRecord.isSettled && !sharesVoterList(membershipRecord.configuration, configuration)
  );
}

/**
 * Returns the nodes whose directories must be stale copies.
 *
 * A committed change has reached a majority of the previous voters, so the nodes that lack it
 * cannot legitimately form such a majority. If they do, they are stale copies and could elect a
 * second leader.
 */
export function staleCopiesAmong(
  nodes: readonly DirectoryWithLog[],
  present: Configuration,
): DirectoryWithLog[] {
  return nodes.filter((node) => {
    if (sharesVoterList(node.configuration, present)) return false;
    const lacking = nodes.filter((other) => {
      const isSame =
        `${voterListsOf(other.configuration)}` === `${voterListsOf(node.configuration)}`;
      return isSame || mostUpToDate([node, other]) === node;
    });
    return hasQuorum(node.configuration, (id) => lacking.some((one) => one.identity.nodeId === id));
  });
}

function voterListsOf({ voters, outgoing = voters }: Configuration): string[] {
  return [voters, outgoing].map(formatNodeList);
}

/** Whether two configurations have a voter list in common, as adjacent configurations do. */
function sharesVoterList(one: Configuration, other: Configuration): boolean {
  return voterListsOf(one).some((list) => voterListsOf(other).includes(list));
}
