/**
 * The stores of one run of `simulate`. Each store that would be separate in production has its own
 * simulated cluster, so it shares no keys, revisions, locks or state machines.
 *
 * The _main_ cluster exists from the start. `sim.cluster` and the store that `sim.run` passes use
 * it, and random node faults affect only it. Further clusters are created when the application
 * opens them (`locations.ts`), and run on the main cluster's event loop.
 */
import { RaftError } from '../../../base/errors.ts';
import { batchField } from '../../../protocol/command.ts';
import { clientFrame } from '../../../protocol/frames.ts';
import type { LeaseRow } from '../../../state-machine/leases/lease-row.ts';
import type { World } from '../../sim/world.ts';
import type { SimulateSettings } from '../options.ts';
import type { SimThread, StoreSettings } from '../thread.ts';
import { type EtcdTarget, requestedEtcd } from './etcd-target.ts';
import { Locations } from './locations.ts';
import { type ClusterSetup, FurtherCluster, type StoreCluster } from './store-cluster.ts';

/** What `Stores` needs from the run. `TestBed` implements this, and is the main cluster. */
export interface StoresHost extends StoreCluster {
  readonly setup: SimulateSettings & ClusterSetup;
  readonly named: ReadonlyMap<string, SimThread>;
  start(cluster: StoreCluster): void;
}

interface Releasable {
  release(): void;
}

/** A network fault of one client, with its installation in each cluster that the client uses. */
interface ClientRule {
  readonly client: string;
  readonly install: (world: World) => Releasable;
  readonly installed: Map<World, Releasable>;
}

const storesMax = 100;

export class Stores {
  readonly clusters: StoreCluster[];
  readonly locations: Locations;
  /**
   * The etcd that the main store imitates, if the application has opened it by such an address.
   */
  mainEtcd: EtcdTarget | undefined;
  /** The shared state of the current run. */
  readonly #bed: StoresHost;
  readonly #rules = new Set<ClientRule>();

  constructor(bed: StoresHost) {
    this.#bed = bed;
    this.clusters = [bed];
    this.locations = new Locations(bed, () => this.#addCluster());
    this.#reportWrites(bed.world);
  }

  /** The leases, locks and TTLs of all stores. */
  get leases(): LeaseRow[] {
    return this.clusters.flatMap(({ leader }) => leader?.machine.leases.rows ?? []);
  }

  /** Adds etcd's limits to the settings of the store that `sim.run` passes, if they apply. */
  withMainLimits(settings: StoreSettings): StoreSettings {
    const etcd = this.mainEtcd ?? requestedEtcd(this.#bed.setup, settings);
    return etcd === undefined ? settings : { ...settings, etcd };
  }

  /** Returns the names of the clients of `sim.run` that are connected to a cluster. */
  namesIn(world: World): string[] {
    const names = [...this.#bed.named.keys()];
    return world === this.#bed.world ? names : names.filter((name) => hasClient(world, name));
  }

  /**
   * Installs a network fault of a client in every cluster that it uses, including those that it
   * opens before the fault is released.
   */
  onEveryNetwork(client: string, install: ClientRule['install']): Releasable {
    const worlds = this.clusters.map(({ world }) => world).filter((one) => hasClient(one, client));
    const installed = new Map(worlds.map((world) => [world, install(world)]));
    const rule = { client, install, installed };
    this.#rules.add(rule);
    return {
      release: () => {
        this.#rules.delete(rule);
        for (const one of installed.values()) one.release();
      },
    };
  }

  /** Applies the active network faults of a client to a cluster that it has just connected to. */
  addClient(name: string, world: World): void {
    for (const { client, install, installed } of this.#rules)
      if (client === name && !installed.has(world)) installed.set(world, install(world));
  }

  /** Checks the state machines of all stores, and resolves to an error for the first bug. */
  async checkMachines(seed: 'passed' | 'failed'): Promise<RaftError | undefined> {
    for (const { machines, world } of this.clusters) {
      const error = await machines.check(world, seed);
      if (error !== undefined) return error;
    }
    return undefined;
  }

  #addCluster(): StoreCluster {
    const bed = this.#bed;
    if (this.clusters.length === storesMax) {
      const text = `A seed can have at most ${storesMax} stores. Open each store once and reuse it.`;
      throw new RaftError('RAFT_OVERLOADED', text, { details: { outcome: 'rejected' } });
    }
    const cluster = new FurtherCluster(bed.world, bed.setup, this.clusters.length);
    this.clusters.push(cluster);
    this.#reportWrites(cluster.world);
    bed.start(cluster);
    return cluster;
  }

  /** Tells each named client when it is about to send a write to this cluster. */
  #reportWrites(world: World): void {
    const { named } = this.#bed;
    world.onClientFrame = ({ kind, source, bytes, start }) => {
      // A batch without a session id only opens a session, so it does not count as a write.
      if (kind !== clientFrame.write || !bytes.readDoubleLE(start + batchField.clientId)) return;
      for (const thread of named.values()) if (thread.owns(source, world)) thread.runBeforeWrite();
    };
  }
}

function hasClient({ ends }: World, name: string): boolean {
  return ends.clients.some(({ id }) => id === name);
}
