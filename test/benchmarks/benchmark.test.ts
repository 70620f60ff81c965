/**
 * Tests how the results of a benchmark's runs are turned into a table, and that every benchmark is
 * declared properly.
 */
import test from 'ava';
import { benchmarks } from '../../benchmarks/catalogue.ts';
import { benchmark, type Result } from '../../benchmarks/harness/benchmark.ts';
import { ms } from '../../src/base/format/figures.ts';
import { withoutEmpty } from '../../src/base/format/table.ts';

const record = benchmark({
  ...{ name: 'x', question: 'How long?', method: '', examples: {}, tiny: '', options: {} },
  run: async () => ({ places: [{ name: 'here', tookMs: 1, lost: undefined }] }),
  rows: ({ places }) => places,
  columns: [
    { head: 'place', of: ({ name }) => name },
    { head: 'took', show: ms, hasRange: true, of: ({ tookMs }) => tookMs },
    { head: 'twice', digits: 1, of: ({ tookMs }) => 2 * tookMs },
    { head: 'lost', of: ({ lost }) => lost },
  ],
});

const runOf = (...times: readonly number[]): Result => ({
  places: times.map((tookMs, at) => ({ name: `place ${at}`, tookMs })),
});

test('the table of a single run has one row per result and omits empty columns', (t) => {
  const table = withoutEmpty(record.table([runOf(10, 20)]));

  t.deepEqual(table.head, ['place', 'took', 'twice']);
  t.deepEqual(table.rows, [
    ['place 0', '10 ms', '20.0'],
    ['place 1', '20 ms', '40.0'],
  ]);
});

test('the table of several runs shows medians, plus the range in columns that set hasRange', (t) => {
  const { rows } = record.table([runOf(10, 1), runOf(30, 2), runOf(20, 3)]);

  t.deepEqual(rows, [
    ['place 0', '20 ms (10 ms–30 ms)', '40.0', ''],
    ['place 1', '2.0 ms (1.0 ms–3.0 ms)', '4.0', ''],
  ]);
});

test('if a text cell differs between runs, the table shows the most frequent text', (t) => {
  const runs = ['log', 'snapshot', 'snapshot'].map((name) => ({ places: [{ name, tookMs: 1 }] }));

  t.is(record.table(runs).rows[0]?.[0], 'snapshot');
});

test('every benchmark has a unique name and at least one example command', (t) => {
  t.is(new Set(benchmarks.map(({ name }) => name)).size, benchmarks.length);
  for (const { name, examples } of benchmarks) t.true(Object.keys(examples).length > 0, name);
});
