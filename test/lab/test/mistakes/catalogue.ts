/**
 * Lists the buggy programs in examples/mistakes with the failure that each must produce, and
 * provides functions that run them and their corrected versions.
 */
import type { ExecutionContext } from 'ava';
import { simulate } from '../../../../src/lab/test/index.ts';
import { simulateEach } from '../many-seeds.ts';

export const assertions = {
  'lost-update': 'A user who joined is missing from the room.',
  'unfenced-lock': 'An old report overwrote a newer one.',
  'blind-retry': 'A payment was not counted exactly once.',
  'watch-gap': 'The cache missed a flag that is in the store.',
  'ignored-compaction': 'The cache missed a flag that is in the store.',
  'two-leaders': 'There were two leaders at the same time.',
  'lapsed-registration': 'The service is running but is not registered.',
  'split-write': 'The stock does not match the orders.',
  'forgotten-field': `The state machine 'tickets' has a bug: snapshot() omits part of the state, or restore() does not load it.`,
  'late-check': `The state machine 'stock' has a bug: apply() changes the state and then throws.`,
} as const;

/**
 * The state machine bugs, which `simulate` detects without an assertion. Their `wrong` and `right`
 * exports are values for its `machines` option.
 */
export const ofMachines = ['forgotten-field', 'late-check'];

export type Mistake = keyof typeof assertions;

export const mistakes = Object.keys(assertions) as Mistake[];

const exampleOf = (name: Mistake) => import(`../../../../examples/mistakes/${name}.js`);

/** Runs the test of a wrong program, with default options apart from these. */
export async function simulateProgram(name: Mistake, options: object) {
  const example = await exampleOf(name);
  const machines = ofMachines.includes(name) ? example.wrong : {};
  return await simulate({ ...options, machines }, (sim) => example.check(sim, example.wrong));
}

export async function isFound(t: ExecutionContext, name: Mistake): Promise<void> {
  const failure = simulateProgram(name, { seeds: 50 });

  const { cause } = await t.throwsAsync(failure, { code: 'RAFT_SIMULATION_FAILED' });

  t.like(cause, { code: ofMachines.includes(name) ? 'RAFT_BROKEN_INVARIANT' : 'ERR_ASSERTION' });
  t.is(cause.message.split('\n')[0], assertions[name]);
}

export async function isCleared(
  t: ExecutionContext,
  name: Mistake,
  seeds: readonly number[],
): Promise<void> {
  const { check, right } = await exampleOf(name);
  const machines = ofMachines.includes(name) ? right : {};

  const report = await simulateEach({ seeds, machines }, (sim) => check(sim, right));

  t.is(report.seeds, seeds.length);
  t.true(Object.values(report.faults).some((times) => times > 0));
}
