/**
 * The shared front end for injecting network faults.
 *
 * `Installer` validates rules and partitions as users write them, converts them to plain data, and
 * returns a handle that removes them again. Subclasses put the validated faults into effect by
 * implementing `add`, `remove` and `has`: `Network` is the deterministic model, and `LiveNetwork`
 * serves a running cluster.
 */

import { checkOption, checkOptions } from '../base/options/options.ts';
import { linksIn, type Participants } from './coverage.ts';
import {
  type ActivePartition,
  FaultHandle,
  type Installed,
  type PartitionOptions,
  partitionOptions,
} from './installed.ts';
import type { Link } from './link.ts';
import { type CheckedRule, checkLink, checkRule, type LinkOptions, type Rule } from './rule.ts';

export type CheckedFault = CheckedRule | ActivePartition;

export abstract class Installer {
  protected abstract readonly participants: Participants;

  /** Puts a validated fault into effect. Returns its id, which is never reused. */
  abstract add(fault: CheckedFault): number;

  /** Removes a fault. `deliver` says whether the frames that it holds are delivered or dropped. */
  abstract remove(id: number, options: { readonly deliver: boolean }): void;

  protected abstract has(id: number): boolean;

  /**
   * Installs a rule after the existing ones. Throws `RAFT_INVALID_OPTION`, or `RAFT_UNKNOWN_NODE`
   * for an unknown endpoint, in which case nothing is installed.
   */
  install(rule: Rule): Installed {
    const checked = checkRule(rule, this.participants);
    return this.#install(checked.name, [checked]);
  }

  /**
   * Degrades links with loss, delay and so on, by installing one rule for each option given. The
   * returned handle removes all of them. Throws the same errors as `install`.
   *
   * @example
   * using storm = network.link({ between: { from: 'n1' }, lossRate: 0.1, delayMs: 20 });
   */
  link(options: LinkOptions): Installed {
    return this.#install('link', checkLink(options, this.participants));
  }

  /**
   * Cuts the given links. `partition.ts` computes the links for common partition shapes. A link
   * stays cut while at least one partition covers it. Its frames are dropped if any of those
   * partitions is in 'drop' mode, and held otherwise.
   *
   * Releasing a 'hold' partition releases every frame that any partition holds on its links, even
   * if another partition still cuts the link, as in chistributed. Throws `RAFT_UNKNOWN_NODE`, or
   * `RAFT_INVALID_OPTION` for a link from an endpoint to itself.
   */
  partition(links: readonly Link[], options: PartitionOptions = {}): Installed {
    const { mode, name } = checkOptions(partitionOptions, options, 'partition');
    const between = checkOption(linksIn(this.participants), 'partition.links', links);
    return this.#install(name, [{ mode, between }]);
  }

  #install(name: string, faults: readonly CheckedFault[]): Installed {
    const ids = faults.map((fault) => this.add(fault));
    return new FaultHandle(name, {
      isInstalled: () => ids.some((id) => this.has(id)),
      release: (deliver) => {
        for (const id of ids) this.remove(id, { deliver });
      },
    });
  }
}
