/**
 * Adapts a real, thread-based cluster to `ChangeHost`, the interface through which the code that
 * adds and removes nodes (`coordinator.ts`) works. (The simulator has its own implementation.)
 *
 * Most methods delegate to the cluster's internals (`Assembly`) and its observer. `create` and
 * `end` do the real work: they set up and tear down a node's shared memory, its entry in the
 * supervisor (which starts and restarts threads), and its links to the other nodes, the clients and
 * the gateway (the thread that serves other processes).
 */

import { optionError } from '../../base/options/options.ts';
import { type Clock, systemClock } from '../../base/time/clock.ts';
import type { Selector } from '../../network/selector.ts';
import type { NodeId } from '../../raft/index.ts';
import { assertSpaceForNodes } from '../address-space.ts';
import type { Assembly } from '../assembly.ts';
import { connectivityOf } from '../faults/leader-wait.ts';
import { assertMemoryForNodes } from '../memory-limit.ts';
import type { ClusterObserver } from '../observer.ts';
import type { ChangeHost, HostStatus, MemberDirectories } from './host.ts';
import type { MemberList, ReportedMembership } from './member-list.ts';

export class LiveHost implements ChangeHost {
  readonly clock: Clock;
  readonly closing: AbortSignal;
  readonly options: ChangeHost['options'];
  readonly list: MemberList;
  readonly #assembly: Assembly;
  readonly #observer: ClusterObserver;

  constructor(assembly: Assembly, observer: ClusterObserver) {
    this.clock = assembly.clock;
    this.closing = assembly.closing;
    this.options = assembly.options;
    this.list = assembly.members.list;
    this.#assembly = assembly;
    this.#observer = observer;
  }

  get directories(): MemberDirectories | undefined {
    return this.#assembly.data;
  }

  status(): HostStatus {
    const { leaderId, nodes } = this.#observer.status();
    return { ...connectivityOf(this.#assembly, nodes), leaderId, nodes };
  }

  failureOf(id: NodeId): Error | undefined {
    return this.#assembly.failures.get(id)?.error;
  }

  resolve(who: Selector, leaderId: NodeId | undefined): NodeId[] {
    return this.#assembly.networkFaults.resolve(who, leaderId);
  }

  checkCapacity(count: number): void {
    const { options } = this.#assembly;
    if (options.recordTo !== undefined) {
      throw optionError(
        'recordTo',
        'Membership changes are not supported while the cluster records input logs. Create the ' +
          "cluster without 'recordTo'.",
      );
    }
    if (count === 0) return;
    assertSpaceForNodes(options, count);
    const storeBytes = Math.max(...this.#observer.status().nodes.map((node) => node.storeBytes));
    assertMemoryForNodes(options, { count, storeBytes });
  }

  readonly call: ChangeHost['call'] = async (id, [method, ...args], limit) =>
    (await this.#assembly.supervisor.child(id).call(method, args, limit)) as never;

  recordConfiguration(reported: ReportedMembership): void {
    // Process pending reports first. The leader has sent one for each earlier configuration, and
    // each must become an event.
    this.#assembly.supervisor.readMail();
    this.#assembly.recordConfiguration(reported);
  }

  create(id: NodeId, leaderId: NodeId): Promise<void> {
    const assembly = this.#assembly;
    const { members, supervisor, gateway } = assembly;
    const node = members.add(id, supervisor);
    const admitted = gateway?.addNode(node);
    supervisor.prepare(assembly.specOf(node));
    // Do not wait: a paused or busy peer opens its link later, and frames are queued until then.
    for (const peer of [...members.table.actors, ...members.clients.values()]) {
      if (peer !== node.actor) void supervisor.connect(node.actor, peer);
    }
    assembly.networkFaults.addNode(id, leaderId);
    return Promise.resolve(admitted);
  }

  start(ids: readonly NodeId[]): Promise<void> {
    return this.#assembly.restart(ids);
  }

  async end(id: NodeId, options: { readonly mayHaveVoted: boolean }): Promise<void> {
    const assembly = this.#assembly;
    const { members, supervisor } = assembly;
    const node = members.node(id);
    members.leaving.add(id);
    // Loop, because the application may restart the node while it is being stopped.
    do await supervisor.crash(id, { restart: false });
    while (supervisor.child(id).state !== 'down');
    assembly.failures.forget(id);
    members.remove(id, options);
    assembly.networkFaults.removeNode(id);
    const forgotten = assembly.gateway?.removeNode(node);
    supervisor.remove(id);
    await forgotten;
  }

  readonly emit: ChangeHost['emit'] = (kind, nodeId) =>
    this.#assembly.emit({ kind, nodeId, at: systemClock.nowMs() });
}
