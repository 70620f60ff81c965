/** Where nodes and links lie in the ring, and which links a line crosses. */

export interface Point {
  readonly x: number;
  readonly y: number;
}

/** One direction of a link, from the edge of a node to that of the other. */
export interface RingLane {
  readonly from: string;
  readonly to: string;
  readonly begin: Point;
  readonly end: Point;
}

/** The two directions of a link lie so far beside its middle. */
const besideMiddle = 4;

export class RingShape {
  readonly width: number;
  /** Of a node. */
  readonly radius: number;
  readonly positions: ReadonlyMap<string, Point>;
  readonly lanes: readonly RingLane[];

  constructor(nodes: readonly string[], { width, height }: { width: number; height: number }) {
    this.width = width;
    const space = Math.min(width, height);
    const wanted = Math.max(24, Math.min(52, space / (nodes.length < 6 ? 8 : 10)));
    // Neighbours keep a gap of a quarter of their width.
    const sine = Math.sin(Math.PI / Math.max(2, nodes.length));
    this.radius = Math.max(1, Math.min(wanted, ((space / 2 - 8) * sine) / (1.25 + sine)));
    const angles = nodes.map((_, number) => (2 * Math.PI * number) / nodes.length - Math.PI / 2);
    const [left, right] = ends(angles.map(Math.cos));
    const [top, bottom] = ends(angles.map(Math.sin));
    // A ring that is a little wider or higher than round uses the room better.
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

  /** The link near a point. */
  linkAt(point: Point): readonly [string, string] | undefined {
    const near = this.lanes
      .map(({ from, to, begin, end }) => ({ from, to, apart: distance(point, begin, end) }))
      .filter(({ apart }) => apart < 12)
      .sort((a, b) => a.apart - b.apart)[0];
    return near && pair(near.from, near.to);
  }

  /** The links that a line from `a` to `b` crosses. */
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
      x: a.x + x * along - y * besideMiddle,
      y: a.y + y * along + x * besideMiddle,
    });
    return { from, to, begin: position(edge), end: position(length - edge) };
  }

  #positionOf(name: string): Point {
    return this.positions.get(name) ?? { x: 0, y: 0 };
  }
}

type Pair = [number, number];

/** The least and the greatest; they differ, even for a single node. */
function ends(numbers: readonly number[]): Pair {
  const [least, greatest] = [Math.min(...numbers), Math.max(...numbers)];
  return greatest - least > 0.01 ? [least, greatest] : [least - 1, greatest + 1];
}

/** A link has one name, whichever end comes first. */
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
