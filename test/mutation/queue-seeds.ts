/**
 * Provides `runSeeds` for job queue mutants: it runs queue programs in the simulator. This file
 * runs inside the mutated copy of the source (see copy.ts).
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { SeedsTask } from '../../src/lab/sim/simulation.ts';
import { simulate } from '../../src/lab/test/index.ts';
import { faults, programs } from '../features/queue/programs.ts';
import { runEmbedded } from '../generated/embedded.ts';
import { queueProgram } from '../generated/queue/program.ts';
import { cases } from './queue-cases.ts';

/** The result of one seed, for `hunt()`. The invariant is the title of the program that failed. */
interface Report {
  readonly seed: number;
  readonly counts: { simulatedMs: number };
  readonly violation?: { readonly invariant: string; readonly text: string };
}

/** A virtual time limit for a program that waits for a lost job. It expires before `stepsMax`. */
const stuckMs = 7 * 86_400_000;

/** The programs to run for each seed. Each one adds to the simulated time. */
const runs = [
  ...Object.entries(programs).map(([title, program]) => [title, written(program, faults)]),
  ...Object.entries(cases).map(([title, program]) => [title, written(program, [])]),
  ['a generated program makes progress, and fits the model', generated],
];

function written(program, faults) {
  return (seed: number, counts: Report['counts']) =>
    simulate({ seed, faults, shrink: false }, async (sim) => {
      const startMs = Date.now();
      const running = program(sim).finally(() => {
        counts.simulatedMs += Date.now() - startMs;
      });
      await Promise.race([running, sleep(stuckMs).then(() => assert.fail('it never ends'))]);
    });
}

async function generated(seed: number, counts: Report['counts']): Promise<void> {
  const { round } = await runEmbedded({ seed, rounds: 40, program: queueProgram });
  counts.simulatedMs += round.beginMs;
}

/** Stops at the first seed that fails. */
export async function runSeeds({ firstSeed, count }: SeedsTask): Promise<Report[]> {
  const reports: Report[] = [];
  for (let seed = firstSeed; seed < firstSeed + count && !reports.at(-1)?.violation; seed += 1) {
    reports.push(await runPrograms(seed));
  }
  return reports;
}

async function runPrograms(seed: number): Promise<Report> {
  const counts = { simulatedMs: 0 };
  for (const [invariant, run] of runs) {
    try {
      await run(seed, counts);
    } catch (error) {
      if (error.code !== 'RAFT_SIMULATION_FAILED') throw error;
      return { seed, counts, violation: { invariant, text: error.message } };
    }
  }
  return { seed, counts };
}
