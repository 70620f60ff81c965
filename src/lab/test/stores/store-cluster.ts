/** The simulated nodes behind each store that a program opens in `simulate` (see `stores.ts`). */
import type { CodecName } from '../../../api/codec.ts';
import type { BootedReplica } from '../../../replica/boot.ts';
import { StoreReader } from '../../../state-machine/reader.ts';
import { leaderOf } from '../../sim/checks/agreement.ts';
import { SimClient } from '../../sim/client.ts';
import { SimulatedCluster } from '../../sim/cluster.ts';
import { ownNames } from '../calls/call.ts';
import type { MachineCheck } from '../machines/machine-check.ts';
import { SeedMachines } from '../machines/seed-machines.ts';

/** The simulated cluster behind one store. */
export interface StoreCluster {
  /** The index in `Stores.clusters`. The main cluster has 0. */
  readonly position: number;
  readonly world: SimulatedCluster;
  readonly machines: SeedMachines;
  readonly reader: StoreReader;
  /** The nodes that the test has crashed or paused. */
  readonly manuallyStoppedNodes: Set<string>;
  /** An internal client for compaction and `peek`. */
  readonly operator: SimClient;
  readonly leader: BootedReplica | undefined;
}

export interface ClusterSetup {
  readonly codec: CodecName;
  readonly machineChecks: ReadonlyMap<string, MachineCheck>;
}

/**
 * A cluster for a store other than the main one. It has the same options as the main cluster, but
 * the replay page does not show its nodes.
 */
export class FurtherCluster implements StoreCluster {
  readonly position: number;
  readonly world: SimulatedCluster;
  readonly machines: SeedMachines;
  readonly reader: StoreReader;
  readonly manuallyStoppedNodes: Set<string> = new Set();
  readonly operator: SimClient;

  constructor(parent: SimulatedCluster, setup: ClusterSetup, position: number) {
    this.position = position;
    this.machines = new SeedMachines(setup.machineChecks, parent.setup.seed);
    const machines = this.machines.makers;
    const world = new SimulatedCluster({ ...parent.setup, machines, probe: undefined }, parent);
    this.world = world;
    this.reader = new StoreReader(world.slots.createSource());
    const limits = { codec: setup.codec, retry: true };
    const options = { isMain: false, readsMemory: true, limits };
    this.operator = world.addClient(ownNames[1], (self) => new SimClient(world, self, options));
  }

  get leader(): BootedReplica | undefined {
    return leaderOf(this.world.nodes)?.booted;
  }
}
