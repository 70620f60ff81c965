/**
 * The format of `docs/internals/mutation-tests.json`, in which `npm run mutation` records the
 * results of balsa's mutation tests. Both `docs/internals/mutation-tests.md` and a chapter of
 * `balsa report` are generated from that file.
 *
 * A mutation test injects a known bug into a copy of balsa (a mutant) and checks that the simulator
 * catches it, either in a random run generated from a seed (swarm testing) or in a fixed scenario
 * written for that bug.
 */
import { readFileSync } from 'node:fs';
import { packageFile } from '../../built-file.ts';

export interface MutationScore {
  /** The maximum number of seeds that were run for each bug. */
  readonly seedsMax: number;
  readonly threads: number;
  /** How long the whole run took. */
  readonly minutes: number;
  readonly commit: string;
  /** The hardware and runtime, such as `2 cores of AMD EPYC, linux x64, Node.js v26.15.1`. */
  readonly machine: string;
  /** The total simulated time over all bugs. */
  readonly simulatedHours: number;
  readonly bugs: readonly ScoredBug[];
}

/**
 * A bug that was injected into a copy of balsa, and what caught it. The optional flags name the
 * simulator that ran its seeds; without one, it is plain `balsa sim`.
 */
export interface ScoredBug {
  /** The id of the bug's mutant. */
  readonly id: string;
  /**
   * The bug's number in the list of known Raft pitfalls (`test/mutation/pitfalls.ts`), if it is
   * listed.
   */
  readonly pitfall: number | null;
  readonly title: string;
  /** Where this bug has been seen in practice. */
  readonly seen: string;
  /** The first seed that violated an invariant, or `null` if none did. */
  readonly swarm: { readonly seed: number; readonly invariant: string } | null;
  /** The seeds ran with membership changes (`balsa sim --changes`). */
  readonly changes?: true;
  /** The seeds ran with `balsa sim --coordinator`. */
  readonly coordinator?: true;
  /** The seeds ran in the simulation of a store shared between processes. */
  readonly sharing?: true;
  /** The seeds ran in the simulation in `test/lab/sim/ownership/`. */
  readonly ownership?: true;
  /** The seeds ran in the simulation in `test/lab/sim/directories/`. */
  readonly directories?: true;
  /** The seeds ran in the simulation of the job queue. */
  readonly queue?: true;
  /** The seeds ran in the simulation of the cache. */
  readonly cache?: true;
  /** The seeds ran against the simulated etcd. */
  readonly etcd?: true;
  /** The seeds ran in the simulation that measures a cluster on a bad network. */
  readonly network?: true;
  /** The simulated time up to the first failing seed, or over all seeds if none failed. */
  readonly simulatedMinutes: number;
  /**
   * The result of the fixed scenario for this bug, or `null` if it has none. `invariant` is the
   * invariant that the scenario violated, if any.
   */
  readonly pinned: { readonly invariant: string | null } | null;
  /** The mechanism, if any, that compensates for the bug so that no invariant can be violated. */
  readonly safeguard: string | null;
  /** The commit at which this bug was measured again separately, after the full run. */
  readonly renewedAt?: string;
}

export const scoreFile: URL = packageFile('docs/internals/mutation-tests.json');

export function readScore(): MutationScore {
  return JSON.parse(readFileSync(scoreFile, 'utf8')) as MutationScore;
}

/** Whether the bug was detected, by either a random seed or its fixed scenario. */
export function isCaught({ swarm, pinned }: ScoredBug): boolean {
  return swarm !== null || typeof pinned?.invariant === 'string';
}

/**
 * Describes the command and machine that produced the score, with code in backticks. It refers to
 * the JSON file for commits, because each bug may have been measured at a different one.
 */
export function methodOf({ machine }: MutationScore): string {
  return `\`npm run mutation\` on ${machine}, at the commits recorded in docs/internals/mutation-tests.json`;
}
