/**
 * Renders docs/benchmarks.md, the page of published results, for `balsa bench report`.
 *
 * The command takes each section from `sections.ts` and measures it with `runs.ts`. `sectionOf`
 * renders the results as Markdown and SVG plots, and `withSection` merges that text into the
 * existing page. Finally, `readme.ts` copies the headline figures to the README.
 *
 * Each section states the commit and the machine that it was measured on, so it can be updated
 * independently of the others.
 */
import { counted } from '../../src/base/format/figures.ts';
import { growthPlotFile } from '../../src/base/format/plot/growth-plot.ts';
import { drawLinePlot } from '../../src/base/format/plot/line-plot.ts';
import { type Plot, plotFile, plotWidth } from '../../src/base/format/plot/plot.ts';
import { markdownLines, type Table, withoutEmpty } from '../../src/base/format/table.ts';
import { describeMachine } from '../../src/lab/measure/machine.ts';
import { benchmarks, commandOf } from '../catalogue.ts';
import type { Benchmark } from '../harness/benchmark.ts';
import type { MeasuredExample } from './runs.ts';
import type { Section } from './section.ts';
import { otherBenchmarks, sections } from './sections.ts';

/** The directory for the plots, relative to the page. */
export const plotDirectory = 'plots';

export interface WrittenSection {
  readonly text: string;
  /** The SVG source of each plot, by file name. */
  readonly plots: Readonly<Record<string, string>>;
}

/**
 * Renders one section: its heading, its method, the result table, a line that says where it was
 * measured, and its plots.
 */
export function sectionOf(
  benchmark: Section,
  measured: readonly MeasuredExample[],
): WrittenSection {
  const opening = `## ${benchmark.question}\n\n${withLinks(benchmark.method)}`;
  const [skipped] = measured.flatMap(({ runs }) => runs.flatMap((one) => one.skipped ?? []));
  if (skipped !== undefined) return { text: `${opening}\n\nNot measured: ${skipped}`, plots: {} };
  const isJoined = measured.length === 1 || benchmark.isSideBySide === true;
  const joined = (isJoined ? sideBySide : stacked)(benchmark, measured);
  const table = markdownLines(withoutEmpty(joined)).join('\n');
  const commands = measured.map(({ command }) => `\`${command}\``).join(' and ');
  const origin = `${provenanceOf(measured)}${isJoined ? ` Run ${commands}.` : ''}`;
  const drawn = plotsOf(benchmark, measured);
  const images = drawn.map(({ name, title }) => `![${title}](${plotDirectory}/${name}.svg)`);
  return {
    text: [opening, table, origin, ...images].join('\n\n'),
    plots: Object.fromEntries(drawn.map(({ name, svg }) => [`${name}.svg`, svg])),
  };
}

function plotsOf(
  section: Section,
  measured: readonly MeasuredExample[],
): (Pick<Plot, 'name' | 'title'> & { readonly svg: string })[] {
  const note = captionOf(section, measured);
  const first = measured[0]?.runs[0];
  const lines = first && section.linePlot?.(first);
  if (lines) return [{ ...lines, svg: `${drawLinePlot(lines, plotWidth.narrow, note)}\n` }];
  return section
    .plots(measured)
    .filter((plot) => plot.rows.length > 0)
    .map((plot) => ({ ...plot, svg: (plot.panels ? growthPlotFile : plotFile)(plot, note) }));
}

/**
 * Turns paths under docs/ into links relative to the page. The method text has plain paths because
 * it also serves as command help.
 */
function withLinks(method: string): string {
  return method.replaceAll(/\bdocs\/([\w/-]+\.md)/g, '[$1]($1)');
}

/**
 * Combines the tables of all examples vertically, adding the example's label and command to each
 * row.
 */
function stacked({ table }: Section, measured: readonly MeasuredExample[]): Table {
  const rows = measured.flatMap(({ label, command, runs }) =>
    table(runs).rows.map((row) => [label, ...row, `\`${command}\``]),
  );
  return { head: ['', ...table([]).head, 'command'], rows };
}

/** Combines the tables of all examples horizontally, keeping the first column only once. */
function sideBySide({ table, isSideBySide }: Section, measured: readonly MeasuredExample[]): Table {
  const tables = measured.map(({ label, runs }) => {
    const { head, rows } = table(runs);
    return { head: isSideBySide ? head.with(1, label) : head, rows };
  });
  return tables.reduce((left, right) => ({
    head: [...left.head, ...right.head.slice(1)],
    rows: left.rows.map((row, at) => [...row, ...(right.rows[at]?.slice(1) ?? [])]),
  }));
}

/**
 * Returns the page with `section` added, replacing any section with the same title. Other sections
 * are kept if they say where they were measured (or why they were not), and their title still
 * belongs to a known section.
 */
export function withSection(page: string, section: string): string {
  const kept = page
    .split(/^(?=## )/m)
    .filter((text) => /^(Measured at|Not measured:) /m.test(text));
  const candidates = [section, ...kept.map((text) => text.trimEnd())];
  const ordered = [...sections.values()].flatMap(({ question }) => {
    return candidates.find((text) => text.startsWith(`## ${question}\n`)) ?? [];
  });
  return `${[pageOpening(), ...ordered, pageEnd()].join('\n\n')}\n`;
}

function pageOpening(): string {
  const checking = benchmarks.filter(({ readsBack }) => readsBack);
  const names = checking.slice(1).map(({ name }) => `\`${name}\``);
  return [
    '# Benchmarks',
    '',
    'Generated by `balsa bench report`. Do not edit. To update one section, run `balsa bench report NAME`.',
    '',
    '- Unless stated otherwise, the cluster has three nodes in memory, and values are 100 bytes.',
    '- Each run uses a fresh process, without the bytecode cache of `balsa compile`.',
    '- Each result is the median of the runs. Parentheses show the minimum and maximum.',
    '- Each ratio is computed within a single run, so it may differ from the quotient of two medians.',
    '- Each table is measured separately and timings vary over time, so compare results only within a table.',
    '- `balsa bench` reads back what it wrote, and fails if a write was lost. So do these subcommands:',
    `  ${names.join(', ')}.`,
    '',
    'Running all nodes in one process allows [two optimizations](lab/faults.md#in-process-optimizations) that are',
    'not possible on a network. The results use both unless stated otherwise:',
    '',
    '- The other nodes are notified of a crash immediately, so they skip the election timeout. To',
    '  disable this, use `crash(who, { announce: false })` or `balsa bench failover --no-announce`.',
    '- `get` reads from shared memory, so network delays do not affect it. To bypass this, use',
    '  `get(key, { node })`, which sends a message and has the leader confirm the read with a majority.',
  ].join('\n');
}

function pageEnd(): string {
  const rows = otherBenchmarks.map((one) => [`\`${commandOf(one)}\``, one.question]);
  return [
    '## What else can be measured?',
    '',
    'Most commands above print more rows and columns, and `--help` describes their full method. These',
    'commands answer other questions:',
    '',
    ...markdownLines({ head: ['command', 'question'], rows }),
  ].join('\n');
}

function commitsOf(measured: readonly MeasuredExample[]): string {
  const commits = measured.flatMap(({ runs }) => runs.map(({ commit }) => commit ?? 'unknown'));
  return [...new Set(commits)].join(' and ');
}

function runCount([first]: readonly MeasuredExample[]): number {
  return first?.runs.length ?? 0;
}

/**
 * Returns a section's provenance line, such as `Measured at commit 1234abcd in 3 runs: AMD EPYC, 2
 * cores, 24 GiB, linux x64, Node.js v26.15.1.`
 */
function provenanceOf(measured: readonly MeasuredExample[]): string {
  const { cpu, cores, memoryBytes, system, node } = describeMachine();
  const memory = `${Math.round(memoryBytes / 2 ** 30)} GiB`;
  const machine = [cpu, counted(cores, 'core'), memory, system, `Node.js ${node}`].join(', ');
  const runs = counted(runCount(measured), 'run');
  return `Measured at commit ${commitsOf(measured)} in ${runs}: ${machine}.`;
}

/**
 * Returns a plot's caption, such as `AMD EPYC, 2 cores; commit 1234abcd; medians and ranges of 3
 * runs of balsa bench`.
 */
function captionOf(benchmark: Benchmark, measured: readonly MeasuredExample[]): string {
  const { cpu, cores } = describeMachine();
  const runs = runCount(measured);
  const how = runs === 1 ? '1 run' : `medians and ranges of ${runs} runs`;
  return `${cpu}, ${cores} cores; commit ${commitsOf(measured)}; ${how} of ${commandOf(benchmark)}`;
}
