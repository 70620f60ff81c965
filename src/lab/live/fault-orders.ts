/**
 * Executes the dashboard's commands that inject or heal a fault. The cluster may run in another
 * process, so each command is first translated into a `FaultOrder`, a request that can be sent over
 * the cluster's socket. `OperatorFaults` carries out the request in the cluster's process, and
 * remembers the fault so that it can be undone. The result is a sentence for the user.
 */
import { RaftError } from '../../base/errors.ts';
import { allSettled } from '../../base/runtime/promises.ts';
import type { OperatorOrder } from '../../cluster/operators/apply-fault.ts';
import type { DiskFaults } from '../../storage/file-system/faulty.ts';
import type { Order } from '../recording/live.ts';
import { exactDurationText } from '../recording/times.ts';
import { faultsOf, nameOfFault } from './active-faults.ts';
import type { LiveCluster, LiveFault, OwnFaults } from './live-cluster.ts';
import type { NodeOrder } from './orders.ts';

type OrderOf<Name> = Extract<Order, { readonly order: Name }>;
type FaultCommand = OrderOf<NodeOrder | 'link' | 'disk' | 'pace'>;

const disks: Readonly<Record<OrderOf<'disk'>['fault'], DiskFaults>> = {
  full: { fullChance: 1 },
  failing: { errorChance: 1 },
  slow: { stallChance: 1, stallMs: 20 },
  sound: {},
};

const lossRate = 0.3;
/** The extra delay on a slow link. In slow motion, one more hop time is added. */
const delayMs = 50;
/** The timeout for a leadership transfer. */
const transferTimeoutMs = 10_000;

export class FaultOrders {
  readonly #cluster: LiveCluster;
  readonly #isDemonstration: boolean;
  #own: OwnFaults;

  /** See `ControlOptions` for `isDemonstration`. */
  constructor(cluster: LiveCluster, { isDemonstration }: { readonly isDemonstration: boolean }) {
    this.#cluster = cluster;
    this.#isDemonstration = isDemonstration;
    this.#own = cluster.operatorFaults();
  }

  async execute(command: FaultCommand): Promise<string> {
    const order = translate(command, this.#cluster);
    const announce = !this.#isDemonstration && this.#cluster.hopMs === 0;
    const fault = await this.#own.carryOut(order, { announce });
    return resultText(order, fault, this.#cluster);
  }

  /** Heals the fault with this name from `faultsOf`, whoever injected it. */
  async heal(name: string): Promise<string> {
    const fault = this.#cluster.faults.find((each) => nameOfFault(each) === name);
    if (fault !== undefined) {
      await fault.release();
      return 'The fault was healed.';
    }
    const [, what, node = ''] = /^(pause|crash|disk) (.*)$/s.exec(name) ?? [];
    if (!this.#cluster.nodes.includes(node)) return 'The fault is no longer active.';
    if (what === 'disk') return await this.execute({ order: 'disk', node, fault: 'sound' });
    return await this.execute({ order: what === 'pause' ? 'resume' : 'restart', node });
  }

  /** Heals all faults, whoever injected them. */
  async healAll(): Promise<string> {
    await this.#own.carryOut({ kind: 'heal' });
    const rest = [...faultsOf(this.#cluster.faults, this.#cluster.status()).keys()];
    const healed = await allSettled(rest.map((fault) => this.heal(fault)));
    for (const result of healed) if (result.status === 'rejected') throw result.reason;
    return 'All faults were healed.';
  }

  /** Undoes the faults that were injected here so far. Later commands are accepted as before. */
  undo(): Promise<void> {
    const own = this.#own;
    this.#own = this.#cluster.operatorFaults();
    return own.undo();
  }
}

function translate(command: FaultCommand, cluster: LiveCluster): OperatorOrder {
  switch (command.order) {
    case 'link':
      return linkOrder(command, cluster.hopMs);
    case 'disk':
      return diskOrder(command, cluster);
    case 'pace':
      return { kind: 'pace', hopMs: command.hopMs };
    case 'lead':
      return { kind: 'lead', node: command.node, timeoutMs: transferTimeoutMs };
    default:
      return { kind: command.order, node: command.node };
  }
}

function linkOrder({ between: [a, b], fault }: OrderOf<'link'>, hopMs: number): OperatorOrder {
  const links = [
    { source: a, destination: b },
    { source: b, destination: a },
  ];
  if (fault === 'cut') return { kind: 'partition', shape: { kind: 'links', links } };
  const effect = fault === 'lossy' ? { lossRate } : { delayMs: delayMs + hopMs };
  return { kind: 'link', options: { between: links, ...effect } };
}

function diskOrder({ node, fault }: OrderOf<'disk'>, cluster: LiveCluster): OperatorOrder {
  if (cluster.options.dataDir === undefined) {
    throw new RaftError(
      'RAFT_INVALID_OPTION',
      `Cannot inject a disk fault, because ${node} keeps its data in memory. ` +
        'Disk faults need a cluster with a data directory.',
    );
  }
  // A node that stopped because of a disk fault gets a healthy disk when it restarts.
  const isDown = cluster.status().nodes.some(({ id, state }) => id === node && state === 'down');
  if (fault === 'sound' && isDown) return { kind: 'restart', node };
  return { kind: 'disk', node, faults: disks[fault] };
}

function resultText(
  order: OperatorOrder,
  installed: LiveFault | undefined,
  cluster: LiveCluster,
): string {
  if (order.kind === 'resume') return `Resumed ${order.node}.`;
  if (order.kind === 'restart') return `Restarted ${order.node}.`;
  if (order.kind === 'lead') return `${order.node} is now the leader.`;
  if (order.kind === 'disk' && order.faults === disks.sound) {
    return `${order.node}'s disk is healthy again.`;
  }
  if (order.kind === 'pace') {
    if (order.hopMs === 0) return 'The cluster runs at normal speed.';
    return `Each message takes ${exactDurationText(order.hopMs)}.`;
  }
  const name = installed
    ? nameOfFault(installed)
    : 'node' in order && `${order.kind} ${order.node}`;
  const fault = name ? faultsOf(cluster.faults, cluster.status()).get(name) : undefined;
  return `${fault?.text ?? 'The fault was injected'}.`;
}
