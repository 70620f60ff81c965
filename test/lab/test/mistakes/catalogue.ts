/** The programs of examples/mistakes, and the assertion that finds the mistake of each. */
import type { ExecutionContext } from 'ava';
import { simulate } from '../../../../src/lab/test/index.js';

export const assertions = {
  'lost-update': 'a user is missing from the room',
  'unfenced-lock': 'an old report has replaced a newer one',
  'blind-retry': 'a payment was not counted exactly once',
  'watch-gap': 'the cache has missed a flag',
  'ignored-compaction': 'the cache has missed a flag',
  'two-leaders': 'there were two leaders at once',
  'lapsed-registration': 'the service runs, and is not registered',
  'split-write': 'the stock does not match the orders',
} as const;

export type Mistake = keyof typeof assertions;

export const mistakes = Object.keys(assertions) as Mistake[];

/** Runs the test of a program, with default options apart from these. */
export async function simulateProgram(name: Mistake, which: 'wrong' | 'right', options: object) {
  const example = await import(`../../../../examples/mistakes/${name}.js`);
  return await simulate(options, (sim) => example.check(sim, example[which]));
}

export async function isFound(t: ExecutionContext, name: Mistake): Promise<void> {
  const failure = simulateProgram(name, 'wrong', { seeds: 200 });

  const { cause } = await t.throwsAsync(failure, { code: 'RAFT_SIMULATION_FAILED' });

  t.like(cause, { code: 'ERR_ASSERTION' });
  t.is(cause.message.split('\n')[0], assertions[name]);
}

export async function isCleared(t: ExecutionContext, name: Mistake, count: number): Promise<void> {
  const { seeds, faults } = await simulateProgram(name, 'right', { seeds: count });

  t.is(seeds, count);
  t.true(Object.values(faults).some((times) => times > 0));
}
