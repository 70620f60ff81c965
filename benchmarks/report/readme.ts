/**
 * Regenerates the performance summary in the README from docs/benchmarks.md, for
 * `balsa bench report`. The summary is the text between the `<!-- speed -->` and
 * `<!-- end of speed -->` markers.
 *
 * Every figure is copied from a table cell of that page. Ratios are copied too, not recomputed,
 * because a median of ratios differs from the ratio of two medians.
 */
import { markdownLines } from '../../src/base/format/table.ts';
import { defaultSections } from './default-sections.ts';

/**
 * Returns the text of a table cell on the page, without the range in parentheses. `row` identifies
 * the row by its leading cells. If several columns have the heading `head`, the last one is used.
 */
type CellReader = (section: string, row: readonly string[], head: string) => string;

const betweenMarks = /(?<=<!-- speed -->\n).*(?=<!-- end of speed -->)/s;

/**
 * How the README refers to each section's figures when it has to say that they were measured on
 * different machines.
 */
const subjects: Record<string, string> = {
  throughput: 'the table',
  ratios: 'the empty state machine',
  etcd: 'the etcd comparison',
  idle: 'CPU use',
  processes: 'the Redis comparison',
};

function textOf(cell: CellReader): string {
  const load = (label: string, row: string): string[] => [
    label,
    ...['operations/s', 'p50', 'p99'].map((head) => cell('throughput', [row], head)),
  ];
  const rows = [
    load('in memory, 1,024 in flight', '1,024 sets'),
    load('on disk, 1,024 in flight', '1,024 sets, on disk'),
    load('on disk, 64 in flight', '64 sets, on disk'),
  ];
  const etcd = (calls: string): string => cell('etcd', [calls], 'speed ratio');
  const cpu = (store: string, nodes: string): string => cell('idle', [store, nodes, '5'], 'CPU');
  const redis = (calls: string): string =>
    cell('processes', [`sets a second, ${calls} in flight`], 'ratio');
  return [
    ...markdownLines({ head: ['three nodes', 'writes/s', 'p50', 'p99'], rows }),
    '',
    `- **An empty state machine** handles ${cell('ratios', ['state machine'], 'result')} commands per second in memory, with 1,024 in flight.`,
    `- **etcd:** on disk, balsa writes ${etcd('64')} times as fast with 64 writes in flight, and ${etcd('1,024')} times as fast with 1,024.`,
    `- **At 5 writes per second,** balsa uses ${cpu('balsa', '3')} of one core (${cpu('balsa', '1')} with a single node), including the client. Redis uses ${cpu('Redis', '1')}.`,
    `- **Redis is faster for a client in a separate process with few calls in flight:** for durable writes, balsa reaches ${redis('1')} times the throughput of Redis with one write in flight, and ${redis('64')} times with 64.`,
  ].join('\n');
}

/**
 * Returns `readme` with its performance summary updated from `page`. The README is returned
 * unchanged if the page lacks any of the figures.
 */
export function withSpeeds(readme: string, page: string): string {
  const sections = unaligned(page).split(/^(?=## )/m);
  const machines = new Map<string, Set<string>>();
  let isComplete = true;
  const text = textOf((name, row, head) => {
    const title = `## ${defaultSections.get(name)?.question}\n`;
    const section = sections.find((one) => one.startsWith(title)) ?? '';
    const figure = cellOf(section, row, head);
    isComplete &&= figure !== '';
    const machine = /^Measured at .*?: (.*?Node\.js v[\w.-]+\.)(?: |$)/m.exec(section)?.[1] ?? '';
    machines.getOrInsert(machine, new Set()).add(subjects[name] ?? name);
    return figure;
  });
  if (!isComplete) return readme;
  const list = new Intl.ListFormat('en-GB');
  const sources = [...machines].map(([machine, measured]) =>
    machines.size === 1 ? machine : `Hardware for ${list.format(measured)}: ${machine}`,
  );
  return readme.replace(betweenMarks, (before) => {
    const after = `\n${text}\n\n${sources.join('\n')}\n\n`;
    return unaligned(before) === unaligned(after) ? before : after;
  });
}

function cellOf(section: string, row: readonly string[], head: string): string {
  const lines = section.match(/(?<=^\|).*(?=\|$)/gm) ?? [];
  const [heads = [], ...rows] = lines.map((line) => line.split('|'));
  const cells = rows.find((one) => row.every((cell, at) => one[at] === cell));
  return cells?.[heads.lastIndexOf(head)]?.split(' (')[0] ?? '';
}

/** Removes the padding that a formatter adds to Markdown tables. */
function unaligned(markdown: string): string {
  return markdown.replaceAll(/ *\| */g, '|').replaceAll(/-{3,}/g, '---');
}
