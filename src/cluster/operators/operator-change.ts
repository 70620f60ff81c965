/**
 * Carries out a membership change that an operator (another process, such as `balsa member`) has
 * requested through the gateway, the thread that serves other processes. It calls the matching
 * method of `MemberChanges`.
 *
 * Unlike an injected fault, the change is not tied to the operator's session: it continues, and is
 * not undone, if the operator disconnects.
 */

import { RaftError } from '../../base/errors.ts';
import { invalidValue } from '../../base/options/options.ts';
import { systemClock } from '../../base/time/clock.ts';
import type {
  ChangeOrder,
  ChangeOutcome,
  OperatorHandlers,
} from '../../sharing/socket/operator-messages.ts';
import type { Assembly } from '../assembly.ts';
import type { ClusterMembers } from '../members.ts';
import type { MemberChanges } from '../membership/member-changes.ts';
import type { AddNodeOptions, ReplaceNodeOptions } from '../membership/options.ts';

/**
 * How long a request may wait for a busy application thread before the delay is deducted from its
 * timeout.
 */
const delayMsMax = 1_000;

/**
 * Runs the requested change, and returns the added and removed nodes and the new configuration.
 * `untilMs` is the request's deadline on the monotonic clock. Rejects as the membership methods of
 * `Cluster` do.
 */
export async function carryOutChange(
  assembly: Assembly,
  changes: MemberChanges,
  { order, timeoutMs, untilMs }: Parameters<OperatorHandlers['operator-change']>[0],
): Promise<ChangeOutcome> {
  assembly.assertOpen();
  const leftMs = Math.floor(untilMs - systemClock.nowMs());
  const limit = { timeoutMs: Math.min(timeoutMs, leftMs + delayMsMax) };
  if (limit.timeoutMs <= 0) throw busyTooLong();
  const nodes = await change({ changes, members: assembly.members }, order, limit);
  return { ...nodes, configuration: assembly.members.table.configuration };
}

/** The error for a request that expired before the application's thread could read it. */
export function busyTooLong(): RaftError {
  return new RaftError(
    'RAFT_TIMEOUT',
    'The request timed out and was not carried out, because the application that runs the ' +
      'cluster was too busy to read it. Try again.',
    {
      details: { outcome: 'rejected' },
    },
  );
}

async function change(
  { changes, members }: { readonly changes: MemberChanges; readonly members: ClusterMembers },
  order: ChangeOrder,
  limit: { readonly timeoutMs: number },
): Promise<Pick<ChangeOutcome, 'added' | 'removed'>> {
  switch (order?.kind) {
    case 'add': {
      const { name, learner, dataDir } = order;
      const options = { ...limit, learner, dataDir } as AddNodeOptions;
      return { added: [await changes.addNode(name, options)], removed: [] };
    }
    case 'promote':
      await changes.promoteNode(order.node, limit);
      return { added: [], removed: [] };
    case 'remove':
      return { added: [], removed: await changes.removeNode(order.node, limit) };
    case 'replace': {
      const { node, name, dataDir } = order;
      const options = { ...limit, name, dataDir } as ReplaceNodeOptions;
      const before = members.table.ids;
      const added = [await changes.replaceNode(node, options)];
      return { added, removed: before.filter((id) => members.table.withId(id) === undefined) };
    }
    default:
      throw invalidValue(
        'order',
        order,
        "a membership change of the kind 'add', 'promote', 'remove' or 'replace'",
      );
  }
}
