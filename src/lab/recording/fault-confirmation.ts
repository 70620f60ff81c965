/**
 * Builds the confirmation prompt that the web dashboard and `balsa top` show before they inject a
 * fault into a cluster that a real application is using.
 *
 * An `Order` is a user's command to a live cluster, such as "crash n2", and a `Scene` is the
 * cluster's current state. From the two, this file predicts whether the application will lose its
 * quorum, wait for an election, slow down or carry on.
 */

import { hasQuorum } from '../../raft/quorum.ts';
import { leadersOf } from './headline.ts';
import type { Order } from './live.ts';
import type { Scene } from './scene.ts';
import { exactDurationText } from './times.ts';

/** The nodes and links that a fault or a command takes out of service. */
interface Outage {
  readonly nodes: readonly string[];
  readonly links: readonly (readonly [string, string])[];
}

const effects = {
  stop:
    "The cluster will lose its quorum. ALL OF YOUR APPLICATION'S WRITES WILL STOP until you heal " +
    'the fault, and reads may stop too.',
  election:
    "Your application's calls will wait for a new leader. If retries are disabled, some may fail.",
  none: 'Your application will keep working, because the cluster keeps its quorum.',
  slow: "Your application's writes may slow down or time out.",
} as const;

/**
 * Returns the confirmation prompt for commands that are issued together, by kind. Returns
 * `undefined` if they need none: they heal a fault, only read, or change data, which has separate
 * prompts.
 */
export function confirmationFor(orders: readonly Order[], scene: Scene): string | undefined {
  const prompts = [...Map.groupBy(orders, ({ order }) => order).values()].flatMap((group) => {
    const action = actionOf(group[0] as Order, group.length);
    return action === undefined ? [] : `${action}? ${consequenceOf(group, scene)}`;
  });
  return prompts.join('\n\n') || undefined;
}

function actionOf(order: Order, count: number): string | undefined {
  switch (order.order) {
    case 'pause':
      return `Pause node ${order.node}`;
    case 'crash':
      return `Crash node ${order.node}`;
    case 'isolate':
      return `Isolate node ${order.node}`;
    case 'lead':
      return `Transfer leadership to ${order.node}`;
    case 'link': {
      const link = count > 1 ? `${count} links` : `the link ${order.between.join(' – ')}`;
      return `${{ cut: 'Cut', slow: 'Add latency to', lossy: 'Add packet loss to' }[order.fault]} ${link}`;
    }
    case 'disk':
      if (order.fault === 'sound') return undefined;
      return `Make ${order.node}'s disk ${order.fault === 'failing' ? 'fail' : order.fault}`;
    case 'pace':
      return order.hopMs > 0
        ? `Delay every message between nodes by ${exactDurationText(order.hopMs)}`
        : undefined;
    case 'load':
      return order.isOn ? 'Start the demo clients' : undefined;
    case 'add':
      return order.isLearner ? 'Add a learner' : 'Add a node';
    default:
      return undefined;
  }
}

function consequenceOf(orders: readonly Order[], scene: Scene): string {
  const order = orders[0] as Order;
  if (order.order === 'load') return "They will write temporary keys to your application's store.";
  if (order.order === 'add')
    return 'It will store another copy of the data, and remains a member until you remove it.';
  if (order.order === 'lead') return effects.election;
  if (order.order === 'pace')
    return "All of your application's writes will slow down, and may time out.";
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
