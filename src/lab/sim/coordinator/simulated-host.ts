/**
 * Lets the real membership coordinator (the component behind `addNode` and `removeNode`) run
 * against a simulated cluster. The coordinator accesses its cluster only through the `ChangeHost`
 * interface: to read the status, to create, start and stop nodes, and to call the leader.
 * `SimulatedHost` implements that interface on a `World`, the simulator's cluster.
 *
 * Each start of the simulated process gets a new instance.
 */
import { nodeDown } from '../../../actor/request-errors.ts';
import type {
  ChangeHost,
  HostStatus,
  MemberDirectories,
} from '../../../cluster/membership/host.ts';
import type { MemberList, ReportedMembership } from '../../../cluster/membership/member-list.ts';
import type { Selector } from '../../../network/selector.ts';
import type { NodeState } from '../../../status/status.ts';
import { logLostError } from '../../../storage/storage-error.ts';
import { leaderOf } from '../checks/agreement.ts';
import type { SimNode } from '../node.ts';
import type { World } from '../world.ts';
import type { CoordinatorThread } from './coordinator-thread.ts';
import { type Call, NodeConnection } from './node-connection.ts';

export interface SimulatedHostOptions {
  readonly world: World;
  readonly thread: CoordinatorThread;
  readonly list: MemberList;
  /** The nodes' data directories. Absent for an in-memory cluster. */
  readonly directories?: MemberDirectories;
  readonly resolve: (who: Selector, leaderId: string | undefined) => string[];
  /**
   * The nodes whose faults do not end automatically. If this is set, the coordinator sees any other
   * stopped node as still starting, and so waits for it, and it sees no partitions. By default it
   * sees every fault.
   */
  readonly held?: ReadonlySet<string>;
}

export class SimulatedHost implements ChangeHost {
  readonly clock: CoordinatorThread;
  readonly closing: AbortSignal = new AbortController().signal;
  readonly options: ChangeHost['options'];
  readonly list: MemberList;
  readonly directories: MemberDirectories | undefined;
  readonly resolve: ChangeHost['resolve'];
  readonly connection: NodeConnection;
  readonly #world: World;
  readonly #held: ReadonlySet<string> | undefined;

  constructor({ world, thread, list, directories, resolve, held }: SimulatedHostOptions) {
    const { requestTimeoutMs } = world.setup.options;
    this.clock = thread;
    this.options = { requestTimeoutMs, startTimeoutMs: requestTimeoutMs };
    this.list = list;
    this.directories = directories;
    this.resolve = resolve;
    this.connection = new NodeConnection(world, thread);
    this.#world = world;
    this.#held = held;
    world.onMembership = (reported) => thread.setTimer(0, () => this.recordConfiguration(reported));
  }

  status(): HostStatus {
    const { network } = this.#world.wiring;
    const present = this.#world.nodes.filter(({ id }) => this.list.has(id));
    return {
      leaderId: leaderOf(present.filter(({ isPaused }) => !isPaused))?.id,
      nodes: present.map((node) => {
        const lastApplied = node.booted?.replica.lastApplied ?? 0;
        return { id: node.id, state: this.#stateOf(node), lastApplied };
      }),
      isCut: (source, destination) => !this.#held && network.isBlocked(source, destination),
    };
  }

  failureOf(id: string): Error | undefined {
    return this.#world.slots.withId(id)?.isRefused ? logLostError(id) : undefined;
  }

  checkCapacity(): void {}

  readonly call: ChangeHost['call'] = (id, call, limit) =>
    this.connection.call(id, call as unknown as Call, limit) as never;

  recordConfiguration(reported: ReportedMembership): void {
    this.list.recordConfiguration(reported);
  }

  create(id: string): Promise<void> {
    this.#world.makeNode(id);
    this.list.add(id);
    return this.clock.step();
  }

  async start(ids: readonly string[]): Promise<void> {
    const nodes = this.#world.nodes.filter(({ id }) => ids.includes(id));
    for (const node of nodes) node.start();
    await this.clock.step();
    const down = nodes.find((node) => this.#stateOf(node) === 'down');
    if (down !== undefined) throw nodeDown(down.id);
  }

  async end(id: string, options: { readonly mayHaveVoted: boolean }): Promise<void> {
    const node = this.#world.slots.withId(id);
    // The next process starts the node again if the membership record on disk still lists it.
    if (this.directories !== undefined) node?.stopUntilRestart();
    else if (node !== undefined) this.#world.retireNode(node);
    this.list.remove(id, options);
    await this.clock.step();
  }

  readonly emit: ChangeHost['emit'] = (kind, nodeId) =>
    this.#world.traceEvent(`${kind}: ${nodeId}`);

  #stateOf({ id, isUp, isPaused }: SimNode): NodeState {
    if (isUp && !isPaused) return 'running';
    if (this.#held?.has(id) === false) return 'starting';
    return isUp ? 'paused' : 'down';
  }
}
