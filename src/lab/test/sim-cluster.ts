/**
 * Defines and builds `sim.cluster`, the object through which a test in `simulate` controls the
 * simulated cluster. It is a store client for the test's own reads and writes, extended with the
 * fault injection and membership methods of a live `Cluster`.
 */
import { RaftError } from '../../base/errors.ts';
import type { Client } from '../../client/client.ts';
import type { OrClient, WithClients } from '../../cluster/faults/client-objects.ts';
import { FaultResolver } from '../../cluster/faults/fault-resolver.ts';
import type { Fault } from '../../cluster/faults/network-faults.ts';
import type { CrashOptions } from '../../cluster/faults/node-faults.ts';
import type { PartitionOptions, ReleaseOptions } from '../../network/installed.ts';
import type { PartitionShape } from '../../network/partition.ts';
import type { LinkOptions, Rule } from '../../network/rule.ts';
import type { Selector } from '../../network/selector.ts';
import type { NodeReport } from '../faults/nemesis.ts';
import { trackedStore } from './calls/tracked-store.ts';
import type { FaultLog } from './faults/fault-log.ts';
import { ManualNetworkFaults } from './faults/manual-network-faults.ts';
import { ManualNodeFaults } from './faults/manual-node-faults.ts';
import { memberMethodsOf } from './member-methods.ts';
import { openSimulated } from './open-simulated.ts';
import type { StoreCluster } from './stores/store-cluster.ts';
import type { TestBed } from './test-bed.ts';

/**
 * The simulated cluster in a `simulate` test (`sim.cluster`). Like a real `Cluster`, it has methods
 * to read and write keys, inject faults and change the membership. Membership changes have no
 * timeout in a simulation, and `resize` is not available.
 */
export interface SimCluster extends Client {
  /** The names of the nodes that are currently in the simulated cluster, such as `n1`. */
  readonly nodes: readonly string[];
  /** Returns the name of the current leader, if there is one, and the state of each node. */
  status(): { readonly leaderId: string | undefined; readonly nodes: readonly NodeReport[] };
  /**
   * Waits until the cluster has a leader, and resolves to the leader's name. Rejects with
   * `RAFT_NO_LEADER` if no leader is elected. The call gives up only after the simulation's
   * `requestTimeoutMs` has passed and all temporary faults have healed.
   */
  waitForLeader(): Promise<string>;
  /**
   * Adds a node to the cluster, and resolves to its name, which defaults to the next of `n1`, `n2`
   * and so on. The node becomes a voter, or stays a non-voting learner with `{ learner: true }`. In
   * a simulation, membership changes have no timeout.
   */
  addNode(name?: string, options?: { readonly learner?: boolean | undefined }): Promise<string>;
  /**
   * Adds a node with a generated name such as `n4`, and resolves to that name. The node becomes a
   * voter, or stays a non-voting learner with `{ learner: true }`.
   */
  addNode(options: { readonly learner?: boolean | undefined }): Promise<string>;
  /** Promotes the learner `name` to a voter, once it has caught up with the leader's log. */
  promoteNode(name: string): Promise<void>;
  /**
   * Permanently removes the selected nodes from the cluster, and resolves to their names. `who` is
   * a node name, a role such as `'leader'`, or a list of them.
   */
  removeNode(who: Selector): Promise<string[]>;
  /**
   * Replaces the selected node with a new one, and resolves to the new node's name. `who` is a node
   * name or a role such as `'leader'`.
   */
  replaceNode(who: Selector, options?: { readonly name?: string | undefined }): Promise<string>;
  /**
   * Crashes the selected nodes, and resolves to their names. `who` is a node name, a role such as
   * `'leader'`, or a list of them. The nodes restart after 10 ms, unless `restart` is false.
   */
  crash(who: Selector, options?: CrashOptions): Promise<string[]>;
  /** Restarts the selected nodes, including any that are down, and resolves to their names. */
  restart(who: Selector): Promise<string[]>;
  /** Freezes the selected nodes until `resume()` is called, and resolves to their names. */
  pause(who: Selector): Promise<string[]>;
  /** Resumes the selected nodes after `pause()`, and returns their names. */
  resume(who: Selector): string[];
  /**
   * Cuts each selected node or client off from the cluster, and from the others that are selected.
   * The partition lasts until you release the returned fault or call `heal()`.
   */
  isolate(who: OrClient<Selector>, options?: PartitionOptions): Fault;
  /**
   * Partitions the network as `shape` describes. Clients are affected only if `shape` names them.
   * The partition lasts until you release the returned fault or call `heal()`.
   */
  partition(shape: WithClients<PartitionShape>, options?: PartitionOptions): Fault;
  /**
   * Makes network links lose, delay, duplicate, corrupt, reorder or throttle their messages. The
   * effect lasts until you release the returned fault or call `heal()`.
   */
  link(options: WithClients<LinkOptions>): Fault;
  /**
   * Installs a network rule, which applies an effect such as a drop or a delay to matching
   * messages. The rule stays until you release the returned fault or call `heal()`.
   */
  rule(rule: WithClients<Rule>): Fault;
  /**
   * Ends all network faults from `isolate()`, `partition()`, `link()` and `rule()`. The random
   * faults that `simulate` injects are not affected, and heal automatically.
   */
  heal(options?: ReleaseOptions): void;
}

/**
 * Builds `sim.cluster` for one run, whose shared state is `bed`. `log` records the faults that the
 * test injects. Also sets `bed.open`, which creates the stores that the application opens.
 */
export function simClusterOf(bed: TestBed, log: FaultLog): SimCluster {
  const extend = extenderOf(bed, bed, log);
  const extenders = new Map<StoreCluster, Extend>([[bed, extend]]);
  // Stores that the application opens get these methods too, because it may use `createCluster` and
  // then call `waitForLeader` or `status`.
  bed.open = (thread, options, target) => {
    const waiting = bed.machines.waitIfMissing(options, thread);
    if (waiting) return waiting;
    const { store, settings } = openSimulated(bed, thread, options, target);
    const { cluster, etcd } = settings;
    if (etcd) return store;
    const own = extenders.getOrInsertComputed(cluster, () => extenderOf(bed, cluster, log));
    return own(store);
  };
  return extend(trackedStore(bed, bed.test));
}

/** The methods of `EmbeddedStore` that need real nodes. Each throws an error that says so. */
const unsimulated = Object.fromEntries(
  ['exportSnapshot', 'metrics', 'prometheus', 'on', 'onAny', 'once'].map((method) => {
    const fail = (): never => {
      const message = `${method}() is not available in a simulation. Call it outside the code that you simulate.`;
      throw new RaftError('RAFT_WRONG_SERVER', message, { details: { outcome: 'rejected' } });
    };
    return [method, fail];
  }),
);

type Extend = (store: Client) => SimCluster;

/** Returns a function that adds the fault and membership methods of a cluster to a store. */
function extenderOf(bed: TestBed, cluster: StoreCluster, log: FaultLog): Extend {
  const { named } = bed;
  const { world, machines } = cluster;
  const resolver = new FaultResolver({
    nodes: () => world.members.ids,
    clients: () => bed.stores.namesIn(world),
    leaderId: () => world.status().leaderId,
    ownerOf: (id) => named.get(id)?.store.owner,
    prng: world.prng.fork('by hand'),
  });
  const nodes = new ManualNodeFaults(bed, cluster, log, resolver);
  const network = new ManualNetworkFaults(bed, cluster, log, resolver);
  const methods: Omit<SimCluster, keyof Client> = {
    nodes: [],
    status: () => world.status(),
    waitForLeader: () => nodes.waitForLeader(),
    ...memberMethodsOf(bed, cluster, resolver),
    crash: (who, options) => nodes.crash(who, options),
    restart: (who) => nodes.restart(who),
    pause: (who) => nodes.pause(who),
    resume: (who) => nodes.resume(who),
    isolate: (who, options) => network.partition({ kind: 'isolate', nodes: who }, options),
    partition: (shape, options) => network.partition(shape, options),
    link: (options) => {
      machines.keepLogs();
      return network.link(options);
    },
    rule: (rule) => {
      machines.keepLogs();
      return network.rule(rule);
    },
    heal: (options) => network.heal(options),
  };
  return (store) =>
    Object.defineProperty(Object.assign(store, unsimulated, methods), 'nodes', {
      get: () => [...world.members.ids],
    });
}
