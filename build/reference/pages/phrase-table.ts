/** A table whose cells are phrases. What needs more words goes below it, under the row's name. */
import { blocks, list, table } from './markdown.ts';

/** The most characters that a reader sees in one cell. */
const cellLengthMax = 90;

/** A list is shorter than a table with fewer rows than this. */
const rowsMin = 4;

/** The first column has the names, and the last one the descriptions. */
export function phraseTable(head: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length < rowsMin) return list(rows.map((row) => itemOf(head, row)));
  const notes: string[] = [];
  const short = rows.map(([name = '', ...others]) => {
    const [phrase, rest] = splitPhrase(others.at(-1) ?? '');
    const facts = others.slice(0, -1);
    const moved = facts.flatMap((text, at) => (fits(text) ? [] : `${head[at + 1]}: ${text}.`));
    const note = [...moved, rest].join(' ').trimEnd();
    if (note !== '') notes.push(indented(`${name}: ${note}`));
    const description = rest === '' ? phrase : `${phrase || 'See below'}†`;
    return [name, ...facts.map((text) => (fits(text) ? text : 'see below')), description];
  });
  return blocks(table(head, short), list(notes));
}

function itemOf(head: readonly string[], [name = '', ...others]: readonly string[]): string {
  const facts = others.slice(0, -1).flatMap((text, at) => {
    if (head[at + 1] !== 'Default' || text === 'required') return text || [];
    return ['', 'none'].includes(text) ? [] : `default: ${text}`;
  });
  const sentences = [facts.join('; '), others.at(-1)].filter((part) => part !== '');
  return indented(`${name}: ${sentences.join('. ')}`);
}

/** Paragraphs become one, and a list stays below its item. */
function indented(text: string): string {
  return text.replace(/\n+(?!\n|- )/g, ' ').replace(/\n+/g, '\n  ');
}

/** The first sentence without its full stop, or else its first clause, and the rest. */
function splitPhrase(text: string): [phrase: string, rest: string] {
  // No sentence ends within code or parentheses.
  const masked = text.replace(/`[^`]*`|\([^)]*\)/g, (span) => '_'.repeat(span.length));
  for (const stop of [/\.(?:\s|$)|\n|$/, /[;:] /]) {
    const at = masked.search(stop);
    const phrase = text.slice(0, at);
    if (at < 0 || !fits(phrase)) continue;
    const rest = text.slice(at).replace(/^[.;:] ?/, '');
    return [phrase, rest.replace(/^(?!etcd|balsa)[a-z]/, (letter) => letter.toUpperCase())];
  }
  return ['', text];
}

function fits(cell: string): boolean {
  return cell.replace(/\]\([^)]*\)|[`\\]|\[(?=`|docs)/g, '').length < cellLengthMax;
}
