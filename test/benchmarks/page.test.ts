import { readFile } from 'node:fs/promises';
import test from 'ava';
import { benchmarks, commandOf } from '../../benchmarks/catalogue.js';
import type { Result } from '../../benchmarks/harness/benchmark.js';
import { beside } from '../../benchmarks/harness/ratio-row.js';
import { defaultSections } from '../../benchmarks/report/default-sections.js';
import { sectionOf, withSection } from '../../benchmarks/report/page.js';
import { speedsIn, withSpeeds } from '../../benchmarks/report/readme.js';
import { planOf } from '../../benchmarks/report/runs.js';
import { sections } from '../../benchmarks/report/sections.js';

const read = (path: string): Promise<string> =>
  readFile(new URL(`../../../${path}`, import.meta.url), 'utf8');

/** A run of `processes` or `queue`: by `what`, the speed of balsa and that of Redis. */
function runOf(speeds: Record<string, readonly [number, number?]>): Result {
  const ratios = Object.entries(speeds).map(([what, [figure, theirs]]) => {
    return beside({ what, unit: 'perSecond', figure }, 'redis', theirs);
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

test('the README gets the medians of the rows that were measured, and keeps the others', (t) => {
  const empty = 'a\n<!-- speed -->\n<!-- end of speed -->\nb\n';
  const jobs = [runOf({ 'jobs a second, 4 × 2': [7, 8], 'commits for a job, 4 × 2': [1, 1] })];
  const sets = (...all: number[]): Result[] =>
    all.map((figure) => runOf({ 'sets a second, 1 in flight': [figure, 2 * figure] }));

  const readme = [jobs, sets(1), sets(900, 500, 100)].reduce(withSpeeds, empty);

  t.deepEqual(speedsIn(readme), [
    ['sets, one at a time', '500', '1,000'],
    ['jobs, 8 at a time (Redis: BullMQ)', '7', '8'],
  ]);
  t.regex(readme, /^a\n<!-- speed -->\n\n\|.* Node\.js v[\d.]+\n\n<!-- end of speed -->\nb\n$/s);
});

test('the README stays as it is without Redis, and after another benchmark', async (t) => {
  const readme = await read('README.md');

  t.is(withSpeeds(readme, [runOf({ 'sets a second, 1 in flight': [5] })]), readme);
  t.is(withSpeeds(readme, [{ stores: [] }]), readme);
});

test('the two figures of each row of the README stand in a row of docs/benchmarks.md', async (t) => {
  const rows = speedsIn(await read('README.md'));
  const lines = (await read('docs/benchmarks.md')).split('\n');

  const stale = rows.filter(([, ...figures]) => {
    return !lines.some((line) => figures.every((figure) => line.includes(` ${figure} |`)));
  });

  t.is(rows.length, 6);
  t.deepEqual(stale, [], 'balsa bench report processes queue renews both');
});

test('one node stands beside three as a ratio, and the commands stand below the table', (t) => {
  const speeds = (figure: number): Result =>
    runOf({ 'sets, 16 in flight': [1, 1], 'sets, 64 in flight': [figure, 100] });

  const text = textOf('processes', { '3 nodes': speeds(50), '1 node': speeds(200) });

  t.deepEqual(text.match(/^\| [^-].*/gm), [
    '| what | 3 nodes | Redis | ratio | ratio with 1 node |',
    '| sets, 64 in flight | 50 | 100 | 0.50 | 2.00 |',
  ]);
  t.true(text.endsWith('. Run `bench 3 nodes` and `bench 1 node`.'));
});

test('another store is compared with balsa in memory or on disk, whichever it is itself', (t) => {
  const store = (name: string, micros: number) => {
    return { name, set: { micros, atOnceMs: 1 }, get: { micros: 1, atOnceMs: micros } };
  };
  const own = [store('balsa, 3 nodes in memory', 100), store('balsa, 3 nodes on disk', 500)];
  const stores = [...own, store('Map', 0.3), store('SQLite', 1_000), { name: 'lmdb (failed)' }];

  t.deepEqual(textOf('compare', { all: { stores } }).match(/^\| [^-].*/gm), [
    '| store | balsa | one set | one get | sets at once | gets at once |',
    '| Map | in memory | 0.003 | 1 | 1 | 0.003 |',
    '| SQLite | on disk | 2 | 1 | 1 | 2 |',
    '| lmdb (failed) | on disk |  |  |  |  |',
  ]);
});

test('a section has three runs, a steady one has one, and --runs holds for both', (t) => {
  const runsOf = (runs?: number): number[] =>
    ['single', 'growth'].map((name) => planOf(sections.get(name), { runs }).runs);

  t.deepEqual(runsOf(), [3, 1]);
  t.deepEqual(runsOf(5), [5, 5]);
});

test('each benchmark has a default section, or stands in the list at the end of the page', (t) => {
  const page = withSection('', '');

  for (const one of benchmarks) {
    t.not(page.includes(`| \`${commandOf(one)}\` |`), defaultSections.has(one.name), one.name);
  }
});

/** A section as an earlier report left it. */
function section(name: string, origin: string): string {
  return `## ${sections.get(name)?.question}\n\n| 1 |\n\n${origin}`;
}

test('a section replaces the one with its title, and the others stay in their order', (t) => {
  const [single, idle] = [section('single', 'Measured at a.'), section('idle', 'Measured at b.')];
  const renewed = section('single', 'Measured at c.');

  const page = withSection(withSection('', idle), single);

  t.true(page.includes(`\n\n${single}\n\n${idle}\n\n## What else`));
  t.is(withSection(page, renewed), page.replace(single, renewed));
});

test('a section goes if it names no commit, or if no benchmark asks its question', (t) => {
  const idle = section('idle', 'Measured at b.');
  const page = `# Benchmarks\n\n${section('single', '')}\n\n## Why?\n\nMeasured at a.\n`;

  t.is(withSection(page, idle), withSection('', idle));
});
