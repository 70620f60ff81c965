/**
 * The options of a `World`, the simulator's event loop with the cluster that it runs: the nodes and
 * clients to create, the seed and the clock, and what to check and record during the run.
 */

import type { Machine } from '../../protocol/custom-machine.ts';
import type { Probe } from './recording/probe.ts';
import type { ScenarioOptions } from './scenario.ts';
import type { VirtualTime } from './virtual-time.ts';

export interface WorldOptions {
  readonly seed: number;
  /** The ids of the cluster's initial voters. */
  readonly nodes: readonly string[];
  readonly clients: number;
  /** The maximum number of clients, including those added with `addClient`. Default: `clients`. */
  readonly clientsMax?: number;
  /** A factory for each custom state machine, by name. Default: none. */
  readonly machines?: ReadonlyMap<string, (nodeId: string) => Machine>;
  readonly options: ScenarioOptions;
  /** The speed of the clock of the node in each slot, relative to virtual time. Default 1. */
  readonly clockRates?: readonly number[];
  /**
   * Whether the first client watches the wall clock for jumps. Its timer runs forever. Default
   * false.
   */
  readonly hasWallClock?: boolean;
  /** The virtual clock to use. Default: a new one that starts at 0. */
  readonly time?: VirtualTime;
  /** Called with a line of text for every event. */
  readonly trace?: ((line: string) => void) | undefined;
  /**
   * Whether to check the invariants at each step, which keeps a record of every log entry. Default
   * true.
   */
  readonly checksInvariants?: boolean;
  /** Records the run for the dashboard. */
  readonly probe?: Probe | undefined;
}
