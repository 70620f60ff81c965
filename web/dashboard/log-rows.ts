/**
 * The web dashboard's node table. Each row gives a node's role, term, vote, commit index and last
 * applied index, and a canvas next to the table shows its log, aligned so that equal indexes share
 * a column. `LogPainter` draws the logs; this class manages the table and the hover text.
 */

import { conditionOf, membershipStatusOf } from '../../src/lab/recording/members.ts';
import type { MembersEvent, NodeEvent } from '../../src/lab/recording/recording.ts';
import type { Scene } from '../../src/lab/recording/scene.ts';
import { holdersOf } from '../../src/lab/recording/write-progress.ts';
import { element, make, setText } from './elements.ts';
import { LogPainter } from './log-painter.ts';
import { Surface } from './surface.ts';

/** Heights in pixels. They must match those of the table in `page.css`. */
const headHeight = 22;
const rowHeight = 36;

const aboutLogs = 'Each box is a log entry.';

interface Row {
  readonly name: string;
  readonly line: HTMLTableRowElement;
  readonly cells: readonly HTMLElement[];
}

export class LogRows {
  #rows: readonly Row[] = [];
  /** The inputs of the last drawing, compared by identity to skip redundant redraws. */
  #drawn: readonly unknown[] = [];
  #last: Parameters<LogRows['show']> | undefined;
  #painter: LogPainter | undefined;
  /** The pointer's position over the canvas. */
  #pointer: { readonly x: number; readonly y: number } | undefined;
  readonly #view = element('entries');
  readonly #surface = new Surface(this.#view, () => this.#last && this.show(...this.#last));

  constructor() {
    this.#view.addEventListener('pointermove', ({ clientX, clientY }) => {
      const { left, top } = this.#view.getBoundingClientRect();
      this.#pointer = { x: clientX - left, y: clientY - top };
      this.#showHoveredEntry();
    });
    this.#view.addEventListener('pointerleave', () => {
      this.#pointer = undefined;
      this.#showHoveredEntry();
    });
  }

  /** Rebuilds the table with one row for each of these nodes. */
  arrange(nodes: readonly string[]): void {
    this.#rows = nodes.map((name) => {
      const head = make('th', name);
      head.scope = 'row';
      head.title = name;
      const cells = Array.from({ length: 6 }, () => make('td'));
      cells.at(-1)?.classList.add('unseen');
      const line = make('tr');
      line.append(head, ...cells);
      return { name, line, cells };
    });
    const body = element('rows').querySelector('tbody');
    body?.replaceChildren(...this.#rows.map(({ line }) => line));
    this.#view.style.height = `${headHeight + rowHeight * nodes.length}px`;
    this.#drawn = [];
  }

  /** Shows a scene, with `logs` in place of its own (see `steadyLogs`). */
  show(scene: Scene, logs: Scene['logs']): void {
    this.#last = [scene, logs];
    const { nodes, members, write } = scene;
    const names = this.#rows.map(({ name }) => name);
    const parts = names.flatMap((name) => [nodes.get(name), logs.get(name)]);
    const next = [this.#surface.version, members, write, ...parts];
    if (next.every((part, number) => part === this.#drawn[number])) return;
    this.#drawn = next;
    const brush = this.#surface.clear();
    if (brush === undefined) return;
    // On a narrow page the canvas wraps below the table, so its rows need their own node names.
    const isBelow = this.#view.offsetLeft < 100;
    const { width } = this.#surface;
    const marked = write?.entry
      ? { ...write.entry, text: write.text, holders: holdersOf(write.entry, scene) }
      : undefined;
    this.#painter = new LogPainter(
      brush,
      { nodes, logs, marked },
      { width, headHeight, rowHeight },
    );
    this.#painter.draw(names, isBelow);
    for (const { name, cells } of this.#rows) {
      const node = nodes.get(name);
      if (node) showNode(cells, node, { members, log: this.#painter.textOf(name) });
    }
    const newest = Math.max(0, ...[...nodes.values()].map(({ term }) => term));
    element('log-legend').dataset['term'] = String(newest % 6);
    this.#showHoveredEntry();
  }

  /** Describes the log entry under the pointer. */
  #showHoveredEntry(): void {
    const { x, y } = this.#pointer ?? { x: -1, y: -1 };
    const name = this.#rows[Math.floor((y - headHeight) / rowHeight)]?.name;
    const entry = name === undefined ? undefined : this.#painter?.entryAt(name, x);
    setText(element('entry'), entry === undefined ? aboutLogs : `Entry ${entry}`);
    this.#view.title = entry ?? '';
  }
}

function showNode(
  cells: readonly HTMLElement[],
  node: NodeEvent,
  { members, log }: { readonly members: MembersEvent; readonly log: string },
): void {
  const condition = conditionOf(node, members);
  const { term, votedFor, commitIndex, lastApplied, failure } = node;
  const texts = [
    condition,
    String(term),
    votedFor ?? '–',
    commitIndex.toLocaleString('en'),
    lastApplied.toLocaleString('en'),
    log,
  ];
  for (const [number, cell] of cells.entries()) setText(cell, texts[number] ?? '');
  const [roleCell, termCell] = cells;
  if (roleCell) roleCell.title = failure ?? '';
  if (roleCell) roleCell.dataset['condition'] = condition;
  if (roleCell) roleCell.dataset['standing'] = membershipStatusOf(node.id, members);
  if (termCell) termCell.dataset['term'] = String(term % 6);
}
