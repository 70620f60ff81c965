/**
 * Formats a failing simulator scenario for `balsa sim shrink`, in two forms: the source of a
 * regression test, and a condensed timeline of the events that led to the invariant violation.
 */
import type { Scenario } from './scenario.ts';
import { runScenario } from './simulation.ts';
import type { Violation } from './world.ts';

/**
 * Returns the source of an ava test for `test/lab/sim/` that fails as long as the scenario violates
 * an invariant. `seed` is the seed from which the scenario was generated, before it was shrunk.
 */
export function testSource(seed: number, scenario: Scenario, violation: Violation): string {
  const { invariant, text } = violation;
  const lines = [
    "import test from 'ava';",
    "import type { Scenario } from '../../../src/lab/sim/scenario.ts';",
    "import { runScenario } from '../../../src/lab/sim/simulation.ts';",
    '',
    `// Violated the invariant '${invariant}': ${text.replace(/\s+/g, ' ')}`,
    `const scenario: Scenario = ${JSON.stringify(scenario, undefined, 2)};`,
    '',
    `test('the shrunk scenario of seed ${seed} violates no invariant', async (t) => {`,
    '  const { violation } = await runScenario(scenario);',
    '',
    '  t.is(violation, undefined);',
    '});',
  ];
  return `${lines.join('\n')}\n`;
}

/** How many of the last trace lines before the violation are kept, not counting routine ones. */
const tailMax = 60;

/**
 * Runs the scenario and returns a timeline of what led to the violation. The timeline contains
 * every fault, call, vote, leader change and membership change, the last lines of everything else,
 * and the final state of each node.
 */
export async function timelineOf(seed: number, scenario: Scenario): Promise<string> {
  const lines: string[] = [];
  const { violation } = await runScenario(scenario, { trace: (line) => lines.push(line) });
  const violated = lines.findIndex((line) => line.includes('  violation: '));
  const end = violated < 0 ? lines.length : violated;
  const tail = lines.slice(0, end).filter((line) => !isRoutine(line));
  const isLast = new Set(tail.slice(-tailMax));
  const kept = lines.filter((line, at) => at >= end || isLast.has(line) || isLandmark(line));
  const { nodes, clients, faults, operations } = scenario;
  const head = [
    `Timeline of seed ${seed} after shrinking (nodes: ${nodes}, clients: ${clients}, ` +
      `faults: ${faults.length}, calls: ${operations.length})`,
    violation === undefined
      ? 'No invariant was violated.'
      : `Violated the invariant '${violation.invariant}': ${violation.text}`,
    'Times are virtual, in ms. "n1 > n2" is a message from n1 arriving at n2, and "entries=[2]" means',
    'two entries. Only election messages and the last non-routine messages of the run are shown.',
    '',
  ];
  return `${[...head, ...kept].join('\n')}\n`;
}

/**
 * Whether a trace line is always kept: a fault, a call, an event of a node or an election message.
 */
function isLandmark(line: string): boolean {
  const pattern = /^\s*[\d.]+ {2}(?:fault|\{"process"|n\d+ [a-z]|n\d+ > n\d+ {2}(\S+))/;
  const found = pattern.exec(line);
  if (found === null) return false;
  return found[1] === undefined || /^(?:pre-vote|request-vote|timeout-now)/.test(found[1]);
}

/**
 * Whether a trace line is routine: a response to a client that is looking for the leader while none
 * is known, or a heartbeat that no read is waiting for.
 */
function isRoutine(line: string): boolean {
  return /> client \d+ {2}(?:refusal|leader-hint)|\bheartbeat(?:-response)? .* readId=0 /.test(
    line,
  );
}
