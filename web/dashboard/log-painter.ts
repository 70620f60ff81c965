/**
 * Draws the nodes' Raft logs on a canvas in the web dashboard, with one row per node and one column
 * per log index. Entries are coloured by term, filled once committed, underlined once applied, and
 * flagged if they conflict with the leader's log.
 *
 * The columns show the newest entries. If a log has diverged or fallen behind at an earlier index,
 * a few columns show that position too. The entry of the latest console write is highlighted, and
 * keeps a column of its own when newer entries would push it out.
 */

import { leadersOf } from '../../src/lab/recording/headline.ts';
import type { EntryId, LogEntry, LogEvent } from '../../src/lab/recording/recording.ts';
import type { Scene } from '../../src/lab/recording/scene.ts';
import { endOf } from '../../src/lab/recording/steady-logs.ts';
import type { Brush } from '../shared/brush.ts';

/** Sizes in pixels. Cells are widened to fill the available space. */
const cellWidthMin = 86;
const cellGap = 3;
const nameWidth = 30;

/**
 * A shorter log counts as lagging only if it has not grown for this long. The nodes are polled one
 * after another, so brief differences are expected.
 */
const behindMs = 1_000;

interface Measures {
  readonly width: number;
  readonly headHeight: number;
  readonly rowHeight: number;
}

interface Logs extends Pick<Scene, 'nodes' | 'logs'> {
  /** The entry to highlight, with the nodes that have it. It may precede the recorded tails. */
  readonly marked: (EntryId & LogEntry & { readonly holders: readonly string[] }) | undefined;
}

interface Cell {
  readonly entry: LogEntry;
  readonly isCommitted: boolean;
  readonly isApplied: boolean;
  /** Whether the leader's entry at this index has a different term. */
  readonly isConflict: boolean;
  readonly isMarked: boolean;
}

export class LogPainter {
  readonly #brush: Brush;
  readonly #scene: Logs;
  readonly #measures: Measures;
  readonly #reference: LogEvent | undefined;
  #left = 0;
  #cellWidth = cellWidthMin;
  /** The log index shown in each column. */
  #columns: readonly number[] = [];

  constructor(brush: Brush, scene: Logs, measures: Measures) {
    this.#brush = brush;
    this.#scene = scene;
    this.#measures = measures;
    this.#reference = referenceOf(scene);
  }

  draw(names: readonly string[], hasNames: boolean): void {
    const { width, headHeight, rowHeight } = this.#measures;
    this.#left = hasNames ? nameWidth : 0;
    const count = Math.max(1, Math.floor((width - this.#left) / cellWidthMin));
    this.#cellWidth = (width - this.#left) / count;
    const { logs, marked } = this.#scene;
    const columnsFor = (some: number) => columnsOf([...logs.values()], this.#reference, some);
    this.#columns = columnsFor(count);
    if (marked && !this.#columns.includes(marked.index)) {
      this.#columns = [...new Set([marked.index, ...columnsFor(count - 1)])].sort((a, b) => a - b);
    }
    const { pen, useColour, write } = this.#brush;
    for (const [column, index] of this.#columns.entries()) {
      const x = this.#xOf(column);
      if (index === marked?.index) {
        useColour('mark');
        pen.beginPath();
        pen.roundRect(
          x - cellGap / 2,
          0,
          this.#cellWidth,
          headHeight + rowHeight * names.length,
          5,
        );
        pen.fill();
      }
      useColour(index === marked?.index ? 'ink' : 'faint');
      const text = `entry ${index.toLocaleString('en')}`;
      write(text, { x: x + 7, y: headHeight / 2, space: this.#cellWidth - 8, size: 11 });
      if (column === 0 || this.#columns[column - 1] === index - 1) continue;
      // Draw a dashed line where indexes were skipped.
      useColour('faint');
      pen.setLineDash([2, 4]);
      pen.lineWidth = 1.5;
      pen.strokeRect(x - cellGap / 2, 4, 0, headHeight + rowHeight * names.length);
      pen.setLineDash([]);
    }
    for (const [number, name] of names.entries()) {
      const top = headHeight + number * rowHeight;
      useColour('ink');
      if (hasNames) write(name, { x: 0, y: top + rowHeight / 2, space: nameWidth - 4 });
      this.#drawRow(name, top);
    }
  }

  /** Describes a node's visible entries in text, for screen readers. */
  textOf(name: string): string {
    const log = this.#scene.logs.get(name);
    if (log === undefined) return '';
    const texts = this.#columns.map((index) => this.#textAt(name, index));
    return texts.filter((text) => text !== undefined).join('; ');
  }

  entryAt(name: string, x: number): string | undefined {
    if (x < this.#left) return undefined;
    const index = this.#columns[Math.floor((x - this.#left) / this.#cellWidth)];
    return index === undefined ? undefined : this.#textAt(name, index);
  }

  #textAt(name: string, index: number): string | undefined {
    const cell = this.#cellOf(name, index);
    if (cell === undefined) return undefined;
    const state = cell.isApplied ? 'applied' : cell.isCommitted ? 'committed' : 'not committed';
    const conflict = cell.isConflict ? ', differs from the leader’s log' : '';
    const mark = cell.isMarked ? ', written in the console' : '';
    return `${index}: ${cell.entry.text}, term ${cell.entry.term}, ${state}${conflict}${mark}`;
  }

  #xOf(column: number): number {
    return this.#left + column * this.#cellWidth;
  }

  #cellOf(name: string, index: number): Cell | undefined {
    const { nodes, logs, marked } = this.#scene;
    const isMarked = index === marked?.index && marked.holders.includes(name);
    const entry = isMarked ? marked : entryOf(logs.get(name), index);
    if (entry === undefined) return undefined;
    const { commitIndex = 0, lastApplied = 0 } = nodes.get(name) ?? {};
    const expected = entryOf(this.#reference, index);
    return {
      entry,
      isCommitted: index <= commitIndex,
      isApplied: index <= lastApplied,
      isConflict: isConflict(entry, expected),
      isMarked,
    };
  }

  #drawRow(name: string, top: number): void {
    const { pen } = this.#brush;
    pen.globalAlpha = this.#scene.nodes.get(name)?.state === 'down' ? 0.45 : 1;
    const first = this.#scene.logs.get(name)?.first ?? 0;
    for (const [column, index] of this.#columns.entries()) {
      const cell = this.#cellOf(name, index);
      if (cell) this.#drawCell(cell, this.#xOf(column), top + cellGap);
      else if (index < first) this.#drawEarlier(this.#xOf(column), top);
    }
    pen.globalAlpha = 1;
  }

  #drawCell(cell: Cell, x: number, y: number): void {
    const { entry, isCommitted, isApplied, isConflict, isMarked } = cell;
    const { pen, useColour, write } = this.#brush;
    const [width, height] = [this.#cellWidth - cellGap, this.#measures.rowHeight - 2 * cellGap];
    const colour = `term-${entry.term % 6}`;
    pen.beginPath();
    pen.roundRect(x + 0.75, y + 0.75, width - 1.5, height - 1.5, 4);
    useColour(isCommitted ? colour : 'panel');
    pen.fill();
    const change = changeText(entry);
    const hasFrame = isConflict || isMarked || change !== undefined;
    const frame = isMarked ? 'ink' : change === undefined ? `${colour}-ink` : 'joint';
    useColour(isConflict ? 'bad' : frame);
    pen.lineWidth = hasFrame ? 2 : 1.25;
    pen.setLineDash(isCommitted ? [] : [3, 3]);
    if (hasFrame || !isCommitted) pen.stroke();
    pen.setLineDash([]);
    useColour(`${colour}-ink`);
    if (isApplied) pen.fillRect(x + 6, y + height - 3.5, width - 12, 2);
    write(`term ${entry.term}`, { x: x + 7, y: y + 8, space: width - 22, size: 10 });
    if (isConflict) this.#drawConflict(x + width - 15, y + 9);
    useColour('ink');
    // Hide the suffix on the demo clients' keys, which only serves to make them unique.
    const text = change ?? entry.text.replace(/^(\w+ demo-\d+)~\w+$/, '$1');
    write(text, { x: x + 7, y: y + 19.5, space: width - 10, size: 10 });
  }

  /** Draws an ellipsis for an entry that precedes the recorded tail of the node's log. */
  #drawEarlier(x: number, top: number): void {
    const { useColour, write } = this.#brush;
    useColour('faint');
    write('…', { x: x + 7, y: top + this.#measures.rowHeight / 2, space: this.#cellWidth });
  }

  #drawConflict(x: number, y: number): void {
    const { useColour, write } = this.#brush;
    useColour('bad');
    write('≠', { x, y, space: 12, size: 14 });
  }
}

/**
 * Returns a label for a configuration entry that fits in a cell, or `undefined` for any other
 * entry.
 */
function changeText({ text }: LogEntry): string | undefined {
  if (text.startsWith('joint: ')) return 'joint config';
  return text.startsWith('voters ') ? text.replace(/^.*, (?=learners )/s, '') : undefined;
}

/**
 * Returns the log that the others are compared with: the leader's, or else the most up-to-date one.
 */
function referenceOf({ nodes, logs }: Pick<Scene, 'nodes' | 'logs'>): LogEvent | undefined {
  const [leader] = leadersOf(nodes);
  if (leader !== undefined) return logs.get(leader.id);
  const lastTerm = (log: LogEvent): number => log.entries.at(-1)?.term ?? 0;
  return [...logs.values()].sort((a, b) => lastTerm(b) - lastTerm(a) || endOf(b) - endOf(a))[0];
}

type DatedLog = LogEvent & { readonly at: number };

/**
 * Chooses `count` log indexes to show: the newest ones, plus the earliest position at which a log
 * diverges or lags.
 */
function columnsOf(
  logs: readonly DatedLog[],
  reference: LogEvent | undefined,
  count: number,
): readonly number[] {
  const end = Math.max(0, ...logs.map(endOf));
  const newest = Math.max(0, ...logs.map(({ at }) => at));
  const divergences = logs
    .map((log) => divergenceOf(log, reference, newest))
    .filter((at) => at !== undefined);
  const divergence = Math.max(1, Math.min(...divergences, end) - 1);
  // If that position precedes the reference log's recorded tail, there is nothing to compare, so
  // one column is enough.
  const early = divergence < (reference?.first ?? 0) ? 1 : Math.min(3, Math.floor(count / 2));
  if (divergence + count > end)
    return indexes(Math.max(1, Math.min(divergence, end - count + 1)), count);
  return [...indexes(divergence, early), ...indexes(end - count + early + 1, count - early)];
}

/**
 * Returns the first index at which `log` conflicts with or lags behind the reference log. Returns
 * `undefined` if it matches, or is only momentarily behind.
 */
function divergenceOf(
  log: DatedLog,
  reference: LogEvent | undefined,
  newest: number,
): number | undefined {
  if (reference === undefined) return undefined;
  const shared = Math.min(endOf(log), endOf(reference));
  let index = shared;
  while (isConflict(entryOf(log, index), entryOf(reference, index))) index -= 1;
  const isBehind = endOf(log) < endOf(reference) && newest - log.at > behindMs;
  return index < shared || isBehind ? index + 1 : undefined;
}

function isConflict(entry: LogEntry | undefined, expected: LogEntry | undefined): boolean {
  return entry !== undefined && expected !== undefined && entry.term !== expected.term;
}

function indexes(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, number) => first + number);
}

function entryOf(log: LogEvent | undefined, index: number): LogEntry | undefined {
  return log === undefined || index < log.first ? undefined : log.entries[index - log.first];
}
