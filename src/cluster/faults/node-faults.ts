/**
 * Injects faults into the nodes of a live cluster: crashes, pauses and failing disks, along with
 * the restarts and resumes that undo them.
 *
 * Each method takes a selector, which is a node name, a list of names or a role such as `'leader'`,
 * and returns the selected nodes. The public methods of the same names in `Cluster` delegate to
 * this class and document the behaviour.
 */

import { RaftError } from '../../base/errors.ts';
import { checkOptions, type Filled, flag, type OptionTable } from '../../base/options/options.ts';
import { systemClock } from '../../base/time/clock.ts';
import { needsLeader, type Selector } from '../../network/selector.ts';
import type { NodeId } from '../../raft/index.ts';
import type { Assembly } from '../assembly.ts';
import { checkFaults, type DiskFaults } from './disk-faults.ts';
import { rejectEmptyList } from './fault-scope.ts';
import { type LeaderWaitParts, nextLeader } from './leader-wait.ts';

/** The options of `cluster.crash`. */
export interface CrashOptions {
  /** Whether the crashed nodes restart automatically. Default: true. */
  readonly restart?: boolean | undefined;
  /**
   * Whether the other nodes are notified of the crash immediately. If false, they detect a dead
   * leader only through their election timeout, as on a real network. In either case, clients
   * notice the crash and the cluster emits `node-down`. Default: true.
   */
  readonly announce?: boolean | undefined;
}

export const crashOptions: OptionTable<Filled<CrashOptions>> = {
  restart: flag(true),
  announce: flag(true),
};

type Act = (ids: readonly NodeId[]) => Promise<unknown>;

export class NodeFaults {
  readonly #parts: LeaderWaitParts;
  readonly #assembly: Assembly;

  constructor(parts: LeaderWaitParts) {
    this.#parts = parts;
    this.#assembly = parts.assembly;
  }

  async crash(who: Selector, options: CrashOptions = {}): Promise<NodeId[]> {
    const { restart, announce } = checkOptions(crashOptions, options);
    const { elections, supervisor } = this.#assembly;
    return await this.#inject(who, (ids) => {
      if (!announce) for (const id of ids) elections.suppressFailover(id);
      return Promise.all(ids.map((id) => supervisor.crash(id, { restart })));
    });
  }

  restart(who: Selector): Promise<NodeId[]> {
    return this.#select(who, (ids) => {
      for (const id of ids) this.#assembly.supervisor.resume(id);
      return this.#assembly.restart(ids);
    });
  }

  async pause(who: Selector): Promise<NodeId[]> {
    return await this.#inject(who, async (ids) => {
      await Promise.all(ids.map((id) => this.#assembly.supervisor.pause(id)));
      for (const nodeId of ids)
        this.#assembly.emit({ kind: 'node-paused', nodeId, at: systemClock.nowMs() });
    });
  }

  resume(who: Selector): NodeId[] {
    this.#assembly.assertOpen();
    const ids = this.#assembly.networkFaults.resolve(who);
    for (const nodeId of ids) {
      this.#assembly.supervisor.resume(nodeId);
      this.#assembly.emit({ kind: 'node-resumed', nodeId, at: systemClock.nowMs() });
    }
    return ids;
  }

  async disk(who: Selector, faults: DiskFaults): Promise<NodeId[]> {
    const { seed = this.#assembly.options.seed, ...checked } = checkFaults(faults);
    return await this.#inject(who, async (ids) => {
      for (const [at, nodeId] of ids.entries()) {
        // With the same seed, all disks would fail at the same moment.
        const own = { ...checked, seed: seed + at };
        if (await this.#assembly.failures.failDisk(nodeId, own)) continue;
        throw new RaftError(
          'RAFT_INVALID_OPTION',
          `Cannot inject disk faults into ${nodeId}, because it keeps its data in memory. ` +
            "Create the cluster with a 'dataDir'.",
          {
            details: { option: 'dataDir', nodeId },
          },
        );
      }
    });
  }

  /** Like `#select`, but for methods that inject a fault: it rejects an empty list of nodes. */
  #inject(who: Selector, act: Act): Promise<NodeId[]> {
    this.#assembly.assertOpen();
    rejectEmptyList('selector', who);
    return this.#select(who, act);
  }

  /**
   * Resolves the selector and calls `act` with the nodes. The call is synchronous unless the
   * selector has to wait for a leader.
   */
  async #select(who: Selector, act: Act): Promise<NodeId[]> {
    const { members, networkFaults } = this.#assembly;
    this.#assembly.assertOpen();
    let { leaderId } = this.#parts.observer.status();
    if (leaderId === undefined && needsLeader(who, members.table.ids)) {
      leaderId = await nextLeader(this.#parts);
      this.#assembly.assertOpen();
    }
    const ids = networkFaults.resolve(who, leaderId);
    await act(ids);
    return ids;
  }
}
