/** CSV with the quoting of RFC 4180. */

export type CsvRecord = Readonly<Record<string, string | number | boolean | undefined>>;

/** The names of the first record make the header. */
export function csvOf(records: readonly CsvRecord[]): string {
  const head = Object.keys(records[0] ?? {});
  const rows = [head, ...records.map((record) => head.map((name) => record[name]))];
  return rows.map((row) => `${row.map(cellOf).join(',')}\n`).join('');
}

function cellOf(value: CsvRecord[string]): string {
  if (typeof value !== 'string') return String(value ?? '');
  // A spreadsheet would run this as a formula.
  const text = /^[=+\-@\t\r]/.test(value) ? `'${value}` : value;
  return /[",;\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}
