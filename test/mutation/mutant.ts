/** Defines the `Mutant` type: a known bug, described as edits that inject it into the source. */

import type { Scenario } from '../../src/lab/sim/scenario.ts';

/** A text replacement in a source file. `find` must occur there exactly once. */
export interface Edit {
  /** The path relative to src/. */
  readonly file: string;
  readonly find: string;
  readonly replace: string;
}

export interface Mutant {
  /** A kebab-case name, which is also the name of the mutated copy. */
  readonly id: string;
  /** The bug's category, as a 1-based index into `pitfalls`. Omitted if none applies. */
  readonly pitfall?: number;
  /** What goes wrong. */
  readonly title: string;
  /** The projects or releases in which the bug occurred. */
  readonly seen: string;
  readonly edits: readonly Edit[];
  /** Search with `balsa sim --changes`. By default, plain `balsa sim` is used. */
  readonly changes?: true;
  /** Search with `balsa sim --coordinator`. */
  readonly coordinator?: true;
  /** Search with the shared store simulation. */
  readonly sharing?: true;
  /** Search with the simulation in `test/lab/sim/ownership/`. */
  readonly ownership?: true;
  /** Search with the simulation in `test/lab/sim/directories/`. */
  readonly directories?: true;
  /** Search with the job queue simulation (`queue-seeds.ts`). */
  readonly queue?: true;
  /** Search with the cache simulation (`cache-seeds.ts`). */
  readonly cache?: true;
  /** Search with the simulated etcd (`etcd-seeds.ts`). */
  readonly etcd?: true;
  /** Search with the simulation of bad networks (`network-seeds.ts`). */
  readonly network?: true;
  /** The safeguard that masks this bug, which explains why no seed or scenario may detect it. */
  readonly safeguard?: string;
  /** A pinned (scripted) scenario that triggers the bug, if random seeds rarely do. */
  readonly scenario?: Scenario;
}
