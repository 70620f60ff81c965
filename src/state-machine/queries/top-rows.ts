/**
 * Collects the top `limit` rows of a stream in sorted order, without storing the others. The
 * reports on a store's keys and locks use it.
 */
export class TopRows<Row> {
  readonly rows: Row[] = [];
  readonly #limit: number;
  readonly #compare: (a: Row, b: Row) => number;

  constructor(limit: number, compare: (a: Row, b: Row) => number) {
    this.#limit = limit;
    this.#compare = compare;
  }

  /**
   * Adds a row if it ranks within the limit. Equal rows stay in the order in which they were added.
   */
  add(row: Row): void {
    const { rows } = this;
    let at = rows.length;
    while (at > 0 && this.#compare(row, rows[at - 1] as Row) < 0) at -= 1;
    if (at === this.#limit) return;
    rows.splice(at, 0, row);
    if (rows.length > this.#limit) rows.pop();
  }
}
