/** The programs of examples/mistakes, and the assertion that finds the mistake of each. */
import type { ExecutionContext } from 'ava';
import { simulate } from '../../../../src/lab/test/index.js';
import { simulateEach } from '../many-seeds.js';

export const assertions = {
  'lost-update': 'a user is missing from the room',
  'unfenced-lock': 'an old report has replaced a newer one',
  'blind-retry': 'a payment was not counted exactly once',
  'watch-gap': 'the cache has missed a flag',
  'ignored-compaction': 'the cache has missed a flag',
  'two-leaders': 'there were two leaders at once',
  'lapsed-registration': 'the service runs, and is not registered',
  'split-write': 'the stock does not match the orders',
  'forgotten-field': `in the state machine 'tickets', snapshot lacks a part of the state, or restore does not bring it back`,
  'late-check': `in the state machine 'stock', apply changes the state and then throws`,
} as const;

/** `simulate` names these itself. Their `wrong` and `right` are values of its option `machines`. */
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
  const failure = simulateProgram(name, { seeds: 200 });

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
