/** Renders tables for CLI output and benchmark reports, as aligned plain text or as Markdown. */

export interface Table {
  readonly head: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

/**
 * Renders a table for a terminal. Columns are two spaces apart, numeric columns are right-aligned,
 * and lines have no trailing spaces.
 */
export function alignedLines({ head, rows }: Table): string[] {
  const all = [head, ...rows];
  const columns = head.map((_, at) => ({
    width: Math.max(...all.map((row) => (row[at] ?? '').length)),
    isText: isText(rows, at),
  }));
  return all.map((row) => {
    const cells = columns.map(({ width, isText: isLeft }, at) => {
      const cell = row[at] ?? '';
      return isLeft ? cell.padEnd(width) : cell.padStart(width);
    });
    return cells.join('  ').trimEnd();
  });
}

/** Renders a table in GitHub Flavored Markdown. */
export function markdownLines({ head, rows }: Table): string[] {
  const rule = head.map((_, at) => (isText(rows, at) ? '---' : '---:'));
  return [head, rule, ...rows].map((row) => `| ${row.join(' | ')} |`);
}

/** Returns the table without the columns whose cells are all empty. */
export function withoutEmpty({ head, rows }: Table): Table {
  const isUsed = (_: string, at: number): boolean => rows.some((row) => row[at] !== '');
  return { head: head.filter(isUsed), rows: rows.map((row) => row.filter(isUsed)) };
}

/**
 * Whether a column holds text rather than numbers. The first column always counts as text, and so
 * does any column with a non-numeric cell.
 */
function isText(rows: Table['rows'], at: number): boolean {
  return at === 0 || rows.some((row) => /^[^\d≥-]/.test(row[at] ?? ''));
}
