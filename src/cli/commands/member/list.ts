/**
 * Implements `balsa member list`, which shows a cluster's nodes and which of them vote.
 *
 * For a running cluster, the command queries the process that hosts it. For a closed one, it reads
 * the membership record (`members.json`) and starts no node.
 */

import { count } from '../../../base/format/figures.ts';
import { alignedLines, withoutEmpty } from '../../../base/format/table.ts';
import { printable } from '../../../base/runtime/printable.ts';
import { storedClusterIn } from '../../../cluster/directories/stored-cluster.ts';
import { storedMembershipRecord } from '../../../cluster/directories/stored-membership.ts';
import { resolveStored } from '../../../cluster/directories/stored-nodes.ts';
import type { Configuration, NodeId } from '../../../raft/index.ts';
import { callGateway, type MembersView } from '../../../sharing/socket/operator-messages.ts';
import type { CommandMaker } from '../../command.ts';
import { define } from '../../define-command.ts';
import { openDirectory } from '../../open-directory.ts';
import { targetFlags } from '../store/target.ts';
import { directoryOf, memberFlags } from './member-target.ts';
import { type MembershipStatus, membershipStatusOf } from './membership-status.ts';

/** One row of the list. A field is `null` if its value is unknown. */
interface ListedNode {
  readonly id: NodeId;
  readonly membership: MembershipStatus;
  readonly state: string;
  readonly role: string | null;
  readonly lastApplied: number | null;
}

/** The command's result. `--json` prints this object unchanged. */
export interface MemberList {
  readonly state: 'running' | 'closed';
  /**
   * Whether the application exited during a membership change. If so, the Raft logs may contain a
   * newer configuration than the one shown.
   */
  readonly isCutOff: boolean;
  readonly configuration: Configuration;
  readonly nodes: readonly ListedNode[];
}

export const listCommand: CommandMaker = define({
  name: 'list',
  summary: 'list the voters and learners',
  description:
    'Lists the voters and learners of a cluster. For a closed cluster, it shows the membership ' +
    'recorded in the data directory. It does not write anything or start any nodes.',
  examples: `
Examples:
  balsa member list --data-dir data

During a membership change, a node can also be listed as:
  joining  it is one of the new voters, but not one of the old ones
  leaving  it is one of the old voters, but not one of the new ones
  outside  it is about to be added as a learner, or has just been removed`,
  options: { ...memberFlags, timeoutMs: targetFlags.timeoutMs },
  run: async (flags, { stdout, signal }) => {
    const dataDir = directoryOf(flags);
    const limit = { timeoutMs: flags.timeoutMs, signal };
    await using operator = await openDirectory(dataDir, 'ask', limit);
    const list =
      operator === undefined
        ? closedList(dataDir)
        : runningList(await callGateway(operator, ['members'], limit));
    const lines = flags.json ? [printable(JSON.stringify(list))] : linesOf(list);
    stdout.write(`${lines.join('\n')}\n`);
  },
});

function runningList({ nodes, configuration }: MembersView): MemberList {
  const listed = nodes.map(({ id, state, role, lastApplied }) => {
    // A dead node's gauges still hold their last values, so leave them out.
    const figures = state === 'down' ? { role: null, lastApplied: null } : { role, lastApplied };
    return { id, membership: membershipStatusOf(configuration, id), state, ...figures };
  });
  return { state: 'running', isCutOff: false, configuration, nodes: listed };
}

function closedList(dataDir: string): MemberList {
  const options = resolveStored(storedClusterIn(dataDir).options);
  const { nodes } = options;
  const { configuration = { voters: nodes, learners: [] }, isSettled = true } =
    storedMembershipRecord(options) ?? {};
  const listed = nodes.map((id) => {
    const membership = membershipStatusOf(configuration, id);
    return { id, membership, state: 'closed', role: null, lastApplied: null };
  });
  return { state: 'closed', isCutOff: !isSettled, configuration, nodes: listed };
}

function linesOf({ nodes, isCutOff }: MemberList): string[] {
  const rows = nodes.map(({ id, membership, state, role, lastApplied }) => {
    const applied = lastApplied === null ? '' : count(lastApplied);
    return [printable(id), membership, state, role ?? '', applied];
  });
  const head = ['node', 'membership', 'state', 'role', 'applied'];
  const note =
    'A membership change was interrupted. ' +
    'It will be completed or rolled back when the cluster next starts.';
  return [...alignedLines(withoutEmpty({ head, rows })), ...(isCutOff ? ['', note] : [])];
}
