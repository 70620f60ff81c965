/**
 * The handles of installed faults. A handle takes its fault away again.
 */

import { checkOptions, flag, type OptionTable, oneOf, text } from '../base/options/options.js';
import type { Coverage } from './coverage.js';

/** What happens to held frames when they are let go. */
export interface ReleaseOptions {
  /**
   * Whether they are delivered. Otherwise they are dropped, and counted as `discard`. Default:
   * true.
   */
  readonly deliver?: boolean;
}

export const releaseOptions: OptionTable<Required<ReleaseOptions>> = { deliver: flag(true) };

/** Whether held frames are delivered. Throws `RAFT_INVALID_OPTION`. */
export function isDelivered(options: ReleaseOptions = {}): boolean {
  return checkOptions(releaseOptions, options, 'release').deliver;
}

/** A fault that can be taken away. Disposing is releasing with delivery. Both may be repeated. */
export interface Installed extends Disposable {
  readonly name: string;
  readonly isInstalled: boolean;
  release(options?: ReleaseOptions): void;
}

/** How a partition treats frames on links that it cuts: 'drop' loses them, 'hold' keeps them. */
export type PartitionMode = 'drop' | 'hold';

/** How a partition is installed. */
export interface PartitionOptions {
  /**
   * Whether messages on the cut links are lost, or held until the partition is healed. Default:
   * 'drop'.
   */
  readonly mode?: PartitionMode;
  /** What it is called in lists; need not be unique. Default: 'partition'. */
  readonly name?: string;
}

/** How a partition is installed, with every default filled in. */
export const partitionOptions: OptionTable<Required<PartitionOptions>> = {
  mode: { ...oneOf<PartitionMode>(['drop', 'hold']), default: 'drop' },
  name: { ...text('a name'), default: 'partition' },
};

/** What a handle needs from the network. */
interface Grip {
  isInstalled(): boolean;
  release(deliver: boolean): void;
}

/** The handle of one fault, or of several that go together. */
export class Handle implements Installed {
  readonly name: string;
  readonly #grip: Grip;

  constructor(name: string, grip: Grip) {
    this.name = name;
    this.#grip = grip;
  }

  get isInstalled(): boolean {
    return this.#grip.isInstalled();
  }

  release(options?: ReleaseOptions): void {
    const deliver = isDelivered(options);
    if (this.isInstalled) this.#grip.release(deliver);
  }

  [Symbol.dispose](): void {
    this.release();
  }
}

/** A partition while it is installed. */
export interface ActivePartition {
  readonly mode: PartitionMode;
  readonly between: Coverage;
}
