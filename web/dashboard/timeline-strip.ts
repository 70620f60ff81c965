/**
 * Draws the web dashboard's timeline strip, a canvas that spans the whole recording. From top to
 * bottom it shows the leaders with elections and membership changes, the faults, and the outcomes
 * of client calls.
 */
import type { Brush } from '../shared/brush.ts';
import { element } from './elements.ts';
import { callsBinMs, type RecordingSummary } from './recording-summary.ts';
import { Surface } from './surface.ts';

/** The positions and heights of the strip's three rows, in pixels from the top. */
const leaderTop = 2;
const leaderHeight = 22;
const faultTop = 28;
const faultHeight = 14;
const callsTop = 46;
const callsHeight = 8;

interface Window {
  readonly from: number;
  readonly to: number;
}

export class TimelineStrip {
  readonly #surface = new Surface(element('strip'), () => this.#last && this.draw(...this.#last));
  #drawn = '';
  #last: [RecordingSummary, Window] | undefined;

  draw(summary: RecordingSummary, { from, to }: Window): void {
    this.#last = [summary, { from, to }];
    const { leaderTerms, faults, notableEvents, calls } = summary;
    const counts = [leaderTerms.length, faults.length, notableEvents.length, calls.size];
    // A live recording grows continuously, so redraw only when the scale has changed by about a
    // pixel.
    const { width, version } = this.#surface;
    const drawn = [version, ...counts, Math.floor(Math.log1p(to - from) * width), from].join(' ');
    if (drawn === this.#drawn) return;
    this.#drawn = drawn;
    const brush = this.#surface.clear();
    if (brush === undefined) return;
    const xOf = (at: number): number => {
      return Math.max(0, Math.min(1, (at - from) / (to - from || 1))) * width;
    };
    drawLeaderTerms(brush, summary, xOf);
    drawFaults(brush, summary, xOf);
    drawCalls(brush, summary, xOf);
    drawChanges(brush, summary, xOf);
  }
}

type Position = (at: number) => number;

function drawLeaderTerms(
  { pen, useColour, write }: Brush,
  { leaderTerms, notableEvents }: RecordingSummary,
  xOf: Position,
): void {
  for (const [number, { id, term, from, to }] of leaderTerms.entries()) {
    const [left, right] = [xOf(from), xOf(to)];
    // If an earlier leader has not yet stepped down, draw this bar shorter so that both stay
    // visible.
    const isSecond = leaderTerms.slice(0, number).some((before) => before.to > from);
    const height = isSecond ? leaderHeight - 6 : leaderHeight;
    useColour(`term-${term % 6}`);
    pen.fillRect(left, leaderTop, Math.max(1, right - left - 1), height);
    useColour(`term-${term % 6}-ink`);
    pen.fillRect(left, leaderTop, 2, height);
    const text = `${id} · term ${term}`;
    write(text, {
      x: left + 7,
      y: leaderTop + height / 2 + 0.5,
      space: right - left - 12,
      size: 11,
    });
  }
  useColour('faint');
  for (const { at, kind } of notableEvents) {
    if (kind === 'election') pen.fillRect(xOf(at), leaderTop + leaderHeight, 1, 4);
  }
}

function drawFaults(
  { pen, useColour, write }: Brush,
  { faults }: RecordingSummary,
  xOf: Position,
): void {
  for (const { from, to } of faults) {
    const [left, right] = [xOf(from), xOf(to)];
    useColour('band');
    pen.fillRect(left, faultTop, Math.max(2, right - left), faultHeight);
    useColour('band-ink');
    pen.fillRect(left, faultTop, 1.5, faultHeight);
  }
  let free = 0;
  for (const { text, from, to } of faults) {
    if (xOf(to) - xOf(from) < 36) continue;
    // A label begins after the marks of any faults that start right after its own.
    const near = faults.findLast((other) => xOf(other.from) < xOf(from) + 30)?.from ?? from;
    const [x, right] = [xOf(near) + 6, xOf(to)];
    if (right - x < 30 || x < free) continue;
    free = x + 8 + write(text, { x, y: faultTop + 7.5, space: right - x - 4, size: 10 });
  }
}

/** Draws a mark for each membership change, and a bar for each period of joint consensus. */
function drawChanges({ pen, useColour }: Brush, summary: RecordingSummary, xOf: Position): void {
  const top = leaderTop + leaderHeight;
  useColour('joint');
  for (const { at, kind } of summary.notableEvents) {
    if (kind === 'members') pen.fillRect(xOf(at), top, 2, 8);
  }
  for (const { from, to } of summary.jointPhases) {
    pen.fillRect(xOf(from), top, xOf(to) - xOf(from), 4);
  }
}

function drawCalls({ pen, useColour }: Brush, { calls }: RecordingSummary, xOf: Position): void {
  for (const outcome of ['ok', 'fail', 'info'] as const) {
    useColour(outcome === 'ok' ? 'done' : outcome === 'fail' ? 'bad' : 'unknown');
    const height = outcome === 'ok' ? callsHeight / 2 : callsHeight;
    for (const [bin, worst] of calls) {
      if (worst !== outcome) continue;
      pen.fillRect(xOf(bin * callsBinMs), callsTop + callsHeight - height, 1.5, height);
    }
  }
}
