/**
 * Draws the network on the canvas of the web dashboard's ring view, in which the nodes are arranged
 * in a circle: the links and their faults, individual messages or aggregate traffic on them, and
 * the line that a user drags to cut links. A new `LinkPainter` is created for each animation frame.
 */
import type { Scene } from '../../src/lab/recording/scene.ts';
import type { Brush } from '../shared/brush.ts';
import { between, type Point, pair, type RingLane, type RingShape } from './ring-shape.ts';

export type SentMessage = Scene['messages'][number];

/**
 * What is wrong with a link. `poor` means slow or lossy, and `unused` means that one end is down.
 */
export type LinkCondition = 'cut' | 'poor' | 'unused';

/**
 * Message labels are omitted if there would be more than this many, as they would be unreadable.
 */
const labelsMax = 8;
/** With more nodes than this, links are drawn thin so that messages and cuts stand out. */
const thickNodesMax = 7;

/** The position of a message label. `y` is its vertical centre. */
interface LabelBox {
  readonly left: number;
  readonly width: number;
  readonly y: number;
}

export class LinkPainter {
  /** The labels drawn so far in this frame, which later ones must not overlap. */
  readonly #labels: LabelBox[] = [];
  readonly #brush: Brush;
  readonly #shape: RingShape;

  constructor(brush: Brush, shape: RingShape) {
    this.#brush = brush;
    this.#shape = shape;
  }

  drawLinks(
    conditions: ReadonlyMap<string, LinkCondition>,
    marked: readonly (readonly string[] | undefined)[],
  ): void {
    const { pen, useColour } = this.#brush;
    for (const lane of this.#shape.lanes) {
      if (lane.from > lane.to) continue;
      const name = pair(lane.from, lane.to).join(' ');
      const condition = conditions.get(name);
      const isMarked = marked.some((link) => link?.join(' ') === name);
      const [begin, end] = this.#middleOf(lane);
      useColour(condition === 'cut' ? 'bad' : condition === 'poor' ? 'unknown' : 'line');
      if (isMarked && condition === undefined) useColour('faint');
      const isThin = condition !== 'cut' && this.#shape.positions.size > thickNodesMax;
      pen.lineWidth = isMarked ? 3 : isThin ? 0.6 : 1.5;
      pen.setLineDash(condition === 'poor' ? [7, 5] : condition === 'unused' ? [1, 6] : []);
      if (condition === 'cut') this.#drawGap(begin, end);
      else this.#line(begin, end);
    }
    pen.setLineDash([]);
  }

  /**
   * Draws traffic as dots that move along the links. A higher message rate puts them closer
   * together.
   */
  drawTraffic(traffic: Scene['traffic'], screenMs: number): void {
    const { pen, useColour } = this.#brush;
    useColour('flow');
    pen.lineWidth = 3;
    pen.lineCap = 'round';
    for (const { from, to, perSecond } of traffic) {
      const lane = this.#laneOf(from, to);
      if (lane === undefined || perSecond <= 0) continue;
      const gap = Math.max(8, 44 - 9 * Math.log10(1 + perSecond));
      pen.setLineDash([0.1, gap]);
      pen.lineDashOffset = -(screenMs / 25) % (gap + 0.1);
      this.#line(lane.begin, lane.end);
    }
    pen.setLineDash([]);
    pen.lineCap = 'butt';
  }

  /**
   * Draws each message in flight at its current position, or mid-link if `isStill` (reduced
   * motion).
   */
  drawMessages(messages: readonly SentMessage[], { at, hopMs }: Scene, isStill: boolean): void {
    const marks = messages.flatMap((message) => {
      const lane = this.#laneOf(message.from, message.to);
      if (lane === undefined) return [];
      const until = message.until ?? message.at + hopMs;
      const share = isStill ? 0.5 : (at - message.at) / (until - message.at || 1);
      const isLost = message.until === null && (isStill || share > 0.4);
      const position = between(lane.begin, lane.end, Math.max(0, Math.min(1, share)));
      return {
        name: isLost ? 'lost' : message.type,
        from: message.from,
        position,
        isLost,
        message,
      };
    });
    // A node often sends the same type of message to all peers, so label only one of them.
    const named = new Map(marks.map((mark) => [`${mark.name} ${mark.from}`, mark]));
    if (named.size <= labelsMax) {
      for (const { name, position } of named.values()) this.#drawLabel(name, position);
    }
    for (const { message, position, isLost } of marks)
      this.#drawMark(message.type, position, isLost);
  }

  /** Draws the line that the user is dragging, and previews the links that it will cut. */
  drawStroke(line: readonly Point[], crossed: readonly (readonly [string, string])[]): void {
    const { pen, useColour } = this.#brush;
    useColour('bad');
    pen.lineWidth = 3;
    for (const [from, to] of crossed) {
      const lane = this.#laneOf(from, to);
      if (lane) this.#drawGap(...this.#middleOf(lane));
    }
    pen.lineWidth = 1.5;
    pen.setLineDash([3, 4]);
    pen.beginPath();
    for (const { x, y } of line) pen.lineTo(x, y);
    pen.stroke();
    pen.setLineDash([]);
  }

  #laneOf(from: string, to: string): RingLane | undefined {
    return this.#shape.lanes.find((lane) => lane.from === from && lane.to === to);
  }

  /** Returns the end points of a link's centre line, halfway between its two directions. */
  #middleOf({ from, to, begin, end }: RingLane): [Point, Point] {
    const back = this.#laneOf(to, from);
    if (back === undefined) return [begin, end];
    return [between(begin, back.end, 0.5), between(end, back.begin, 0.5)];
  }

  #line(begin: Point, end: Point): void {
    const { pen } = this.#brush;
    pen.beginPath();
    pen.moveTo(begin.x, begin.y);
    pen.lineTo(end.x, end.y);
    pen.stroke();
  }

  /** Draws a cut link as two halves with a gap between them, each ending in a crossbar. */
  #drawGap(begin: Point, end: Point): void {
    const length = Math.hypot(end.x - begin.x, end.y - begin.y) || 1;
    const [x, y] = [((end.x - begin.x) / length) * 6, ((end.y - begin.y) / length) * 6];
    for (const [from, share] of [
      [begin, 0.5 - 7 / length],
      [end, 0.5 + 7 / length],
    ] as const) {
      const stop = between(begin, end, share);
      this.#line(from, stop);
      this.#line({ x: stop.x - y, y: stop.y + x }, { x: stop.x + y, y: stop.y - x });
    }
  }

  /**
   * Draws a message: a diamond for votes, a square for entries and snapshots, and otherwise a
   * circle. Responses are hollow, and a lost message is a cross.
   */
  #drawMark(type: string, { x, y }: Point, isLost: boolean): void {
    const { pen, useColour } = this.#brush;
    const isVote = /vote/i.test(type);
    const size = /heartbeat/i.test(type) ? 3.5 : 5.5;
    useColour(isLost ? 'bad' : isVote ? 'vote' : 'message');
    pen.lineWidth = 2;
    pen.beginPath();
    if (isLost) {
      pen.moveTo(x - 5, y - 5);
      pen.lineTo(x + 5, y + 5);
      pen.moveTo(x + 5, y - 5);
      pen.lineTo(x - 5, y + 5);
    } else if (isVote) {
      for (const [across, down] of [
        [0, -7],
        [7, 0],
        [0, 7],
        [-7, 0],
      ] as const) {
        pen.lineTo(x + across, y + down);
      }
      pen.closePath();
    } else if (/append|snapshot/i.test(type)) pen.rect(x - size, y - size, 2 * size, 2 * size);
    else pen.arc(x, y, size, 0, 7);
    if (/response$/i.test(type) && !isLost) {
      pen.stroke();
      useColour('panel');
    }
    if (isLost) pen.stroke();
    else pen.fill();
  }

  /**
   * Draws a label on whichever side of the message is free of nodes and other labels, if either is.
   */
  #drawLabel(name: string, { x, y }: Point): void {
    const { pen, useColour, measure } = this.#brush;
    const text = name.replace(/Response$/, ' response');
    const width = measure(text, 11) + 6;
    const left = [x + 9, x - 9 - width].find((side) => this.#isFree({ left: side, width, y }));
    if (left === undefined) return;
    this.#labels.push({ left, width, y });
    useColour('paper');
    pen.globalAlpha = 0.8;
    pen.fillRect(left, y - 8, width, 16);
    pen.globalAlpha = 1;
    useColour('ink');
    pen.fillText(text, left + 3, y + 0.5);
  }

  #isFree({ left, width, y }: LabelBox): boolean {
    const isOnNode = [...this.#shape.positions.values()].some((node) => {
      const nearest = Math.max(left, Math.min(left + width, node.x));
      return Math.hypot(node.x - nearest, node.y - y) < this.#shape.radius + 10;
    });
    const isOnName = this.#labels.some((name) => {
      const isBeside = left > name.left + name.width || name.left > left + width;
      return !isBeside && Math.abs(name.y - y) < 16;
    });
    return !isOnNode && !isOnName && left > 0 && left + width < this.#shape.width;
  }
}
