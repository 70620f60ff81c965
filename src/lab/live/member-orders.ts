/** Carries out the orders that change the members. Unlike faults, they are never taken back. */
import { assertNever, isRaftError, RaftError } from '../../base/errors.js';
import type { Order } from '../recording/live.js';
import type { LiveCluster } from './live-cluster.js';

type MemberOrder = Extract<Order, { readonly order: 'add' | 'promote' | 'replace' | 'remove' }>;

/** How long a change may take in real time. */
const changeMsMax = 60_000;
/** In slow motion it has time for so many more messages, one after the other. */
const hopsMax = 100;

/** Resolves to a sentence that says what was done. Rejects with one that says why not. */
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
    const failure = details.outcome === 'unknown' ? 'may still' : 'did not';
    const message = `The cluster ${failure} ${what}: ${reasonOf(error, order)}.`;
    throw new RaftError(code, message, { cause: error, details });
  }
}

/** A refusal that names an argument of the method says nothing to who has pressed a button. */
function reasonOf({ details: { option }, message }: RaftError, { order }: MemberOrder): string {
  if (option === 'who' && order === 'remove') return 'it is the only voter';
  if (option === 'name' && order === 'promote') return 'it is no learner';
  return option === 'size' ? message.replace(/^.*; expected/, 'it can have') : message;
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
      return `${id} is a ${learner ? 'learner' : 'voter'}.`;
    }
    case 'promote':
      await cluster.promoteNode(order.node, limit);
      return `${order.node} is a voter.`;
    case 'replace':
      return `${await cluster.replaceNode([order.node], limit)} has replaced ${order.node}.`;
    case 'remove':
      await cluster.removeNode([order.node], limit);
      return `${order.node} is removed.`;
    default:
      return assertNever(order);
  }
}
