/**
 * The table of speeds in the README. Its cells are copies of those in docs/benchmarks.md.
 *
 * It has ratios instead of the speeds of Redis: a median of ratios is not the quotient of two
 * medians, and Redis is measured anew beside each size of the cluster.
 */
import { markdownLines } from '../../src/format/table.js';

/** The label of each row, and its `what` in `processes` or `queue`. */
const shown: Readonly<Record<string, string>> = {
  'sets, one at a time': 'sets a second, 1 in flight',
  'sets, 1,024 in flight': 'sets a second, 1,024 in flight',
  'gets, 1,024 in flight': 'gets a second, 1,024 in flight',
  'increments with `once`, 32 in flight': 'increments with once a second, 500 keys',
  'transactions, 256 in flight (Redis: `WATCH`)': 'transactions a second, 256 in flight',
  'jobs, 8 at a time (Redis: BullMQ)': 'jobs a second, 4 × 2',
  'jobs, 64 at a time (Redis: BullMQ)': 'jobs a second, 4 × 16',
};

const sizes = ['1 node', '3 nodes'];
const betweenMarks = /(?<=<!-- speed -->\n).*(?=<!-- end of speed -->)/s;

/** The README with the figures of this page. It stays as it is if the page lacks one of them. */
export function withSpeeds(readme: string, page: string): string {
  const found = Object.entries(shown).map(([label, what]) => rowIn(page, label, what));
  if (!found.every((one) => one !== undefined)) return readme;
  const head = ['per second', ...sizes.flatMap((size) => [size, '× Redis'])];
  const table = markdownLines({ head, rows: found.map(({ cells }) => cells) }).join('\n');
  const caption =
    'On disk, called from other processes. Both stores sync each write. Below 1, balsa is slower. ' +
    [...new Set(found.map(({ machine }) => machine))].join(' ');
  return readme.replace(betweenMarks, (before) => {
    const after = `\n${table}\n\n${caption}\n\n`;
    return unaligned(before) === unaligned(after) ? before : after;
  });
}

/** For each size the figure of balsa, and its ratio without the range. */
function rowIn(page: string, label: string, what: string) {
  for (const section of unaligned(page).split(/^(?=## )/m)) {
    const lines = section.match(/(?<=^\|).*(?=\|$)/gm) ?? [];
    const [head = [], ...rows] = lines.map((line) => line.split('|'));
    const row = rows.find(([first]) => first === what);
    const machine = /^Measured at .*?: (.*?Node\.js v[\w.-]+\.)(?: |$)/m.exec(section)?.[1];
    if (row === undefined || machine === undefined) continue;
    const figures = sizes.flatMap((size) => {
      const at = head.indexOf(size);
      return [row[at], row[head.indexOf('ratio', at)]].map((cell) => cell?.split(' ')[0] ?? '');
    });
    if (!figures.includes('')) return { cells: [label, ...figures], machine };
  }
  return undefined;
}

/** Without the padding that a formatter gives to tables. */
function unaligned(markdown: string): string {
  return markdown.replaceAll(/ *\| */g, '|').replaceAll(/-{3,}/g, '---');
}
