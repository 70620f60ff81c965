import { readFile } from 'node:fs/promises';
import test from 'ava';
import { benchmarks } from '../../benchmarks/catalogue.js';
import { benchmark, type Result } from '../../benchmarks/harness/benchmark.js';
import { withFigures, withSection } from '../../benchmarks/report/page.js';
import { ms } from '../../src/format/figures.js';
import { withoutEmpty } from '../../src/format/table.js';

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

test('a run has its rows, without the columns that have nothing to say', (t) => {
  const table = withoutEmpty(record.table([runOf(10, 20)]));

  t.deepEqual(table.head, ['place', 'took', 'twice']);
  t.deepEqual(table.rows, [
    ['place 0', '10 ms', '20.0'],
    ['place 1', '20 ms', '40.0'],
  ]);
});

test('the rows of several runs are joined: medians, and the range where that is asked for', (t) => {
  const { rows } = record.table([runOf(10, 1), runOf(30, 2), runOf(20, 3)]);

  t.deepEqual(rows, [
    ['place 0', '20 ms (10 ms–30 ms)', '40.0', ''],
    ['place 1', '2.0 ms (1.0 ms–3.0 ms)', '4.0', ''],
  ]);
});

test('of texts that differ between runs, a cell has the most frequent one', (t) => {
  const runs = ['log', 'snapshot', 'snapshot'].map((name) => ({ places: [{ name, tookMs: 1 }] }));

  t.is(record.table(runs).rows[0]?.[0], 'snapshot');
});

test('a benchmark has a name of its own, an example, and options that its commands name', (t) => {
  t.is(new Set(benchmarks.map(({ name }) => name)).size, benchmarks.length);
  for (const { name, examples } of benchmarks) t.true(Object.keys(examples).length > 0, name);
});

test('the README has the table of one example between its marks', async (t) => {
  const [before, after] = ['a\n<!-- figures -->\n', '<!-- end of figures -->\nb\n'];
  const example = { label: '9 calls', command: 'balsa bench x', runs: [runOf(10)] };

  const written = withFigures(`${before}old\n${after}`, record, example);

  const table = '| place | took | twice |\n| --- | ---: | ---: |\n| place 0 | 10 ms | 20.0 |';
  t.true(written.startsWith(`${before}\n${table}\n\n\`balsa bench x\`, with 9 calls, on `));
  t.true(written.endsWith(`.\n\n${after}`));
  t.is(withFigures('a', record, example), 'a');
  const readme = await readFile(new URL('../../../README.md', import.meta.url), 'utf8');
  t.not(withFigures(readme, record, example), readme);
});

test('every row of figures in the README stands in docs/benchmarks.md, too', async (t) => {
  const read = async (path: string): Promise<string> =>
    (await readFile(new URL(`../../../${path}`, import.meta.url), 'utf8')).replaceAll(/ +/g, ' ');
  const [readme, page] = [await read('README.md'), await read('docs/benchmarks.md')];

  const [, figures = ''] = readme.split(/<!-- (?:end of )?figures -->/);
  const rows = figures.split('\n').filter((line) => /^\| [^-]/.test(line));

  t.true(rows.length > 2);
  const stale = rows.filter((row) => !page.includes(row));
  t.deepEqual(stale, [], 'balsa bench report compare renews both');
});

/** A section of this benchmark, as an earlier report left it. */
function section(name: string, origin: string): string {
  return `## ${benchmarks.find((one) => one.name === name)?.question}\n\n| 1 |\n\n${origin}`;
}

test('a section replaces the one with its title, and the others stay in their order', (t) => {
  const [single, idle] = [section('single', 'Measured at a.'), section('idle', 'Measured at b.')];
  const renewed = section('single', 'Measured at c.');

  const page = withSection(withSection('', idle), single);

  t.true(page.endsWith(`\n\n${single}\n\n${idle}\n`));
  t.is(withSection(page, renewed), page.replace(single, renewed));
});

test('a section goes if it names no commit, or if no benchmark asks its question', (t) => {
  const idle = section('idle', 'Measured at b.');
  const page = `# Benchmarks\n\n${section('single', '')}\n\n## Why?\n\nMeasured at a.\n`;

  t.is(withSection(page, idle), withSection('', idle));
});
