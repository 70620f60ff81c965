/**
 * Formats records as CSV, quoted according to RFC 4180. The CLI uses it to export benchmark
 * results.
 */

export type CsvRecord = Readonly<Record<string, string | number | boolean | undefined>>;

/** Returns the records as CSV text. The keys of the first record become the header row. */
export function csvOf(records: readonly CsvRecord[]): string {
  const head = Object.keys(records[0] ?? {});
  const rows = [head, ...records.map((record) => head.map((name) => record[name]))];
  return rows.map((row) => `${row.map(cellOf).join(',')}\n`).join('');
}

function cellOf(value: CsvRecord[string]): string {
  if (typeof value !== 'string') return String(value ?? '');
  // Prefix an apostrophe to text that a spreadsheet would otherwise evaluate as a formula.
  const text = /^[=+\-@\t\r]/.test(value) ? `'${value}` : value;
  return /[",;\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}
