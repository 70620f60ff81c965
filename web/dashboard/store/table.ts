/**
 * The HTML table used by the panels of the web dashboard's store view. Columns are declared once,
 * and `show` updates the rows in place, matched by id, so that the focus and any text selection
 * survive the frequent refreshes.
 */
import { element, make, setText } from '../elements.ts';

export interface Action {
  readonly text: string;
  /** The label for screen readers, if `text` alone is ambiguous. */
  readonly label?: string;
  readonly act: () => void;
}

/**
 * A cell's content: plain text, a warning, a meter from 0 to 1, a link, or a list of buttons that
 * change the store.
 */
export type Cell =
  string | { readonly warning: string } | { readonly share: number } | Action | readonly Action[];

export interface Column<Row> {
  readonly head: string;
  readonly kind?: 'number' | 'code' | 'wide' | 'bar' | 'for-changes';
  /** Whether to hide the column while all its cells are empty. */
  readonly isOptional?: boolean;
  readonly of: (row: Row) => Cell;
}

export class Table<Row> {
  readonly #table: HTMLTableElement;
  readonly #body = make('tbody');
  readonly #columns: readonly Column<Row>[];
  #rows = new Map<string, HTMLTableRowElement>();

  constructor(id: string, columns: readonly Column<Row>[]) {
    this.#columns = columns;
    this.#table = element<HTMLTableElement>(id);
    const heads = this.#table.createTHead().insertRow();
    for (const { head, kind } of columns) {
      const cell = heads.appendChild(make('th', '', kind));
      cell.append(make('span', head, kind === 'for-changes' || kind === 'bar' ? 'unseen' : ''));
      cell.scope = 'col';
    }
    this.#table.append(this.#body);
    this.#table.hidden = true;
  }

  show(rows: readonly Row[], idOf: (row: Row, at: number) => string): void {
    const before = this.#rows;
    this.#rows = new Map();
    for (const [at, row] of rows.entries()) {
      const id = idOf(row, at);
      const line = before.get(id) ?? this.#makeLine();
      for (const [number, { of }] of this.#columns.entries()) {
        fill(line.cells[number] as HTMLElement, of(row));
      }
      this.#rows.set(id, line);
    }
    for (const [id, line] of before) if (!this.#rows.has(id)) line.remove();
    for (const [at, line] of [...this.#rows.values()].entries()) {
      const there = this.#body.rows[at] ?? null;
      if (there !== line) this.#body.insertBefore(line, there);
    }
    this.#table.hidden = rows.length === 0;
    for (const [number, { isOptional }] of this.#columns.entries()) {
      if (isOptional) this.#hideIfEmpty(number);
    }
  }

  #hideIfEmpty(column: number): void {
    const cells = [...this.#table.rows].map((line) => line.cells[column] as HTMLElement);
    const isEmpty = cells.slice(1).every(({ textContent }) => textContent === '');
    for (const cell of cells) cell.hidden = isEmpty;
  }

  #makeLine(): HTMLTableRowElement {
    const line = make('tr');
    for (const { head, kind, isOptional = false } of this.#columns) {
      const cell = line.appendChild(make('td', '', kind));
      cell.dataset['head'] = head;
      cell.classList.toggle('optional', isOptional);
    }
    return line;
  }
}

function fill(where: HTMLElement, cell: Cell): void {
  where.classList.toggle('warning', typeof cell !== 'string' && 'warning' in cell);
  if (typeof cell === 'string' || 'warning' in cell) {
    if (where.childElementCount > 0) where.replaceChildren();
    setText(where, typeof cell === 'string' ? cell : cell.warning);
  } else if ('share' in cell) {
    const meter = where.querySelector('meter') ?? where.appendChild(make('meter'));
    meter.value = cell.share;
    meter.classList.toggle('high', cell.share >= 0.8);
  } else {
    const actions = 'act' in cell ? [cell] : cell;
    if (where.childElementCount !== actions.length || actions.length === 0) {
      where.replaceChildren(...actions.map(() => make('button', '', 'act' in cell ? 'link' : '')));
    }
    for (const [at, { text, label, act }] of actions.entries()) {
      const button = where.children[at] as HTMLButtonElement;
      setText(button, text);
      button.ariaLabel = label ?? null;
      button.onclick = () => act();
    }
  }
}
