/**
 * The geometry of the web dashboard's ring view, in which a cluster's nodes are arranged in a
 * circle with a link between every pair. `RingShape` computes their pixel positions for a given
 * canvas size, and does hit testing: which link is under the pointer, and which links a dragged
 * line crosses.
 */

export interface Point {
  readonly x: number;
  readonly y: number;
}

/** One direction of a link, from the edge of one node to the edge of the other. */
export interface RingLane {
  readonly from: string;
  readonly to: string;
  readonly begin: Point;
  readonly end: Point;
}

/** The offset of each direction from the link's centre line, in pixels. */
const laneOffset = 4;

export class RingShape {
  readonly width: number;
  /** The radius of a node's circle. */
  readonly radius: number;
  readonly positions: ReadonlyMap<string, Point>;
  readonly lanes: readonly RingLane[];

  constructor(nodes: readonly string[], { width, height }: { width: number; height: number }) {
    this.width = width;
    const space = Math.min(width, height);
    const wanted = Math.max(24, Math.min(52, space / (nodes.length < 6 ? 8 : 10)));
    // Limit the radius so that adjacent nodes stay a quarter of their diameter apart.
    const sine = Math.sin(Math.PI / Math.max(2, nodes.length));
    this.radius = Math.max(1, Math.min(wanted, ((space / 2 - 8) * sine) / (1.25 + sine)));
    const angles = nodes.map((_, number) => (2 * Math.PI * number) / nodes.length - Math.PI / 2);
    const [left, right] = extentOf(angles.map(Math.cos));
    const [top, bottom] = extentOf(angles.map(Math.sin));
    // Let the ring stretch slightly into an ellipse, to make better use of the space.
    const [across, down] = [width, height].map((size) => size / 2 - this.radius - 8) as Pair;
    const [stretch, rise] = [(2 * across) / (right - left), (2 * down) / (bottom - top)];
    this.positions = new Map(
      nodes.map((name, number) => {
        const angle = angles[number] ?? 0;
        const x = Math.min(stretch, rise * 1.25) * (Math.cos(angle) - (left + right) / 2);
        const y = Math.min(rise, stretch * 1.25) * (Math.sin(angle) - (top + bottom) / 2);
        return [name, { x: width / 2 + x, y: height / 2 + y }];
      }),
    );
    this.lanes = nodes.flatMap((from) =>
      nodes.filter((to) => to !== from).map((to) => this.#laneOf(from, to)),
    );
  }

  /** Returns the link closest to a point, if one is within 12 pixels. */
  linkAt(point: Point): readonly [string, string] | undefined {
    const near = this.lanes
      .map(({ from, to, begin, end }) => ({ from, to, apart: distance(point, begin, end) }))
      .filter(({ apart }) => apart < 12)
      .sort((a, b) => a.apart - b.apart)[0];
    return near && pair(near.from, near.to);
  }

  /** Returns the links that the line segment from `a` to `b` crosses. */
  linksAcross(a: Point, b: Point): (readonly [string, string])[] {
    return this.lanes
      .filter(({ from, to }) => from < to)
      .filter(({ from, to }) => isCrossing([a, b], [this.#positionOf(from), this.#positionOf(to)]))
      .map(({ from, to }) => pair(from, to));
  }

  #laneOf(from: string, to: string): RingLane {
    const [a, b] = [this.#positionOf(from), this.#positionOf(to)];
    const length = Math.hypot(b.x - a.x, b.y - a.y) || 1;
    const [x, y] = [(b.x - a.x) / length, (b.y - a.y) / length];
    const edge = Math.min(this.radius + 7, length / 2 - 2);
    const position = (along: number): Point => ({
      x: a.x + x * along - y * laneOffset,
      y: a.y + y * along + x * laneOffset,
    });
    return { from, to, begin: position(edge), end: position(length - edge) };
  }

  #positionOf(name: string): Point {
    return this.positions.get(name) ?? { x: 0, y: 0 };
  }
}

type Pair = [number, number];

/**
 * Returns the minimum and maximum, widened if necessary so that they differ even for a single node.
 */
function extentOf(numbers: readonly number[]): Pair {
  const [least, greatest] = [Math.min(...numbers), Math.max(...numbers)];
  return greatest - least > 0.01 ? [least, greatest] : [least - 1, greatest + 1];
}

/** Returns a link's two node names in sorted order, so that both directions have the same key. */
export function pair(a: string, b: string): readonly [string, string] {
  return a < b ? [a, b] : [b, a];
}

export function between(a: Point, b: Point, share: number): Point {
  return { x: a.x + (b.x - a.x) * share, y: a.y + (b.y - a.y) * share };
}

function distance(point: Point, begin: Point, end: Point): number {
  const [x, y] = [end.x - begin.x, end.y - begin.y];
  const along = ((point.x - begin.x) * x + (point.y - begin.y) * y) / (x * x + y * y || 1);
  const nearest = between(begin, end, Math.max(0, Math.min(1, along)));
  return Math.hypot(point.x - nearest.x, point.y - nearest.y);
}

type Line = readonly [Point, Point];

function isCrossing([a, b]: Line, [c, d]: Line): boolean {
  const side = (from: Point, to: Point, point: Point): number =>
    Math.sign((to.x - from.x) * (point.y - from.y) - (to.y - from.y) * (point.x - from.x));
  return side(a, b, c) !== side(a, b, d) && side(c, d, a) !== side(c, d, b);
}
