/**
 * Handles for injected network faults, and the options for installing a partition.
 *
 * Installing a fault (a rule or a partition) returns an `Installed` handle, and releasing or
 * disposing the handle removes the fault. Some faults hold frames instead of dropping them, so the
 * caller of `release` can choose whether those frames are delivered.
 */

import {
  checkOptions,
  type Filled,
  flag,
  type OptionTable,
  oneOf,
  text,
} from '../base/options/options.ts';
import type { Coverage } from './coverage.ts';

/**
 * The options for ending an injected network fault. They decide whether the messages that the fault
 * held back are delivered or dropped.
 */
export interface ReleaseOptions {
  /**
   * Whether the messages that the fault held back are delivered. Otherwise they are dropped, and
   * counted as `dropped-discard` in the `network` field of `cluster.metrics()`. Default: true.
   */
  readonly deliver?: boolean | undefined;
}

export const releaseOptions: OptionTable<Filled<ReleaseOptions>> = { deliver: flag(true) };

/**
 * Validates the options and returns whether to deliver held frames. Throws `RAFT_INVALID_OPTION`.
 */
export function isDelivered(options: ReleaseOptions = {}): boolean {
  return checkOptions(releaseOptions, options, 'release').deliver;
}

/**
 * A handle for removing an installed fault. Disposing it is the same as calling `release` with
 * delivery of held frames. Both are idempotent.
 */
export interface Installed extends Disposable {
  readonly name: string;
  readonly isInstalled: boolean;
  release(options?: ReleaseOptions): void;
}

/**
 * What a partition does with the messages that it blocks: 'drop' discards them, and 'hold' keeps
 * them until the partition is healed.
 */
export type PartitionMode = 'drop' | 'hold';

/**
 * The options of `cluster.partition` and `cluster.isolate`: the partition's name, and whether it
 * drops or holds the messages that it blocks.
 */
export interface PartitionOptions {
  /**
   * Whether messages on the cut links are lost, or held until the partition is healed. Default:
   * 'drop'.
   */
  readonly mode?: PartitionMode | undefined;
  /**
   * The name of the partition in fault events and in `cluster.faults`. Names need not be unique.
   * Default: `isolate` if you call `isolate()`, or `partition <kind>` (such as `partition halves`)
   * if you call `partition()`. In a `simulate` test, the default is always `partition`.
   */
  readonly name?: string | undefined;
}

/** The validators and defaults for `PartitionOptions`. */
export const partitionOptions: OptionTable<Filled<PartitionOptions>> = {
  mode: { ...oneOf<PartitionMode>(['drop', 'hold']), default: 'drop' },
  name: {
    ...text('a non-empty string'),
    default: 'partition',
    // `Cluster` passes a more specific name.
    defaultInWords: "`isolate`, or `partition` and the shape's kind, such as `partition halves`",
  },
};

/** The callbacks through which a handle queries and removes its faults. */
interface FaultControl {
  isInstalled(): boolean;
  release(deliver: boolean): void;
}

/** The handle for one fault, or for several that were installed together. */
export class FaultHandle implements Installed {
  readonly name: string;
  readonly #control: FaultControl;

  constructor(name: string, control: FaultControl) {
    this.name = name;
    this.#control = control;
  }

  get isInstalled(): boolean {
    return this.#control.isInstalled();
  }

  release(options?: ReleaseOptions): void {
    const deliver = isDelivered(options);
    if (this.isInstalled) this.#control.release(deliver);
  }

  [Symbol.dispose](): void {
    this.release();
  }
}

/** An installed partition: the links that it cuts, and what happens to their frames. */
export interface ActivePartition {
  readonly mode: PartitionMode;
  readonly between: Coverage;
}
