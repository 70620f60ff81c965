/**
 * Declares and documents the methods of `Cluster` that inject and heal faults. `NodeFaults` and
 * `NetworkFaults` do the work.
 */

import type { WaitOptions } from '../../base/time/waiting.ts';
import type { Client } from '../../client/client.ts';
import type { PartitionOptions, ReleaseOptions } from '../../network/installed.ts';
import type { PartitionShape } from '../../network/partition.ts';
import type { LinkOptions, Rule } from '../../network/rule.ts';
import type { Selector } from '../../network/selector.ts';
import type { NodeId } from '../../raft/index.ts';
import type { HeldMessage, SeenMessage } from '../../status/network-status.ts';
import type { OrClient, WithClients } from './client-objects.ts';
import type { DiskFaults } from './disk-faults.ts';
import type { Fault, InjectedMessage } from './network-faults.ts';
import type { CrashOptions } from './node-faults.ts';
import type { SlowMotionOptions } from './slow-motion.ts';

/** The methods that inject faults into a cluster's nodes, network and disks, and heal them. */
export interface FaultMethods {
  /**
   * Kills the threads of the selected nodes, at whatever instruction they are executing. `who` is a
   * node name, a role such as `'leader'`, or a list of these. Resolves to the names of the nodes
   * once the threads have exited.
   *
   * If `who` refers to the leader during an election, the call waits for the new leader. It rejects
   * with `RAFT_NO_LEADER` if no leader can be elected, or if the wait exceeds the cluster's
   * `requestTimeoutMs`. The cluster's `restart`, `pause` and `disk` methods wait for a leader in
   * the same way.
   */
  crash(who: Selector, options?: CrashOptions): Promise<NodeId[]>;

  /**
   * Starts the selected nodes that are down, and restarts those that are running. Resolves when all
   * of them are ready.
   *
   * Rejects with `RAFT_STORAGE_LOST`, `RAFT_STORAGE_CORRUPT`, `RAFT_STORAGE_FAILED`,
   * `RAFT_WRONG_MACHINE` or `RAFT_MACHINE_FAILED` if a node cannot load its data or its state
   * machines. The other selected nodes are still started.
   */
  restart(who: Selector): Promise<NodeId[]>;

  /**
   * Pauses the selected nodes as SIGSTOP would, and resolves when they have stopped. Messages to a
   * paused node are queued.
   */
  pause(who: Selector): Promise<NodeId[]>;

  /** Resumes paused nodes, and returns the names of the selected nodes. */
  resume(who: Selector): NodeId[];

  /**
   * Partitions the network, and returns a `Fault` that heals the partition when it is disposed.
   * `shape` says which links to cut, as in `{ kind: 'halves' }`. A client can still reach every
   * node, unless `shape` names that client.
   */
  partition(shape: WithClients<PartitionShape>, options?: PartitionOptions): Fault;

  /**
   * Disconnects each of the selected nodes and clients from all other nodes. Returns a `Fault` that
   * reconnects them when it is disposed.
   */
  isolate(who: OrClient<Selector>, options?: PartitionOptions): Fault;

  /**
   * Makes network links lose, delay, duplicate, corrupt, reorder or throttle their messages.
   * Returns a `Fault` that restores the links when it is disposed.
   */
  link(options: WithClients<LinkOptions>): Fault;

  /**
   * Installs a network fault rule, which applies one effect, such as a delay, to the messages that
   * match it. Returns a `Fault` that removes the rule when it is disposed.
   */
  rule(rule: WithClients<Rule>): Fault;

  /**
   * Revokes all leases and locks of a client, and cancels its pending lock requests. Resolves when
   * the nodes have done so. The client is notified that it has lost its leases and locks.
   *
   * Rejects with `RAFT_UNKNOWN_NODE` for an unknown client, and with `RAFT_TIMEOUT` after
   * `timeoutMs` (default 10,000). After a timeout, the leases are still revoked as soon as there is
   * a leader.
   */
  endLeases(client: Client | string, options?: WaitOptions): Promise<void>;

  /**
   * Runs the cluster in slow motion until the returned handle is disposed. Each message between two
   * nodes takes `options.hopMs` milliseconds, from 0 to 60,000. All clocks of the cluster and its
   * clients slow down too, so the delay causes no elections, and timeouts and leases last longer.
   * Calling `slowMotion` again replaces the previous setting. `cluster.heal()`, which removes
   * network faults, does not end slow motion.
   */
  slowMotion(options: SlowMotionOptions): Disposable;

  /**
   * How long a message between two nodes takes while `cluster.slowMotion()` is in effect, in ms. 0
   * if the cluster runs in real time.
   */
  readonly hopMs: number;

  /**
   * Calls `viewer` for each message that two nodes exchange over a faulty or slowed link. Messages
   * are visible only if their link has an injected network fault, or while `cluster.slowMotion()`
   * is in effect. All other messages go directly from thread to thread and cannot be observed.
   * Dispose the returned handle to stop observing.
   *
   * `message.record` holds the Raft message, such as an AppendEntries. It is decoded on access, so
   * read it before `viewer` returns.
   */
  onMessage(viewer: (message: SeenMessage) => void): Disposable;

  /**
   * Returns the messages between nodes that are being held back, oldest first. An injected network
   * fault, such as a partition with `mode: 'hold'`, holds messages until it is removed.
   */
  held(): HeldMessage[];

  /**
   * Delivers a handcrafted Raft message, such as a RequestVote, to a node, bypassing all injected
   * network faults. A message that no correct node would send can break Raft's guarantees. Returns
   * false, and does nothing, if the message type is unknown or the node is down. Throws
   * `RAFT_INVALID_OPTION` for invalid fields, `RAFT_UNKNOWN_NODE` for an unknown node, and
   * `RAFT_OVERLOADED` if the node's queue of incoming messages is full.
   */
  inject(message: InjectedMessage): boolean;

  /**
   * Removes every network fault. Messages that the faults held back are delivered, unless you pass
   * `deliver: false`.
   */
  heal(options?: ReleaseOptions): void;

  /**
   * Injects faults into the disks of the selected nodes, and resolves to the nodes' names. The
   * possible faults are `EIO` errors, a full disk, flipped bits, misdirected writes and stalls.
   * Pass `{}` as `faults` to repair the disks. Otherwise a fault lasts until the node is restarted.
   *
   * Rejects with `RAFT_INVALID_OPTION` if the cluster keeps its data in memory or the faults are
   * invalid, and with `RAFT_NODE_DOWN` for a node that is down.
   */
  disk(who: Selector, faults: DiskFaults): Promise<NodeId[]>;
}
