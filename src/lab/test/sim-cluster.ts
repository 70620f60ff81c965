/**
 * Defines and builds `sim.cluster`, the object through which a test in `simulate` controls the
 * simulated cluster. It is a store client for the test's own reads and writes, extended with the
 * fault injection and membership methods of a live `Cluster`.
 */
import type { Client } from '../../client/client.js';
import type { OrClient, WithClients } from '../../cluster/faults/client-objects.js';
import { FaultResolver } from '../../cluster/faults/fault-resolver.js';
import type { Fault } from '../../cluster/faults/network-faults.js';
import type { CrashOptions } from '../../cluster/faults/node-faults.js';
import type { PartitionOptions, ReleaseOptions } from '../../network/installed.js';
import type { PartitionShape } from '../../network/partition.js';
import type { LinkOptions, Rule } from '../../network/rule.js';
import type { Selector } from '../../network/selector.js';
import type { NodeReport } from '../faults/nemesis.js';
import { trackedStore } from './calls/tracked-store.js';
import type { FaultLog } from './faults/fault-log.js';
import { ManualNetworkFaults } from './faults/manual-network-faults.js';
import { ManualNodeFaults } from './faults/manual-node-faults.js';
import { memberMethodsOf } from './member-methods.js';
import { openSimulated } from './open-simulated.js';
import type { TestBed } from './test-bed.js';

/**
 * The test's own store, with methods to inject faults and change the membership. The methods behave
 * like those of a live `Cluster`.
 */
export interface SimCluster extends Client {
  /** The names of the current nodes. */
  readonly nodes: readonly string[];
  /** Returns the current leader and the state of each node. */
  status(): { readonly leaderId: string | undefined; readonly nodes: readonly NodeReport[] };
  /** Resolves to the leader's name as soon as there is a leader. */
  waitForLeader(): Promise<string>;
  /**
   * Adds a voter or a learner, and resolves to its name. In a simulation, membership changes have
   * no timeout.
   */
  addNode(name?: string, options?: { readonly learner?: boolean }): Promise<string>;
  /** Promotes a learner to a voter, once it has caught up. */
  promoteNode(name: string): Promise<void>;
  /** Removes these nodes permanently, and resolves to their names. */
  removeNode(who: Selector): Promise<string[]>;
  /** Replaces a node with a new one, and resolves to the new node's name. */
  replaceNode(who: Selector, options?: { readonly name?: string }): Promise<string>;
  /** Crashes these nodes. They restart after a short delay, unless `restart` is false. */
  crash(who: Selector, options?: CrashOptions): Promise<string[]>;
  /** Restarts these nodes, and starts those that are down. */
  restart(who: Selector): Promise<string[]>;
  /** Pauses these nodes until `resume`. */
  pause(who: Selector): Promise<string[]>;
  /** Resumes paused nodes. */
  resume(who: Selector): string[];
  /** Cuts each of these nodes and named clients off individually. */
  isolate(who: OrClient<Selector>, options?: PartitionOptions): Fault;
  /** Cuts links between nodes, and the links of any clients that the shape names. */
  partition(shape: WithClients<PartitionShape>, options?: PartitionOptions): Fault;
  /** Makes links lose, delay, duplicate, corrupt, reorder or throttle their messages. */
  link(options: WithClients<LinkOptions>): Fault;
  /** Installs a network rule. */
  rule(rule: WithClients<Rule>): Fault;
  /**
   * Releases all faults from `isolate`, `partition`, `link` and `rule`. The seed's random faults
   * heal automatically.
   */
  heal(options?: ReleaseOptions): void;
}

/**
 * Builds `sim.cluster` for one run, whose shared state is `bed`. `log` records the faults that the
 * test injects. Also sets `bed.open`, which creates the stores that the application opens.
 */
export function simClusterOf(bed: TestBed, log: FaultLog): SimCluster {
  const { world, named } = bed;
  const resolver = new FaultResolver({
    nodes: () => world.members.ids,
    clients: () => [...named.keys()],
    leaderId: () => world.status().leaderId,
    ownerOf: (id) => named.get(id)?.store.owner,
    prng: world.prng.fork('by hand'),
  });
  const nodes = new ManualNodeFaults(bed, log, resolver);
  const network = new ManualNetworkFaults(bed, log, resolver);
  const methods: Omit<SimCluster, keyof Client> = {
    nodes: [],
    status: () => world.status(),
    waitForLeader: () => nodes.waitForLeader(),
    ...memberMethodsOf(bed, resolver),
    crash: (who, options) => nodes.crash(who, options),
    restart: (who) => nodes.restart(who),
    pause: (who) => nodes.pause(who),
    resume: (who) => nodes.resume(who),
    isolate: (who, options) => network.partition({ kind: 'isolate', nodes: who }, options),
    partition: (shape, options) => network.partition(shape, options),
    link: (options) => {
      bed.machines.keepLogs();
      return network.link(options);
    },
    rule: (rule) => {
      bed.machines.keepLogs();
      return network.rule(rule);
    },
    heal: (options) => network.heal(options),
  };
  const extend = (store: Client): SimCluster =>
    Object.defineProperty(Object.assign(store, methods), 'nodes', {
      get: () => [...world.members.ids],
    });
  // Stores that the application opens get these methods too, because it may use `createCluster` and
  // then call `waitForLeader` or `status`.
  bed.open = (thread, options, target) => extend(openSimulated(bed, thread, options, target));
  return extend(trackedStore(bed, bed.test));
}
