/** Checks faults as users write them, gives them to a network as data, and returns their handles. */

import { checkOption, checkOptions } from '../base/options/options.js';
import { linksIn, type Participants } from './coverage.js';
import {
  type ActivePartition,
  Handle,
  type Installed,
  type PartitionOptions,
  partitionOptions,
} from './installed.js';
import type { Link } from './link.js';
import { type CheckedRule, checkLink, checkRule, type LinkOptions, type Rule } from './rule.js';

export type CheckedFault = CheckedRule | ActivePartition;

export abstract class Installer {
  protected abstract readonly participants: Participants;

  /** Puts a fault in force. Returns its id, which is never used again. */
  abstract add(fault: CheckedFault): number;

  /** Takes a fault away. `deliver`: whether the frames that it holds go on, or are dropped. */
  abstract remove(id: number, options: { readonly deliver: boolean }): void;

  protected abstract has(id: number): boolean;

  /**
   * Installs a rule behind the existing ones. Throws `RAFT_INVALID_OPTION`, or `RAFT_UNKNOWN_NODE`
   * for an unknown end, and changes nothing then.
   */
  install(rule: Rule): Installed {
    const checked = checkRule(rule, this.participants);
    return this.#install(checked.name, [checked]);
  }

  /**
   * Makes links lossy, slow, …: installs one rule for each option that is given. The handle takes
   * away all of them. Throws as `install` does.
   *
   * @example
   * using storm = network.link({ between: { from: 'n1' }, lossRate: 0.1, delayMs: 20 });
   */
  link(options: LinkOptions): Installed {
    return this.#install('link', checkLink(options, this.participants));
  }

  /**
   * Cuts links; `partition.ts` has the shapes. A link is cut while at least one partition cuts it;
   * if one of those drops, its frames are dropped, else held.
   *
   * Releasing a partition that holds frames releases all frames that any partition holds on its
   * links, even where another one still cuts the link (chistributed 6.2). Throws
   * `RAFT_UNKNOWN_NODE`, and `RAFT_INVALID_OPTION` for a link from an end to itself.
   */
  partition(links: readonly Link[], options: PartitionOptions = {}): Installed {
    const { mode, name } = checkOptions(partitionOptions, options, 'partition');
    const between = checkOption(linksIn(this.participants), 'partition.links', links);
    return this.#install(name, [{ mode, between }]);
  }

  #install(name: string, faults: readonly CheckedFault[]): Installed {
    const ids = faults.map((fault) => this.add(fault));
    return new Handle(name, {
      isInstalled: () => ids.some((id) => this.has(id)),
      release: (deliver) => {
        for (const id of ids) this.remove(id, { deliver });
      },
    });
  }
}
