/**
 * The score of the mutation tests, as `npm run mutation` records it in docs/mutation-tests.json. The page
 * docs/mutation-tests.md and a chapter of the report are made of it.
 */
import { readFileSync } from 'node:fs';
import { builtFile } from '../../built-file.js';

export interface MutationScore {
  /** So many seeds were run for each bug, at most. */
  readonly seedsMax: number;
  readonly threads: number;
  /** How long it took. */
  readonly minutes: number;
  readonly commit: string;
  /** `2 cores of AMD EPYC, linux x64, Node.js v20.20.2`. */
  readonly machine: string;
  /** Of all bugs together. */
  readonly simulatedHours: number;
  readonly bugs: readonly ScoredBug[];
}

/** A bug that was put into a copy of balsa, and what caught it. */
export interface ScoredBug {
  /** Of its mutant. */
  readonly id: string;
  readonly pitfall: number | null;
  readonly title: string;
  /** Where it was seen. */
  readonly seen: string;
  /** The first seed that broke an invariant. `null`: none did. */
  readonly swarm: { readonly seed: number; readonly invariant: string } | null;
  /** The seeds are those of `balsa sim --changes`. */
  readonly changes?: true;
  /** The seeds are those of `balsa sim --coordinator`. */
  readonly coordinator?: true;
  /** The seeds are those of a shared store. */
  readonly sharing?: true;
  /** The seeds are those of `test/lab/sim/ownership/`. */
  readonly ownership?: true;
  /** The seeds are those of `test/lab/sim/directories/`. */
  readonly directories?: true;
  /** The seeds are those of the job queue. */
  readonly queue?: true;
  /** The seeds are those of the cache. */
  readonly cache?: true;
  /** The seeds are those of the simulated etcd. */
  readonly etcd?: true;
  /** The seeds are those that measure a cluster on a bad network. */
  readonly network?: true;
  /** Until that seed, or else of all seeds. */
  readonly simulatedMinutes: number;
  /** What the scenario of this bug broke, if anything. `null`: it has no scenario. */
  readonly pinned: { readonly invariant: string | null } | null;
  /** What makes up for the bug, so that nothing can break. */
  readonly safeguard: string | null;
  /** The commit at which it was measured alone, after the others. */
  readonly renewedAt?: string;
}

export const scoreFile: URL = builtFile('../docs/mutation-tests.json');

export function readScore(): MutationScore {
  return JSON.parse(readFileSync(scoreFile, 'utf8')) as MutationScore;
}

/** Whether a seed or its scenario breaks an invariant. */
export function isCaught({ swarm, pinned }: ScoredBug): boolean {
  return swarm !== null || typeof pinned?.invariant === 'string';
}

/** The command and the machine. Code stands between backticks. Each bug may have its own commit. */
export function methodOf({ machine }: MutationScore): string {
  return `\`npm run mutation\` on ${machine}; docs/mutation-tests.json has the commits`;
}
