/** A bug of the past, as a change of the compiled sources that brings it back. */

import type { Scenario } from '../../src/lab/sim/scenario.js';

/** Replaces a piece of a compiled file, which stands there exactly once. */
export interface Edit {
  /** Under dist/src. */
  readonly file: string;
  readonly find: string;
  readonly replace: string;
}

export interface Mutant {
  /** Kebab-case; names its copy of the sources. */
  readonly id: string;
  /** Counted from 1, in `pitfalls`. Absent: a bug that is in none of them. */
  readonly pitfall?: number;
  /** What goes wrong. */
  readonly title: string;
  /** Where it was seen. */
  readonly seen: string;
  readonly edits: readonly Edit[];
  /** The seeds of `balsa sim --changes` look for it. Default: the ordinary ones. */
  readonly changes?: true;
  /** The seeds of `balsa sim --coordinator` look for it. */
  readonly coordinator?: true;
  /** The seeds of a shared store look for it. */
  readonly sharing?: true;
  /** The seeds of `test/lab/sim/ownership/` look for it. */
  readonly ownership?: true;
  /** The seeds of `test/lab/sim/directories/` look for it. */
  readonly directories?: true;
  /** The seeds of the job queue look for it (`queue-seeds.ts`). */
  readonly queue?: true;
  /** The seeds of the cache look for it (`cache-seeds.ts`). */
  readonly cache?: true;
  /** The seeds of the simulated etcd look for it (`etcd-seeds.ts`). */
  readonly etcd?: true;
  /** The seeds for bad networks look for it (`network-seeds.ts`). */
  readonly network?: true;
  /** Why neither a seed nor a scenario may show it: another safeguard makes up for it. */
  readonly safeguard?: string;
  /** Shows the bug where random search takes long to reach it. */
  readonly scenario?: Scenario;
}
