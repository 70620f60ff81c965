/**
 * Fault injection for the simulator. `SimulatedCluster` extends `World` (real nodes and clients
 * under virtual time) with the control methods of a real `Cluster`: partition, pause, crash,
 * restart and so on. The same nemesis (the component that injects faults according to a plan) and
 * the same script runner can therefore drive both kinds of cluster. Unlike those of `Cluster`, the
 * fault methods here are synchronous.
 *
 * `simulate` adds the faults that exist only in simulation, such as clock jumps, power loss, bit
 * rot and process exits.
 */

import type { CallOptions, ReadOptions, SetResult, Value } from '../../api/store.ts';
import type { Prng } from '../../base/prng.ts';
import type { Client } from '../../client/client.ts';
import type { Installed, PartitionOptions } from '../../network/installed.ts';
import { cutLinks, type PartitionShape } from '../../network/partition.ts';
import type { LinkOptions } from '../../network/rule.ts';
import { type MessageRecord, recordOf } from '../../replica/records/message-record.ts';
import type { DiskFaults } from '../../storage/file-system/faulty.ts';
import type { ChangeFault } from '../faults/change.ts';
import type { SimulatedFault } from '../faults/fault.ts';
import type { FaultTarget, NodeReport, Undo } from '../faults/nemesis.ts';
import { leaderOf } from './checks/agreement.ts';
import { MemoryDisk } from './disk/disk.ts';
import { FileDisk } from './disk/file-disk.ts';
import type { SimNode } from './node.ts';
import { World } from './world.ts';

export class SimulatedCluster extends World implements FaultTarget {
  /** Called when a `get` or `set` has succeeded or failed. */
  onResponse: () => void = () => {};
  /**
   * Called when the simulated process has exited, and again when the next one has started but its
   * nodes have not.
   */
  onProcess: () => void = () => {};

  get options(): { readonly seed: number } {
    return { seed: this.setup.seed };
  }

  get(key: string, options: ReadOptions): Promise<Value | undefined> {
    return this.#call((client) => client.get(key, options));
  }

  set(key: string, value: Value, options: CallOptions): Promise<SetResult> {
    return this.#call((client) => client.set(key, value, options));
  }

  async close(): Promise<void> {
    this.discard();
  }

  /** Returns the messages between nodes that partitions are holding back, oldest first. */
  held(): readonly { source: string; destination: string; record: MessageRecord }[] {
    return this.wiring.network.held().flatMap(({ frame }) => {
      const record = recordOf(frame.payload);
      return record ? [{ source: frame.source, destination: frame.destination, record }] : [];
    });
  }

  status(): { readonly leaderId: string | undefined; readonly nodes: readonly NodeReport[] } {
    const nodes = this.nodes.map(({ id, booted, isPaused }): NodeReport => {
      const { role = 'follower', currentTerm = 0, commitIndex = 0 } = booted?.raft ?? {};
      const { lastApplied = 0 } = booted?.replica ?? {};
      const state = booted === undefined ? 'down' : isPaused ? 'paused' : 'running';
      return { id, state, role, currentTerm, commitIndex, lastApplied };
    });
    return { leaderId: leaderOf(this.nodes)?.id, nodes };
  }

  partition(shape: PartitionShape, options: PartitionOptions): Installed {
    const context = { nodes: this.nodes.map(({ id }) => id), prng: this.prng };
    return this.wiring.network.partition(cutLinks(shape, context), options);
  }

  link(options: LinkOptions): Installed {
    return this.wiring.network.link(options);
  }

  pause(ids: readonly string[]): void {
    for (const node of this.#nodesWithIds(ids)) node.pause();
  }

  resume(ids: readonly string[]): void {
    for (const node of this.#nodesWithIds(ids)) node.resume();
  }

  crash(ids: readonly string[]): void {
    for (const node of this.#nodesWithIds(ids)) node.crash();
  }

  restart(ids: readonly string[]): void {
    this.crash(ids);
    for (const node of this.#nodesWithIds(ids)) node.start();
  }

  transferLeadership(to: string): void {
    leaderOf(this.nodes)?.act(({ raft }) => raft.transferLeadership(to));
  }

  disk(ids: readonly string[], faults: DiskFaults): void {
    const isSound = Object.keys(faults).length === 0;
    for (const [position, node] of this.#nodesWithIds(ids).entries()) {
      // Give each disk its own seed. With the same seed, all disks would fail simultaneously.
      diskOf(node)?.fail(isSound ? faults : { ...faults, seed: (faults.seed ?? 0) + position });
      if (isSound && node.isRefused) node.start();
    }
  }

  /**
   * Starts a membership change. The returned function makes the simulated operator give up on it.
   */
  change(fault: ChangeFault, ids: readonly string[]): Undo {
    const attempt = this.operators.beginFault(fault, ids);
    return () => this.operators.end(attempt);
  }

  /** Injects a fault that exists only in simulation, and returns the function that ends it. */
  simulate(fault: SimulatedFault, ids: readonly string[], prng: Prng): Undo {
    const nodes = this.#nodesWithIds(ids);
    switch (fault.kind) {
      case 'stall': {
        const client = this.clients[fault.client % this.clients.length];
        client?.stall();
        return () => client?.resume();
      }
      case 'clock-jump':
        for (const { clock } of nodes) clock.jump(fault.byMs);
        return () => {};
      case 'calendar-jump':
        this.host.jump(fault.byMs);
        return () => {};
      case 'thread-exit':
        return this.#exitThread(fault.client);
      case 'process-exit':
        return this.#exitProcess(fault);
      case 'slow-disk':
        this.#slow(nodes, fault.byMs);
        return () => this.#slow(nodes, -fault.byMs);
      case 'power-loss':
        for (const node of nodes) {
          if (fault.changes > 0 && diskOf(node)) diskOf(node)?.armPowerLoss(fault.changes);
          else this.#cutPower(node);
        }
        return () => {
          for (const node of nodes) {
            if (diskOf(node)?.isArmed) this.#cutPower(node);
            node.start();
          }
        };
      case 'rot':
        this.crash(ids);
        for (const node of nodes) {
          if (fault.loses === 'all') diskOf(node)?.lose();
          else diskOf(node)?.rot(prng);
        }
        return () => {
          for (const node of nodes) node.start();
        };
      case 'campaign':
        for (const node of nodes) node.act(({ raft }) => raft.campaign());
        return () => {};
    }
  }

  /**
   * Ends all disk faults, and resumes or restarts all nodes. The `absent` nodes are crashed
   * instead.
   */
  heal(absent: readonly string[]): void {
    for (const node of this.nodes) {
      diskOf(node)?.clearFaults();
      if (node.isPaused) node.resume();
      if (absent.includes(node.id)) this.crash([node.id]);
      else node.start();
    }
  }

  async #call<T>(call: (client: Client) => Promise<T>): Promise<T> {
    const [client] = this.clients;
    if (client === undefined)
      throw new RangeError('The simulated cluster has no client to make the call.');
    try {
      this.requestFlush();
      return await call(client.store);
    } finally {
      this.onResponse();
    }
  }

  #exitThread(position: number): Undo {
    // The first client is the main thread, which exits only together with its process.
    const client = position === 0 ? undefined : this.clients[position];
    client?.exit();
    return () => this.host.isRunning && client?.start({ isNewProcess: false });
  }

  #exitProcess({ isReboot }: { readonly isReboot: boolean }): Undo {
    const { host, nodes, clients } = this;
    if (!host.isRunning) return () => {};
    for (const node of nodes) node.crash();
    host.end();
    this.onProcess();
    for (const client of clients) client.exit();
    const upMs = isReboot ? host.reboot() : 0;
    for (const { clock } of nodes) clock.jump(-upMs);
    return () => {
      host.begin();
      this.onProcess();
      for (const client of clients) client.start({ isNewProcess: true });
      for (const node of nodes) node.start();
    };
  }

  #slow(nodes: readonly SimNode[], byMs: number): void {
    for (const { disk } of nodes) if (disk instanceof MemoryDisk) disk.slowMs += byMs;
  }

  #cutPower(node: SimNode): void {
    if (!node.isUp) return;
    diskOf(node)?.cutPower();
    this.crash([node.id]);
  }

  #nodesWithIds(ids: readonly string[]): SimNode[] {
    return this.nodes.filter(({ id }) => ids.includes(id));
  }
}

function diskOf({ disk }: SimNode): FileDisk | undefined {
  return disk instanceof FileDisk ? disk : undefined;
}
