/** The whole recording on a line: who led, which faults there were, what clients did. */
import type { Brush } from '../shared/brush.js';
import { type Chronicle, callsBinMs } from './chronicle.js';
import { element } from './elements.js';
import { Surface } from './surface.js';

/** In pixels from the top. */
const reignTop = 2;
const reignHeight = 22;
const troubleTop = 28;
const troubleHeight = 14;
const callsTop = 46;
const callsHeight = 8;

interface Window {
  readonly from: number;
  readonly to: number;
}

export class Overview {
  readonly #surface = new Surface(element('strip'));
  #drawn = '';

  draw(chronicle: Chronicle, { from, to }: Window): void {
    const { reigns, troubles, happenings, calls } = chronicle;
    const counts = [reigns.length, troubles.length, happenings.length, calls.size];
    // A live recording becomes longer all the time. The strip follows it in steps of a pixel.
    const { width, version } = this.#surface;
    const drawn = [version, ...counts, Math.floor(Math.log1p(to - from) * width), from].join(' ');
    if (drawn === this.#drawn) return;
    this.#drawn = drawn;
    const brush = this.#surface.clear();
    if (brush === undefined) return;
    const xOf = (at: number): number => {
      return Math.max(0, Math.min(1, (at - from) / (to - from || 1))) * width;
    };
    drawReigns(brush, chronicle, xOf);
    drawTroubles(brush, chronicle, xOf);
    drawCalls(brush, chronicle, xOf);
  }
}

type Place = (at: number) => number;

function drawReigns(
  { pen, use, write }: Brush,
  { reigns, happenings }: Chronicle,
  xOf: Place,
): void {
  for (const [number, { id, term, from, to }] of reigns.entries()) {
    const [left, right] = [xOf(from), xOf(to)];
    // Of an older leader that does not know yet, the lower edge stays in sight.
    const isSecond = reigns.slice(0, number).some((before) => before.to > from);
    const height = isSecond ? reignHeight - 6 : reignHeight;
    use(`term-${term % 6}`);
    pen.fillRect(left, reignTop, Math.max(1, right - left - 1), height);
    use(`term-${term % 6}-ink`);
    pen.fillRect(left, reignTop, 2, height);
    const text = `${id} · term ${term}`;
    write(text, { x: left + 7, y: reignTop + height / 2 + 0.5, room: right - left - 12, size: 11 });
  }
  use('faint');
  for (const { at, kind } of happenings) {
    if (kind === 'election') pen.fillRect(xOf(at), reignTop + reignHeight, 1, 4);
  }
}

function drawTroubles({ pen, use, write }: Brush, { troubles }: Chronicle, xOf: Place): void {
  let free = 0;
  for (const { text, from, to } of troubles) {
    const [left, right] = [xOf(from), xOf(to)];
    use('band');
    pen.fillRect(left, troubleTop, Math.max(2, right - left), troubleHeight);
    use('band-ink');
    pen.fillRect(left, troubleTop, 1.5, troubleHeight);
    const x = left + 6;
    if (right - x < 30 || x < free) continue;
    free = x + 8 + write(text, { x, y: troubleTop + 7.5, room: right - x - 4, size: 10 });
  }
}

function drawCalls({ pen, use }: Brush, { calls }: Chronicle, xOf: Place): void {
  for (const outcome of ['ok', 'fail', 'info'] as const) {
    use(outcome === 'ok' ? 'done' : outcome === 'fail' ? 'bad' : 'unknown');
    const height = outcome === 'ok' ? callsHeight / 2 : callsHeight;
    for (const [bin, worst] of calls) {
      if (worst !== outcome) continue;
      pen.fillRect(xOf(bin * callsBinMs), callsTop + callsHeight - height, 1.5, height);
    }
  }
}
