/** Tables: aligned for a terminal, and as Markdown. */

export interface Table {
  readonly head: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

/** Lines without trailing blanks, columns two blanks apart, figures to the right. */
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

/** A table of GitHub's Markdown. */
export function markdownLines({ head, rows }: Table): string[] {
  const rule = head.map((_, at) => (isText(rows, at) ? '---' : '---:'));
  return [head, rule, ...rows].map((row) => `| ${row.join(' | ')} |`);
}

/** Without the columns that have nothing but a head. */
export function withoutEmpty({ head, rows }: Table): Table {
  const isUsed = (_: string, at: number): boolean => rows.some((row) => row[at] !== '');
  return { head: head.filter(isUsed), rows: rows.map((row) => row.filter(isUsed)) };
}

/** The first column is, and all others in which something else than a figure stands. */
function isText(rows: Table['rows'], at: number): boolean {
  return at === 0 || rows.some((row) => /^[^\d≥-]/.test(row[at] ?? ''));
}
