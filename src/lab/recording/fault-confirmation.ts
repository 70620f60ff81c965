/**
 * Builds the confirmation prompt that the web dashboard and `balsa top` show before they inject a
 * fault into a cluster that a real application is using.
 *
 * An `Order` is a user's command to a live cluster, such as "crash n2", and a `Scene` is the
 * cluster's current state. From the two, this file predicts whether the application will lose its
 * quorum, wait for an election, slow down or carry on.
 */
import { hasQuorum } from '../../raft/quorum.js';
import { leadersOf } from './headline.js';
import type { Order } from './live.js';
import type { Scene } from './scene.js';

/** The nodes and links that a fault or a command takes out of service. */
interface Outage {
  readonly nodes: readonly string[];
  readonly links: readonly (readonly [string, string])[];
}

const effects = {
  stop:
    'No majority of the nodes is left. ALL WRITES OF YOUR PROGRAM STOP until you heal this, and ' +
    'its reads may stop too.',
  election:
    'Calls of your program wait for the election of a new leader. Without retry, some may fail.',
  none: 'Your program goes on, because a majority of the nodes still works.',
  slow: 'Writes of your program may become slow, and time out.',
} as const;

/**
 * Returns the confirmation prompt for commands of one kind that are issued together. Returns
 * `undefined` if they need none: they heal a fault, only read, or change data, which has separate
 * prompts.
 */
export function confirmationFor(orders: readonly Order[], scene: Scene): string | undefined {
  const [first] = orders;
  const action = first && actionOf(first, orders.length);
  return action && `${action}? ${consequenceOf(orders, scene)}`;
}

function actionOf(order: Order, count: number): string | undefined {
  switch (order.order) {
    case 'pause':
      return `Pause the node ${order.node}`;
    case 'crash':
      return `Crash the node ${order.node}`;
    case 'isolate':
      return `Cut the node ${order.node} off from the others`;
    case 'lead':
      return `Let ${order.node} lead`;
    case 'link': {
      const link = count > 1 ? `${count} links` : `the link ${order.between.join(' – ')}`;
      return `${{ cut: 'Cut', slow: 'Slow down', lossy: 'Lose messages on' }[order.fault]} ${link}`;
    }
    case 'disk':
      if (order.fault === 'sound') return undefined;
      return `Make the disk of ${order.node} ${order.fault === 'failing' ? 'fail' : order.fault}`;
    case 'pace':
      return order.hopMs > 0 ? `Delay each message of the nodes by ${order.hopMs} ms` : undefined;
    case 'load':
      return order.isOn ? 'Start the clients of this page' : undefined;
    case 'add':
      return order.isLearner ? 'Add a learner' : 'Add a node';
    default:
      return undefined;
  }
}

function consequenceOf(orders: readonly Order[], scene: Scene): string {
  const order = orders[0] as Order;
  if (order.order === 'load') return 'They write keys of their own into the store of your program.';
  if (order.order === 'add') return 'It takes memory and disk for one more copy, and it stays.';
  if (order.order === 'lead') return effects.election;
  if (order.order === 'pace') return 'Every write of your program becomes slow, and may time out.';
  const canLead = quorumTest(scene, orders);
  if (!scene.members.voters.some(canLead)) return effects.stop;
  if ('fault' in order && (order.fault === 'slow' || order.fault === 'lossy')) return effects.slow;
  const [leader] = leadersOf(scene.nodes);
  return leader && canLead(leader.id) ? effects.none : effects.election;
}

/**
 * Returns a predicate for whether a node could reach a quorum as leader, given the scene's active
 * faults plus those that `orders` would add.
 */
function quorumTest(scene: Scene, orders: readonly Order[]): (leader: string) => boolean {
  const outages: Outage[] = [
    ...[...scene.faults.values()].map(({ nodes, links, isCut, isDiskLost }) => {
      return { nodes: isDiskLost ? nodes : [], links: isCut ? links : [] };
    }),
    ...orders.map((order) => outageOf(order, scene)),
  ];
  const works = (id: string): boolean =>
    scene.nodes.get(id)?.state === 'running' && !outages.some(({ nodes }) => nodes.includes(id));
  const isCut = (a: string, b: string): boolean =>
    outages.some(({ links }) => links.some((link) => link.includes(a) && link.includes(b)));
  return (leader) =>
    works(leader) &&
    hasQuorum(scene.members, (id) => id === leader || (works(id) && !isCut(leader, id)));
}

function outageOf(order: Order, { members }: Scene): Outage {
  const isOfDisk = order.order === 'disk' && order.fault !== 'slow';
  if (order.order === 'pause' || order.order === 'crash' || isOfDisk) {
    return { nodes: [order.node], links: [] };
  }
  if (order.order === 'isolate') {
    return { nodes: [], links: members.nodes.map((other) => [order.node, other]) };
  }
  const isCut = order.order === 'link' && order.fault === 'cut';
  return { nodes: [], links: isCut ? [order.between] : [] };
}
