/**
 * Formats the results of `balsa chi batch`, which runs each chistributed test script (`.chi`) in a
 * directory many times. The formats are a text table for people, and JSON, TAP and JUnit XML for
 * other tools.
 */
import { fixed } from '../../base/format/figures.ts';
import { escaped as xml } from '../../base/format/markup.ts';
import { spreadOf } from '../../base/format/spread.ts';
import { alignedLines } from '../../base/format/table.ts';
import type { CheckedRun } from './batch-run.ts';

/** Aggregates the runs of each script, sorted by script name. */
function outcomesOf(runs: readonly CheckedRun[]) {
  const names = [...new Set(runs.map(({ script }) => script.name))].sort();
  return names.map((name) => {
    const own = runs.filter(({ script }) => script.name === name);
    const ended = own.flatMap(({ run }) => run ?? []);
    const times = spreadOf(own.map(({ durationMs }) => durationMs));
    const failed = own.filter(({ failure }) => failure !== undefined).length;
    return {
      name,
      hasExpectation: own[0]?.script.expectation !== undefined,
      runs: own.length,
      passed: own.length - failed,
      failed,
      /** The number of distinct standard outputs among the runs. */
      transcripts: new Set(ended.map(({ stdout }) => stdout)).size,
      /** The minimum and maximum number of `ERROR: …` lines in a run. */
      errors: rangeOf(ended.map(({ stdout }) => stdout.match(/^ERROR: /gm)?.length ?? 0)),
      /** The minimum and maximum number of elections won in a run. */
      elections: rangeOf(ended.map(({ elections }) => elections)),
      medianMs: Math.round(times.median),
      maxMs: Math.round(times.max),
    };
  });
}

type Range = ReturnType<typeof rangeOf>;

function rangeOf(values: readonly number[]) {
  return values.length === 0
    ? { min: 0, max: 0 }
    : { min: Math.min(...values), max: Math.max(...values) };
}

/**
 * Formats a table with one row per script, followed by each failed run with its reason and seed.
 */
export function batchText(runs: readonly CheckedRun[]): string {
  const head = ['script', 'runs', 'passed', 'transcripts', 'errors', 'elections', 'median', 'max'];
  const rows = outcomesOf(runs).map((outcome) => [
    outcome.hasExpectation ? outcome.name : `${outcome.name} (no .expected file)`,
    String(outcome.runs),
    String(outcome.passed),
    String(outcome.transcripts),
    shown(outcome.errors),
    shown(outcome.elections),
    `${fixed(outcome.medianMs / 1_000, 2)} s`,
    `${fixed(outcome.maxMs / 1_000, 2)} s`,
  ]);
  const failures = failedRuns(runs).map((run) => `${titleOf(run)}: ${run.failure}`);
  const lines = alignedLines({ head, rows });
  return `${[...lines, ...(failures.length === 0 ? [] : ['', ...failures])].join('\n')}\n`;
}

function shown({ min, max }: Range): string {
  return min === max ? String(min) : `${min}–${max}`;
}

export function batchJson(runs: readonly CheckedRun[]): string {
  const failures = failedRuns(runs).map(({ script, number, failure, run }) => {
    return { script: script.name, run: number, seed: run?.seed, failure };
  });
  const passed = runs.length - failures.length;
  const scripts = outcomesOf(runs);
  return `${JSON.stringify({ passed, failed: failures.length, scripts, failures })}\n`;
}

/** Formats the runs as version 14 of the Test Anything Protocol, with one test point per run. */
export function batchTap(runs: readonly CheckedRun[]): string {
  const lines = ['TAP version 14', `1..${runs.length}`];
  for (const [at, run] of inOrder(runs).entries()) {
    const isOk = run.failure === undefined;
    lines.push(`${isOk ? 'ok' : 'not ok'} ${at + 1} - ${titleOf(run)}`);
    if (!isOk) lines.push('  ---', `  message: ${JSON.stringify(run.failure)}`, '  ...');
  }
  return `${lines.join('\n')}\n`;
}

/** Formats the runs as JUnit XML for CI systems, with one test suite per script. */
export function batchJunit(runs: readonly CheckedRun[]): string {
  const failed = failedRuns(runs).length;
  const lines = [
    '<?xml version="1.0" encoding="UTF-8"?>',
    `<testsuites name="balsa chi batch" tests="${runs.length}" failures="${failed}">`,
  ];
  for (const { name, runs: tests, failed: failures } of outcomesOf(runs)) {
    const attributes = `name="${xml(name)}" tests="${tests}" failures="${failures}"`;
    lines.push(`  <testsuite ${attributes}>`);
    const own = inOrder(runs).filter(({ script }) => script.name === name);
    for (const run of own) lines.push(...testCase(name, run));
    lines.push('  </testsuite>');
  }
  return `${[...lines, '</testsuites>'].join('\n')}\n`;
}

function testCase(name: string, run: CheckedRun): string[] {
  const time = (run.durationMs / 1_000).toFixed(3);
  const head = `<testcase classname="${xml(name)}" name="${xml(titleOf(run))}" time="${time}"`;
  if (run.failure === undefined) return [`    ${head}/>`];
  return [
    `    ${head}>`,
    `      <failure message="${xml(run.failure)}"/>`,
    `      <system-out>${xml(run.run?.stdout ?? '')}</system-out>`,
    `      <system-err>${xml(run.run?.stderr ?? '')}</system-err>`,
    '    </testcase>',
  ];
}

function titleOf({ script, number, run }: CheckedRun): string {
  const seed = run?.seed === undefined ? '' : ` (seed ${run.seed})`;
  return `${script.name}, run ${number}${seed}`;
}

function failedRuns(runs: readonly CheckedRun[]): CheckedRun[] {
  return inOrder(runs).filter(({ failure }) => failure !== undefined);
}

function inOrder(runs: readonly CheckedRun[]): CheckedRun[] {
  return [...runs].sort(
    (one, other) => one.number - other.number || (one.script.name < other.script.name ? -1 : 1),
  );
}
