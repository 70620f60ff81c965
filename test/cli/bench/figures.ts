/** Assertions that apply to the JSON result of every benchmark. */
import type { ExecutionContext } from 'ava';
import type { Benchmark } from '../../../benchmarks/harness/benchmark.ts';
import type { Ended } from '../balsa.ts';

export function missing(names: string, part: object): string[] {
  return names.split(' ').filter((name) => !(name in part));
}

/** Asserts that a `--json` run succeeded and reported its options and valid figures. */
export function checkFigures(t: ExecutionContext, benchmark: Benchmark, ended: Ended): void {
  t.like(ended, { exitCode: 0, stderr: '' });
  const report = JSON.parse(ended.stdout);
  if (report.skipped !== undefined) return;
  const settings = Object.entries(benchmark.options);
  const names = settings.flatMap(([name, one]) => (one.default === undefined ? [] : name));
  t.deepEqual(missing(['seed', ...names].join(' '), report.config), []);
  const { rows } = benchmark.table([report]);
  t.true(rows.length > 0);
  // The head of docs/benchmarks.md relies on `readsBack`.
  t.is(ended.stdout.includes('"verified":'), benchmark.readsBack === true);
  t.notRegex(rows.flat().join(' '), /NaN|undefined|Infinity|∞/);
}
