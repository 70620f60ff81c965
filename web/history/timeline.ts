/**
 * Computes the layout for the history page, which visualizes a linearizability check. `timelineOf`
 * turns the operations on one key into bars on a horizontal axis, with one row per client, and
 * places the faults and leadership periods on the same axis.
 *
 * The checker supplies only the order of the operations. This file picks a linearization point
 * (`effect`) for each one that lies within its bar and respects that order.
 */
import type { PageKey, PageOperation } from '../../src/lab/check/page/page-key.ts';

/** Maps between times in µs and positions on the axis, which run from 0 to `end`. */
interface Scale {
  readonly position: (time: number) => number;
  readonly time: (position: number) => number;
  readonly end: number;
}

/** An operation, with its row and its start and end positions. */
export interface Bar {
  readonly operation: PageOperation;
  readonly row: number;
  readonly begin: number;
  end: number;
  /** Whether the checker could not place the operation in the linearization. */
  readonly isStuck: boolean;
  /**
   * The operation's linearization point, its rank in the order, and the key's value before and
   * after it. Absent if the operation is not part of the linearization.
   */
  effect?: {
    readonly position: number;
    readonly number: number;
    readonly values: [string, string];
  };
}

/** An interval, both as times (`begun`, `until`) and as axis positions (`begin`, `end`). */
interface Span {
  readonly begun: number;
  readonly until: number | null;
  readonly begin: number;
  readonly end: number;
}

/** An injected fault. */
interface Band extends Span {
  readonly name: string;
}

/** The period during which one node was leader in one term. */
interface LeaderTerm extends Span {
  readonly leader: string;
  readonly term: number;
}

export interface Timeline {
  readonly scale: Scale;
  /** All bars, in order of invocation. */
  readonly bars: readonly Bar[];
  readonly rows: readonly { readonly client: string; readonly bars: Bar[] }[];
  /** The linearized bars, in linearization order. */
  readonly order: readonly Bar[];
  readonly bands: readonly Band[];
  readonly reigns: readonly LeaderTerm[];
}

/**
 * Lays out one key's history. With `isEven`, consecutive events are spaced equally instead of in
 * proportion to the time between them.
 */
export function timelineOf(key: PageKey, isEven: boolean): Timeline {
  const scale = isEven ? evenScale(key) : realScale(key);
  const clients = [...new Set(key.operations.map(([client]) => client))].sort(byName);
  const rows = clients.map((client) => ({ client, bars: [] as Bar[] }));
  const rowOf = new Map(clients.map((client, row) => [client, row]));
  const stuck = new Set(key.stuck);
  const bars = key.operations.map((operation, number): Bar => {
    const [client, invoked, done] = operation;
    const begin = scale.position(invoked);
    const end = done === null ? scale.end : scale.position(done);
    return { operation, row: rowOf.get(client) ?? 0, begin, end, isStuck: stuck.has(number) };
  });
  for (const bar of bars) {
    const row = rows[bar.row]?.bars ?? [];
    const before = row.at(-1);
    // An operation that never completed is open-ended, but must not overlap the client's next one.
    if (before?.operation[2] === null) before.end = bar.begin;
    row.push(bar);
  }
  const order = key.linearization.flatMap((number) => bars[number] ?? []);
  placeLinearizationPoints(order, scale.end);
  const spanOf = (begun: number, until: number | null): Span => {
    const end = until === null ? scale.end : scale.position(until);
    return { begun, until, begin: scale.position(begun), end };
  };
  const bands = key.bands.map(([name, ...times]) => ({ name, ...spanOf(...times) }));
  const reigns = key.reigns.map(([leader, term, ...times]) => {
    return { leader, term, ...spanOf(...times) };
  });
  return { scale, bars, rows, order, bands, reigns };
}

/** Compares names in natural order, so that `c2` sorts before `c10`. */
export function byName(one: string, other: string): number {
  return one.localeCompare(other, 'en', { numeric: true });
}

/** Returns a scale on which a position is simply the time in µs. */
function realScale({ operations, bands, reigns }: PageKey): Scale {
  let last = 1;
  for (const [, invoked, done] of operations) last = Math.max(last, invoked, done ?? 0);
  for (const [, begun, until] of bands) last = Math.max(last, begun, until ?? 0);
  for (const [, , begun, until] of reigns) last = Math.max(last, begun, until ?? 0);
  return { position: (time) => time, time: (position) => position, end: last * 1.02 };
}

/** Returns a scale on which all invocations and completions are equally spaced, in time order. */
function evenScale({ operations }: PageKey): Scale {
  const times = operations.flatMap(([, invoked, done]) => [invoked, done ?? invoked]);
  const moments = [...new Set(times)].sort((a, b) => a - b);
  const last = moments.length - 1;
  const at = (position: number): number => moments[Math.min(Math.max(0, position), last)] ?? 0;
  const position = (time: number): number => {
    if (time < at(0)) return -0.5;
    if (time > at(last)) return last + 0.5;
    let [low, high] = [0, last];
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      if (at(middle) <= time) low = middle;
      else high = middle - 1;
    }
    return low === last ? last : low + (time - at(low)) / (at(low + 1) - at(low));
  };
  const time = (from: number): number => {
    const low = Math.min(Math.max(0, Math.floor(from)), last);
    return at(low) + Math.min(1, Math.max(0, from - low)) * (at(low + 1) - at(low));
  };
  return { position, time, end: last + 1 };
}

/**
 * Sets each bar's `effect`. An operation takes effect as early as it can: at its invocation, or
 * just after the previous operation in `order`.
 */
function placeLinearizationPoints(order: readonly Bar[], end: number): void {
  const latest = latestOf(order, end);
  let position = Number.NEGATIVE_INFINITY;
  const positions = order.map(({ begin }) => {
    position = Math.max(position, begin);
    return position;
  });
  let value = 'absent';
  for (let first = 0; first < order.length;) {
    const begin = positions[first] ?? 0;
    let after = first + 1;
    while (positions[after] === begin) after += 1;
    // Spread out points that would coincide, so that their order is visible.
    let space = begin;
    for (const [step, bar] of order.slice(first, after).entries()) {
      const most = Math.min(positions[after] ?? end, latest[first + step] ?? end);
      space += Math.max(0, most - space) / (after - first - step + 1);
      const left = bar.operation[7] ?? value;
      bar.effect = { position: space, number: first + step + 1, values: [value, left] };
      value = left;
    }
    first = after;
  }
}

/**
 * Returns the latest position at which each operation can take effect, such that it and all later
 * ones do so before they complete.
 */
function latestOf(order: readonly Bar[], end: number): number[] {
  let limit = end;
  return order
    .toReversed()
    .map((bar) => {
      const [, , done, outcome] = bar.operation;
      if (done !== null && outcome !== 'info') limit = Math.min(limit, bar.end);
      return limit;
    })
    .reverse();
}
