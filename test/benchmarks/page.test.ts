/**
 * Tests how `balsa bench report` generates the benchmark page (docs/benchmarks.md), which has one
 * section per benchmark, and copies figures from that page into the README.
 */
import { readFile } from 'node:fs/promises';
import test from 'ava';
import { benchmarks, commandOf } from '../../benchmarks/catalogue.ts';
import type { Result } from '../../benchmarks/harness/benchmark.ts';
import { withReference } from '../../benchmarks/harness/ratio-row.ts';
import { defaultSections } from '../../benchmarks/report/default-sections.ts';
import { sectionOf, withSection } from '../../benchmarks/report/page.ts';
import { withSpeeds } from '../../benchmarks/report/readme.ts';
import { planOf } from '../../benchmarks/report/runs.ts';
import { sections } from '../../benchmarks/report/sections.ts';

const read = (path: string): Promise<string> =>
  readFile(new URL(`../../${path}`, import.meta.url), 'utf8');

/** Builds a `processes` or `queue` result from the speeds of balsa and Redis per measurement. */
function runOf(speeds: Record<string, readonly [number, number?]>): Result {
  const ratios = Object.entries(speeds).map(([what, [figure, theirs]]) => {
    return withReference({ what, unit: 'perSecond', figure }, 'redis', theirs);
  });
  return { ratios };
}

/** The text of a section that has one run of each example. */
function textOf(name: string, runs: Record<string, Result>): string {
  const measured = Object.entries(runs).map(([label, run]) => {
    return { label, command: `bench ${label}`, runs: [run] };
  });
  return sectionOf(sections.get(name), measured).text;
}

const emptyReadme = 'a\n<!-- speed -->\n<!-- end of speed -->\nb\n';

/** The page with a new section for a shared store. A run has the speeds of balsa and of Redis. */
async function pageWithSets(runs: Record<string, [number, number?][]>): Promise<string> {
  const measured = Object.entries(runs).map(([label, all]) => ({
    label,
    command: 'bench',
    runs: all.map((one) =>
      runOf({ 'sets a second, 1 in flight': one, 'sets a second, 64 in flight': one }),
    ),
  }));
  const { text } = sectionOf(sections.get('processes'), measured);
  return withSection(await read('docs/benchmarks.md'), text);
}

test('the README copies its ratios from the benchmark page instead of dividing one median by another', async (t) => {
  const page = await pageWithSets({
    '1 node': [[7_000, 2_000]],
    '3 nodes': [
      [100, 100],
      [200, 50],
      [300, 200],
    ],
  });

  const readme = withSpeeds(emptyReadme, page);

  t.regex(readme, /^\| on disk, 64 in flight \| [\d,]+ \| [\d.]+ .s \| [\d.]+ ms \|$/m);
  t.regex(readme, /balsa reaches 1\.50 times the throughput of Redis .* and 1\.50 times with 64/);
  t.regex(readme, /^a\n<!-- speed -->\n\n\|.* Node\.js v[\d.]+\n\n<!-- end of speed -->\nb\n$/s);
  t.true(readme.includes(`Node.js ${process.version}.`));
});

test('the README says which figures come from which machine, if there are several', async (t) => {
  const page = (await read('docs/benchmarks.md')).replaceAll(
    /^(Measured at .*?: ).*?(?=, Node)/gm,
    '$1A',
  );
  const mixed = page.replace(/: A(?=, Node.*`balsa bench etcd )/, ': B');

  t.regex(withSpeeds(emptyReadme, page), /^A, Node/m);
  t.regex(
    withSpeeds(emptyReadme, mixed),
    /^Hardware for the table, the empty state machine, CPU use and the Redis comparison: A, .*\nHardware for the etcd comparison: B, /m,
  );
});

test('the README is left unchanged if the benchmark page lacks the Redis results or a section', async (t) => {
  const pages = [await pageWithSets({ '1 node': [[5]], '3 nodes': [[5]] }), withSection('', '')];

  for (const page of pages) t.is(withSpeeds(emptyReadme, page), emptyReadme);
});

test('the speed table in the README matches docs/benchmarks.md', async (t) => {
  const [readme, page] = [await read('README.md'), await read('docs/benchmarks.md')];

  t.not(withSpeeds(emptyReadme, page), emptyReadme, 'the page has each figure');
  t.is(withSpeeds(readme, page), readme, 'balsa bench report renews both');
});

test('the section for a parameter sweep has a table row for each configuration, and a plot line for each number of calls in flight', (t) => {
  const point = (delayMs, outstanding, median) => ({
    config: { delayMs, outstanding },
    opsPerSecond: median,
    latencyMicros: { p50: 100, p99: 200 },
    spread: { opsPerSecond: { median, min: median, max: median } },
  });
  const points = [point(0, 1, 900), point(0, 64, 9_000), point(5, 1, 90), point(5, 64, 6_000)];

  const { text, plots } = sectionOf(sections.get('sweep'), [{ runs: [{ points }] }]);

  t.regex(text, /^\| 5 ms \| 64 \| 6,000 \| 100 µs \| 200 µs \|$/m);
  t.regex(plots['sweep.svg'], /64 in flight: 9,000 at 0 ms, 6,000 at 5 ms\./);
});

test('a section shows one-node and three-node results each next to their Redis results, followed by the commands that were run', (t) => {
  const speeds = (figure: number, theirs: number): Result =>
    runOf({ 'sets, 16 in flight': [1, 1], 'sets, 64 in flight': [figure, theirs] });

  const text = textOf('processes', { '1 node': speeds(200, 80), '3 nodes': speeds(50, 100) });

  t.deepEqual(text.match(/^\| [^-].*/gm), [
    '| measurement | 1 node | Redis | ratio | 3 nodes | Redis | ratio |',
    '| sets, 64 in flight | 200 | 80 | 2.50 | 50 | 100 | 0.50 |',
  ]);
  t.true(text.endsWith('. Run `bench 1 node` and `bench 3 nodes`.'));
});

test('another store is compared with in-memory balsa if it keeps its data in memory, and otherwise with balsa on disk', (t) => {
  const store = (name: string, micros: number) => {
    return { name, set: { micros, atOnceMs: 1 }, get: { micros: 1, atOnceMs: micros } };
  };
  const own = [store('balsa, 3 nodes in memory', 100), store('balsa, 3 nodes on disk', 500)];
  const stores = [...own, store('Map', 0.3), store('SQLite', 1_000), { name: 'lmdb (failed)' }];

  t.deepEqual(textOf('compare', { all: { stores } }).match(/^\| [^-].*/gm), [
    '| store | balsa | one set | one get | concurrent sets | concurrent gets |',
    '| Map | in memory | 0.003 | 1 | 1 | 0.003 |',
    '| SQLite | on disk | 2 | 1 | 1 | 2 |',
    '| lmdb (failed) | on disk |  |  |  |  |',
  ]);
});

test('a benchmark runs three times by default, the growth benchmark runs once, and --runs overrides both', (t) => {
  const runsOf = (runs?: number): number[] =>
    ['single', 'growth'].map((name) => planOf(sections.get(name), { runs }).runs);

  t.deepEqual(runsOf(), [3, 1]);
  t.deepEqual(runsOf(5), [5, 5]);
});

test('each benchmark either has a section by default or is listed at the end of the page', (t) => {
  const page = withSection('', '');

  for (const one of benchmarks) {
    t.not(page.includes(`| \`${commandOf(one)}\` |`), defaultSections.has(one.name), one.name);
  }
});

/** Builds a section as an earlier report would have written it. */
function section(name: string, origin: string): string {
  return `## ${sections.get(name)?.question}\n\n| 1 |\n\n${origin}`;
}

test('a new section replaces the one with the same title, and the other sections keep their order', (t) => {
  const [single, idle] = [section('single', 'Measured at a.'), section('idle', 'Measured at b.')];
  const renewed = section('single', 'Measured at c.');

  const page = withSection(withSection('', idle), single);

  t.true(page.includes(`\n\n${single}\n\n${idle}\n\n## What else`));
  t.is(withSection(page, renewed), page.replace(single, renewed));
});

test('an old section is dropped if it does not name the commit that was measured, or if its heading matches no benchmark', (t) => {
  const idle = section('idle', 'Measured at b.');
  const page = `# Benchmarks\n\n${section('single', '')}\n\n## Why?\n\nMeasured at a.\n`;

  t.is(withSection(page, idle), withSection('', idle));
});
