/**
 * Formats the table that ends each step of a transcript. A star marks a changed cell.
 *
 *     index   1    2    3     commit  term  role
 *     n1      s    1  | 2c*   2*      2*    leader*
 */
import type { TestNode } from './node.ts';

export interface Row {
  readonly id: string;
  /** For each index, the term of the entry, or `s` if the entry is in the snapshot. */
  readonly entries: readonly string[];
  readonly commit: number;
  readonly term: number;
  readonly role: string;
}

export function rowOf({ id, raft, disk, log, isRunning }: TestNode): Row {
  const { commitIndex, currentTerm, role, membership } = raft.status();
  const isLearner = membership.configuration.learners.includes(id);
  const terms = log.map(({ term, configuration }) => `${term}${configuration ? 'c' : ''}`);
  return {
    id,
    entries: [...Array(disk.base.index).fill('s'), ...terms],
    commit: commitIndex,
    term: currentTerm,
    role: !isRunning ? 'down' : isLearner ? 'learner' : role,
  };
}

export function logTable(rows: readonly Row[], previous: readonly Row[] = rows): string[] {
  const length = Math.max(...[...rows, ...previous].map(({ entries }) => entries.length));
  const indexes = Array.from({ length }, (_, at) => at + 1);
  const header = `index ${indexes.map((index) => `  ${index}`.padEnd(5)).join('')}`;
  const lines = rows.map((row, at) => {
    const old = previous[at];
    const field = (name: 'commit' | 'term' | 'role') => marked(row[name], old[name]);
    const cells = indexes.map((index) => {
      const cell = marked(row.entries[index - 1] ?? '', old.entries[index - 1] ?? '');
      return `${index - 1 === row.commit ? '|' : ' '} ${cell === '*' ? '-*' : cell}`.padEnd(5);
    });
    const log = `${row.id.padEnd(6)}${cells.join('')}${row.commit === length ? '|' : ' '}`;
    return `${log}  ${field('commit').padEnd(8)}${field('term').padEnd(6)}${field('role')}`;
  });
  return [`${header}   commit  term  role`, ...lines].map((line) => `  ${line}`);
}

function marked(value: string | number, old: string | number): string {
  return `${value}${value === old ? '' : '*'}`;
}
