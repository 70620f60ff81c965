/**
 * Executes the dashboard's membership commands: add, promote, replace or remove a node. Results and
 * errors are worded for the user who pressed the button. Unlike injected faults, membership changes
 * are not undone when the page closes.
 */
import { assertNever, isRaftError, RaftError } from '../../base/errors.ts';
import type { Order } from '../recording/live.ts';
import type { LiveCluster } from './live-cluster.ts';

type MemberOrder = Extract<Order, { readonly order: 'add' | 'promote' | 'replace' | 'remove' }>;

/** The timeout for a membership change when the cluster runs at normal speed. */
const changeMsMax = 60_000;
/** In slow motion, the timeout is extended by this many sequential message hops. */
const hopsMax = 100;

/**
 * Resolves to a sentence that says what was done, or rejects with one that says what went wrong.
 */
export async function changeMembers(
  cluster: LiveCluster,
  order: MemberOrder,
  signal: AbortSignal,
): Promise<string> {
  try {
    return await change(cluster, order, signal);
  } catch (error) {
    if (!isRaftError(error)) throw error;
    const { code, details } = error;
    const what = order.order === 'add' ? 'add a node' : `${order.order} ${order.node}`;
    const failure = details.outcome === 'unknown' ? 'The cluster may still' : 'Could not';
    const message = `${failure} ${what}. ${reasonOf(error, order)}`;
    throw new RaftError(code, message, { cause: error, details });
  }
}

/** Rewords errors that name an API argument, which would mean nothing to a dashboard user. */
function reasonOf({ details: { option }, message }: RaftError, { order }: MemberOrder): string {
  if (option === 'who' && order === 'remove') return 'It is the only voter.';
  if (option === 'name' && order === 'promote') return 'It is not a learner.';
  return message;
}

async function change(
  cluster: LiveCluster,
  order: MemberOrder,
  signal: AbortSignal,
): Promise<string> {
  const limit = { timeoutMs: Math.ceil(changeMsMax + hopsMax * cluster.hopMs), signal };
  switch (order.order) {
    case 'add': {
      const learner = order.isLearner ?? false;
      const id = await cluster.addNode(undefined, { learner, ...limit });
      return `Added ${id} as a ${learner ? 'learner' : 'voter'}.`;
    }
    case 'promote':
      await cluster.promoteNode(order.node, limit);
      return `Promoted ${order.node} to a voter.`;
    case 'replace':
      return `Replaced ${order.node} with ${await cluster.replaceNode([order.node], limit)}.`;
    case 'remove':
      await cluster.removeNode([order.node], limit);
      return `Removed ${order.node}.`;
    default:
      return assertNever(order);
  }
}
