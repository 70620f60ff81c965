/**
 * Faults of nodes: crashes, pauses and failing disks. The methods of the same names in `Cluster`
 * describe them.
 */
import { systemClock } from '../../clock.js';
import { RaftError } from '../../errors.js';
import type { Selector } from '../../network/selector.js';
import { checkOptions, flag, type OptionTable } from '../../options.js';
import type { NodeId } from '../../raft/index.js';
import type { Assembly } from '../assembly.js';
import { checkFaults, type DiskFaults } from './disk-faults.js';

/** What follows a crash. */
export interface CrashOptions {
  /** Whether the nodes restart by themselves. Default true. */
  readonly restart?: boolean;
}

export const crashOptions: OptionTable<Required<CrashOptions>> = { restart: flag(true) };

export class NodeFaults {
  readonly #assembly: Assembly;

  constructor(assembly: Assembly) {
    this.#assembly = assembly;
  }

  async crash(who: Selector, options: CrashOptions = {}): Promise<NodeId[]> {
    const { restart } = checkOptions(crashOptions, options);
    const ids = this.#victims(who);
    await Promise.all(ids.map((id) => this.#assembly.supervisor.crash(id, { restart })));
    return ids;
  }

  async restart(who: Selector): Promise<NodeId[]> {
    const ids = this.#resolve(who);
    for (const id of ids) this.#assembly.supervisor.resume(id);
    await this.#assembly.restart(ids);
    return ids;
  }

  async pause(who: Selector): Promise<NodeId[]> {
    const ids = this.#victims(who);
    await Promise.all(ids.map((id) => this.#assembly.supervisor.pause(id)));
    for (const nodeId of ids)
      this.#assembly.emit({ kind: 'node-paused', nodeId, at: systemClock.nowMs() });
    return ids;
  }

  resume(who: Selector): NodeId[] {
    const ids = this.#resolve(who);
    for (const nodeId of ids) {
      this.#assembly.supervisor.resume(nodeId);
      this.#assembly.emit({ kind: 'node-resumed', nodeId, at: systemClock.nowMs() });
    }
    return ids;
  }

  async disk(who: Selector, faults: DiskFaults): Promise<NodeId[]> {
    const { seed = this.#assembly.options.seed, ...checked } = checkFaults(faults);
    const ids = this.#victims(who);
    for (const [at, nodeId] of ids.entries()) {
      // With the same seed, all disks would fail at the same moment.
      const own = { ...checked, seed: seed + at };
      if (await this.#assembly.failDisk(nodeId, own)) continue;
      throw new RaftError('RAFT_INVALID_OPTION', `${nodeId} has no disk; expected a dataDir`, {
        details: { option: 'dataDir', nodeId },
      });
    }
    return ids;
  }

  #victims(who: Selector): NodeId[] {
    this.#assembly.assertOpen();
    return this.#assembly.networkFaults.victims(who);
  }

  #resolve(who: Selector): NodeId[] {
    this.#assembly.assertOpen();
    return this.#assembly.networkFaults.resolve(who);
  }
}
