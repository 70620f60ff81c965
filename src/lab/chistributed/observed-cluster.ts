/**
 * The simulated cluster on which `.chi` test scripts (which start nodes, send requests and inject
 * faults) run under `--virtual-time`. It extends the simulator's cluster with two things that
 * scripts get from a real cluster on threads: cluster events (for the verbose log) and access to
 * each node's Raft log (for the `logs` command).
 */
import type { Installed, PartitionOptions } from '../../network/installed.ts';
import type { PartitionShape } from '../../network/partition.ts';
import type { LinkOptions } from '../../network/rule.ts';
import type { Role } from '../../raft/index.ts';
import { type LogTail, tailOf } from '../../replica/log-tail.ts';
import type { ClusterEvent } from '../../status/event.ts';
import { SimulatedCluster } from '../sim/cluster.ts';
import type { SimNode } from '../sim/node.ts';

export class ObservedCluster extends SimulatedCluster {
  onEvent: (event: ClusterEvent) => void = () => {};
  /** Each running node's role and term after its last loop iteration, used to detect changes. */
  readonly #roles = new Map<string, { readonly role: Role; readonly term: number }>();

  async log(id: string, { entriesMax }: { readonly entriesMax: number }): Promise<LogTail> {
    const log = this.nodes.find((node) => node.id === id)?.storage?.log;
    return log === undefined ? { first: 1, entries: [] } : tailOf(log, entriesMax);
  }

  override crash(ids: readonly string[]): void {
    const running = this.nodes.filter(({ id, isUp }) => isUp && ids.includes(id));
    super.crash(ids);
    for (const { id: nodeId } of running) {
      this.#roles.delete(nodeId);
      this.onEvent({ kind: 'node-down', at: this.time.nowMs(), nodeId, reason: 'crashed' });
    }
  }

  override restart(ids: readonly string[]): void {
    super.restart(ids);
    for (const { id: nodeId, actor } of this.nodes.filter(({ id }) => ids.includes(id))) {
      const incarnation = this.wiring.space.incarnation(actor);
      this.onEvent({ kind: 'node-started', at: this.time.nowMs(), nodeId, incarnation });
    }
  }

  override partition(shape: PartitionShape, options: PartitionOptions): Installed {
    return this.#observe(super.partition(shape, options));
  }

  override link(options: LinkOptions): Installed {
    return this.#observe(super.link(options));
  }

  override turned(node: SimNode): void {
    super.turned(node);
    if (node.booted === undefined) return;
    const { role, currentTerm: term } = node.booted.raft;
    const before = this.#roles.get(node.id);
    if (role === before?.role && term === before.term) return;
    this.#roles.set(node.id, { role, term });
    const facts = { at: this.time.nowMs(), nodeId: node.id, term };
    if (before?.role === 'leader') this.onEvent({ kind: 'leader-stepped-down', ...facts });
    if (role === 'candidate') this.onEvent({ kind: 'campaign-started', ...facts });
    if (role === 'leader') this.onEvent({ kind: 'leader-elected', ...facts });
  }

  #observe(fault: Installed): Installed {
    const { name } = fault;
    const release: Installed['release'] = (options) => {
      if (fault.isInstalled) this.onEvent({ kind: 'fault-healed', at: this.time.nowMs(), name });
      fault.release(options);
    };
    this.onEvent({ kind: 'fault-installed', at: this.time.nowMs(), name });
    return {
      name,
      get isInstalled(): boolean {
        return fault.isInstalled;
      },
      release,
      [Symbol.dispose]: () => release(),
    };
  }
}
