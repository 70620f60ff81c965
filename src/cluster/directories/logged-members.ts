/**
 * What the logs of a cluster say about its members. Logs and snapshots are the truth, and a roster
 * only helps to find them. It uses no disk.
 *
 * Every change of voters passes through a joint configuration. So two configurations that are at
 * most one step apart share a list of voters. If two share none, a change between them is committed.
 */
import type { Configuration, NodeId } from '../../raft/index.js';
import { hasQuorum } from '../../raft/quorum.js';
import type { Identity } from '../../storage/descriptions.js';
import type { StoredMembership } from '../../storage/directory/members-file.js';
import { mostUpToDate } from '../../storage/node-contents.js';
import type { MembershipRecord } from '../membership/membership-record.js';
import { listOf } from './layout.js';
import type { Finding, StoredLog } from './survey.js';

/** A folder whose identity can be read. */
export type Known = Finding & { readonly identity: Identity };
/** One whose log can be read, too. */
export type Readable = Known & StoredLog;

export function isKnown<T extends Finding>(folder: T): folder is T & Known {
  return folder.identity !== undefined;
}

export function readableAmong(folders: readonly Known[]): Readable[] {
  return folders.flatMap((folder) => (folder.log ? { ...folder, ...folder.log } : []));
}

export function votersOf({ voters, outgoing = [] }: Configuration): NodeId[] {
  return [...new Set([...outgoing, ...voters])];
}

/** The roster of a cluster whose members have never changed. */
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

/** Whether a change of members has ever begun. */
export function hasChanged(membershipRecord: MembershipRecord | undefined): boolean {
  if (membershipRecord === undefined) return false;
  const { founders: initialMembers, nodes, former, isSettled } = membershipRecord;
  return !isSettled || former.length > 0 || listOf(nodes) !== listOf(initialMembers);
}

/**
 * A roster in place of one that is missing, or that lacks a member of the most up-to-date log.
 * `undefined` if no log can be read, or if `newest` will do.
 */
export function recordFromLogs(
  nodes: readonly Known[],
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

/** Whether the roster has seen the removal of one of these nodes committed. */
export function hasRemoved(
  { former, configuration }: MembershipRecord,
  ids: readonly NodeId[],
): boolean {
  return ids.some((id) => former.includes(id) && !votersOf(configuration).includes(id));
}

/** Whether the roster and the most up-to-date log cannot be of the same time. */
export function contradicts(
  membershipRecord: MembershipRecord,
  { configuration }: Readable,
): boolean {
  // A joint configuration may still name a node that has ended after the final one was committed.
  if (configuration.voters.some((id) => !membershipRecord.nodes.includes(id))) return true;
  return membershipRecord.isSettled && !isNear(membershipRecord.configuration, configuration);
}

/**
 * The nodes that must be old copies. A committed change has reached a majority of the voters
 * before it. So nodes that lack it can be no such majority, and they could elect a second leader.
 */
export function oldCopiesAmong(nodes: readonly Readable[], present: Configuration): Readable[] {
  return nodes.filter((node) => {
    if (isNear(node.configuration, present)) return false;
    const lacking = nodes.filter((other) => {
      const isSame = `${listsOf(other.configuration)}` === `${listsOf(node.configuration)}`;
      return isSame || mostUpToDate([node, other]) === node;
    });
    return hasQuorum(node.configuration, (id) => lacking.some((one) => one.identity.nodeId === id));
  });
}

function listsOf({ voters, outgoing = voters }: Configuration): string[] {
  return [voters, outgoing].map(listOf);
}

function isNear(one: Configuration, other: Configuration): boolean {
  return listsOf(one).some((list) => listsOf(other).includes(list));
}
