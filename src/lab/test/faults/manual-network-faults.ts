/**
 * Implements the network faults that a test injects manually through `sim.cluster` in `simulate`:
 * `partition`, `isolate`, `link`, `rule` and `heal`. `SimCluster` documents the methods.
 *
 * While such a fault is installed, this class also works out which clients cannot reach a node that
 * could serve them. As a live cluster does, it marks those clients as silent (unreachable), so that
 * their leases expire.
 */

import { checkOptions } from '../../../base/options/options.ts';
import type { WithClients } from '../../../cluster/faults/client-objects.ts';
import type { FaultResolver } from '../../../cluster/faults/fault-resolver.ts';
import type { Fault } from '../../../cluster/faults/network-faults.ts';
import {
  type Installed,
  type PartitionOptions,
  partitionOptions,
  type ReleaseOptions,
} from '../../../network/installed.ts';
import type { Link } from '../../../network/link.ts';
import type { PartitionShape } from '../../../network/partition.ts';
import { cutOffClients } from '../../../network/reachability.ts';
import type { LinkOptions, Rule } from '../../../network/rule.ts';
import type { FaultEffect } from '../../../status/network-status.ts';
import { faultSentence } from '../../faults/sentence.ts';
import type { StoreCluster } from '../stores/store-cluster.ts';
import type { TestBed } from '../test-bed.ts';
import type { SimThread } from '../thread.ts';
import type { FaultLog, Heal } from './fault-log.ts';

export class ManualNetworkFaults {
  /** The shared state of the current run. */
  readonly #bed: TestBed;
  readonly #cluster: StoreCluster;
  readonly #log: FaultLog;
  /** Resolves selectors, such as a role or a client object, to names. */
  readonly #resolver: FaultResolver;
  readonly #faults = new Set<Fault>();
  /** The clients that these faults have cut off, each with the function that ends its silence. */
  readonly #silent = new Map<SimThread, Heal>();
  /**
   * Repeats the check after every loop iteration of a node, because whether a client is cut off
   * also depends on the state of the nodes that it can reach.
   */
  #watch: Disposable | undefined;

  constructor(bed: TestBed, cluster: StoreCluster, log: FaultLog, resolver: FaultResolver) {
    this.#bed = bed;
    this.#cluster = cluster;
    this.#log = log;
    this.#resolver = resolver;
  }

  partition(given: WithClients<PartitionShape>, options: PartitionOptions = {}): Fault {
    const { mode } = checkOptions(partitionOptions, options, 'partition');
    const { shape, links } = this.#resolver.partition(given);
    const text = faultSentence({ kind: 'partition', shape, mode }, { nodes: [], links });
    const installed = this.#network.partition(links, options);
    return this.#install(installed, { kind: 'partition', links, mode }, text, links);
  }

  link(given: WithClients<LinkOptions>): Fault {
    const options = this.#resolver.link(given);
    return this.#install(
      this.#network.link(options),
      { kind: 'link', options },
      'a link() fault is affecting messages',
    );
  }

  rule(given: WithClients<Rule>): Fault {
    const rule = this.#resolver.rule(given);
    const installed = this.#network.install(rule);
    return this.#install(
      installed,
      { kind: 'rule', rule },
      `a network rule is active: ${installed.name}`,
    );
  }

  heal(options?: ReleaseOptions): void {
    for (const fault of [...this.#faults]) fault.release(options);
  }

  get #network(): TestBed['world']['wiring']['network'] {
    this.#bed.assertRunning();
    return this.#cluster.world.wiring.network;
  }

  /**
   * Logs a fault that the network has just installed, and returns the test's handle to it. `cut`
   * lists the links that a partition has cut.
   */
  #install(
    installed: Installed,
    effect: FaultEffect,
    text: string,
    cut: readonly Link[] = [],
  ): Fault {
    const { ids } = this.#cluster.world.members;
    const links = cut
      .filter(({ source, destination }) => ids.includes(source) && ids.includes(destination))
      .map(({ source, destination }) => [source, destination] as const);
    const end = this.#log.begin(text, Infinity, () => this.#updateSilences(), {
      links,
      isCut: true,
    });
    const release = (options?: ReleaseOptions): void => {
      installed.release(options);
      this.#faults.delete(fault);
      end();
    };
    const fault: Fault = {
      name: installed.name,
      effect,
      get isInstalled() {
        return installed.isInstalled;
      },
      release,
      [Symbol.dispose]: () => release(),
    };
    this.#faults.add(fault);
    this.#watch ??= this.#cluster.world.afterEachTurn(() => this.#updateSilences());
    this.#updateSilences();
    return fault;
  }

  /** Recomputes which clients are cut off, and updates their silence. */
  #updateSilences(): void {
    const { named } = this.#bed;
    const { world } = this.#cluster;
    const { leaderId, nodes } = world.status();
    const cutOff = cutOffClients(this.#faults.size === 0 ? [] : this.#bed.stores.namesIn(world), {
      nodes: world.members.ids,
      running: nodes.filter(({ state }) => state === 'running').map(({ id }) => id),
      leaderId,
      isBlocked: (source, destination) => world.wiring.network.isBlocked(source, destination),
    });
    for (const thread of named.values()) {
      const endSilence = this.#silent.get(thread);
      if (cutOff.has(thread.id) === (endSilence !== undefined)) continue;
      if (endSilence === undefined) this.#silent.set(thread, thread.silence());
      else if (this.#silent.delete(thread)) endSilence();
    }
    if (this.#faults.size > 0) return;
    this.#watch?.[Symbol.dispose]();
    this.#watch = undefined;
  }
}
