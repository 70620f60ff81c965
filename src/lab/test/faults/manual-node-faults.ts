/**
 * Implements the node faults that a test injects manually through `sim.cluster` in `simulate`:
 * `crash`, `restart`, `pause` and `resume`, as well as `waitForLeader`. `SimCluster` documents the
 * methods.
 *
 * A node that the test has crashed or paused is listed in `TestBed.manuallyStoppedNodes`, so that
 * the seed's random faults do not restart or resume it.
 */

import { RaftError } from '../../../base/errors.ts';
import { checkOptions } from '../../../base/options/options.ts';
import { sleep } from '../../../base/time/clock.ts';
import type { FaultResolver } from '../../../cluster/faults/fault-resolver.ts';
import { crashOptions } from '../../../cluster/faults/node-faults.ts';
import { needsLeader, type Selector } from '../../../network/selector.ts';
import { faultSentence } from '../../faults/sentence.ts';
import type { StoreCluster } from '../stores/store-cluster.ts';
import type { TestBed } from '../test-bed.ts';
import type { FaultLog, Heal } from './fault-log.ts';

/** The delay before a crashed node restarts. A live cluster's supervisor uses the same delay. */
const restartMs = 10;
const pollMs = 10;

export class ManualNodeFaults {
  /** The shared state of the current run. */
  readonly #bed: TestBed;
  readonly #cluster: StoreCluster;
  readonly #log: FaultLog;
  /** The function that ends each node's crash or pause, by node id. */
  readonly #heals = { crash: new Map<string, Heal>(), pause: new Map<string, Heal>() };
  readonly #resolver: FaultResolver;

  constructor(bed: TestBed, cluster: StoreCluster, log: FaultLog, resolver: FaultResolver) {
    this.#resolver = resolver;
    this.#bed = bed;
    this.#cluster = cluster;
    this.#log = log;
  }

  /**
   * Resolves to the leader's id. Gives up only after the request timeout, and only once the cluster
   * has had time to recover from all temporary faults.
   */
  async waitForLeader(): Promise<string> {
    const { test, setup } = this.#bed;
    const { world } = this.#cluster;
    const untilMs = world.time.nowMs() + setup.requestTimeoutMs;
    for (;;) {
      this.#bed.assertRunning();
      const { leaderId } = world.status();
      if (leaderId !== undefined) return leaderId;
      if (this.#bed.isSettled && world.time.nowMs() > untilMs) {
        const text =
          'The simulated cluster has no leader, and no remaining fault will heal automatically. ' +
          'Restart or resume the nodes that the test stopped, or call sim.cluster.heal().';
        throw new RaftError('RAFT_NO_LEADER', text);
      }
      await sleep(test.clock, pollMs);
    }
  }

  async crash(who: Selector, options = {}): Promise<string[]> {
    const { restart, announce } = checkOptions(crashOptions, options);
    const forMs = restart ? restartMs : Number.POSITIVE_INFINITY;
    return await this.#inject('crash', who, forMs, { announce });
  }

  pause(who: Selector): Promise<string[]> {
    return this.#inject('pause', who, Number.POSITIVE_INFINITY);
  }

  async restart(who: Selector): Promise<string[]> {
    const ids = await this.#inject('crash', who, Number.POSITIVE_INFINITY);
    for (const id of ids) this.#heals.crash.get(id)?.();
    return ids;
  }

  resume(who: Selector): string[] {
    const ids = this.#resolve(who);
    for (const id of ids) this.#heals.pause.get(id)?.();
    return ids;
  }

  /**
   * Crashes or pauses the selected nodes for `forMs`, and resolves to their ids. Waits for a leader
   * first if the selector needs one.
   */
  async #inject(
    kind: 'crash' | 'pause',
    who: Selector,
    forMs: number,
    { announce } = { announce: true },
  ): Promise<string[]> {
    const { world } = this.#cluster;
    const isLeaderless = world.status().leaderId === undefined;
    if (isLeaderless && needsLeader(who, world.members.ids)) await this.waitForLeader();
    const ids = this.#resolve(who);
    for (const node of world.nodes.filter(({ id }) => ids.includes(id))) {
      const { id } = node;
      if (kind === 'pause' && this.#cluster.manuallyStoppedNodes.has(id)) continue;
      for (const heals of Object.values(this.#heals)) heals.get(id)?.();
      node[kind]({ announce });
      const sentence = faultSentence({ kind, nodes: id }, { nodes: [id], links: [] });
      const text = announce ? sentence : `${sentence}, and the other nodes are not notified`;
      const undo = (): void => {
        this.#cluster.manuallyStoppedNodes.delete(id);
        node.resume();
        // Start the node in case a random fault crashed it. Such a fault does not restart a node
        // that the test has stopped.
        node.start();
      };
      this.#cluster.manuallyStoppedNodes.add(id);
      this.#heals[kind].set(id, this.#log.begin(text, forMs, undo, { nodes: [id] }));
    }
    return ids;
  }

  #resolve(who: Selector): string[] {
    this.#bed.assertRunning();
    return this.#resolver.nodes(who);
  }
}
