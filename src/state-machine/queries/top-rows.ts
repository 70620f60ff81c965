/** The first few of many rows in some order. It keeps no more than those. */
export class TopRows<Row> {
  readonly rows: Row[] = [];
  readonly #limit: number;
  readonly #compare: (a: Row, b: Row) => number;

  constructor(limit: number, compare: (a: Row, b: Row) => number) {
    this.#limit = limit;
    this.#compare = compare;
  }

  /** Of equal rows, the one that was added earlier comes first. */
  add(row: Row): void {
    const { rows } = this;
    let at = rows.length;
    while (at > 0 && this.#compare(row, rows[at - 1] as Row) < 0) at -= 1;
    if (at === this.#limit) return;
    rows.splice(at, 0, row);
    if (rows.length > this.#limit) rows.pop();
  }
}
