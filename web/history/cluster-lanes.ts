/**
 * Draws the cluster's lanes at the top of the history page, which visualizes a linearizability
 * check. They sit above the clients' operations, on the same time axis: one lane for each node that
 * was leader, showing its terms, and a few lanes for the injected faults.
 */
import type { Brush } from '../shared/brush.ts';
import { byName, type Timeline } from './timeline.ts';

export const laneHeight = 18;
/** The number of lanes for faults. Further overlapping faults are named only in the tooltip. */
const faultLanesMax = 4;
const fontSize = 11;

/** The area in which the lanes are drawn, in pixels. */
export interface LaneBox {
  readonly top: number;
  /** The left edge of the time axis. Lane names go to the left of it. */
  readonly left: number;
  readonly right: number;
  readonly xOf: (position: number) => number;
}

export class ClusterLanes {
  readonly height: number;
  /** The nodes that were leader at some point, in lane order. */
  readonly leaders: readonly string[];
  readonly #timeline: Timeline;

  constructor(timeline: Timeline) {
    this.#timeline = timeline;
    this.leaders = [...new Set(timeline.reigns.map(({ leader }) => leader))].sort(byName);
    const faultLanes = Math.min(timeline.bands.length, faultLanesMax);
    this.height = (this.leaders.length + faultLanes) * laneHeight;
  }

  draw(brush: Brush, box: LaneBox): void {
    const { pen, useColour } = brush;
    useColour('paper');
    pen.fillRect(0, box.top, box.right, this.height);
    this.#drawLeaderTerms(brush, box);
    this.#drawFaults(brush, box);
    useColour('line');
    if (this.height > 0) pen.fillRect(0, box.top + this.height, box.right, 1);
  }

  #drawLeaderTerms({ pen, useColour, write }: Brush, { top, left, right, xOf }: LaneBox): void {
    for (const { leader, term, begin, end } of this.#timeline.reigns) {
      const y = top + this.leaders.indexOf(leader) * laneHeight;
      const [from, to] = [Math.max(left, xOf(begin)), Math.min(right, xOf(end))];
      if (to < left || from > right) continue;
      useColour(`term-${term % 6}`);
      pen.fillRect(from, y + 2, Math.max(2, to - from - 1), laneHeight - 4);
      useColour(`term-${term % 6}-ink`);
      pen.fillRect(from, y + 2, 2, laneHeight - 4);
      const space = to - from - 10;
      if (space > 8) write(`term ${term}`, { x: from + 6, y: y + 9.5, space, size: fontSize });
    }
  }

  /**
   * Draws each fault in the first free lane. A label may extend past the end of its fault, so that
   * it is readable whenever there is space.
   */
  #drawFaults({ pen, useColour, write, measure }: Brush, { top, left, right, xOf }: LaneBox): void {
    const first = top + this.leaders.length * laneHeight;
    const free = Array.from({ length: faultLanesMax }, () => 0);
    for (const { name, begin, end } of this.#timeline.bands) {
      const [from, to] = [Math.max(left, xOf(begin)), Math.min(right, xOf(end))];
      if (to < left || from > right) continue;
      const width = measure(name, fontSize) + 8;
      // Fault lanes have no names on the left, so a label may extend into that column.
      const x = Math.max(6, Math.min(from, right - width));
      const lane = free.findIndex((taken) => taken <= x);
      if (lane < 0) continue;
      const y = first + lane * laneHeight;
      free[lane] = Math.max(x + width, to) + 6;
      useColour('band');
      pen.fillRect(from, y + 2, Math.max(2, to - from), laneHeight - 4);
      useColour('band-ink');
      pen.fillRect(from, y + 2, 2, laneHeight - 4);
      write(name, { x: x + 6, y: y + 9.5, space: right - x - 6, size: fontSize });
    }
  }
}
