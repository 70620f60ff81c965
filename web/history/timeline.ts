/** Where everything of one key lies on the page: bars in rows, and when they take effect. */
import type { PageKey, PageOperation } from '../../src/lab/check/page/page-key.js';

/** The axis. Positions are numbers from 0 to `end`. */
interface Scale {
  readonly position: (time: number) => number;
  readonly time: (position: number) => number;
  readonly end: number;
}

/** An operation. */
export interface Bar {
  readonly operation: PageOperation;
  readonly row: number;
  readonly begin: number;
  end: number;
  /** There is no place for it in the linearization. */
  readonly isStuck: boolean;
  /** When it takes effect; `undefined` if it does not have to. */
  effect?: {
    readonly position: number;
    readonly number: number;
    readonly values: [string, string];
  };
}

/** Something that lasted: its times, and its positions on the axis. */
interface Span {
  readonly begun: number;
  readonly until: number | null;
  readonly begin: number;
  readonly end: number;
}

interface Band extends Span {
  readonly name: string;
}

interface Reign extends Span {
  readonly leader: string;
  readonly term: number;
}

export interface Timeline {
  readonly scale: Scale;
  /** By invocation. */
  readonly bars: readonly Bar[];
  readonly rows: readonly { readonly client: string; readonly bars: Bar[] }[];
  /** The bars that take effect, in that order. */
  readonly order: readonly Bar[];
  readonly bands: readonly Band[];
  readonly reigns: readonly Reign[];
}

/** With `isEven` any two events have the same room between them, however long it took. */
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
    // What was never completed is open, but must not lie under what came after it.
    if (before?.operation[2] === null) before.end = bar.begin;
    row.push(bar);
  }
  const order = key.linearization.flatMap((number) => bars[number] ?? []);
  takeEffect(order, scale.end);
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

/** `c2` before `c10`. */
export function byName(one: string, other: string): number {
  return one.localeCompare(other, 'en', { numeric: true });
}

/** Time as it passed, in µs. */
function realScale({ operations, bands, reigns }: PageKey): Scale {
  let last = 1;
  for (const [, invoked, done] of operations) last = Math.max(last, invoked, done ?? 0);
  for (const [, begun, until] of bands) last = Math.max(last, begun, until ?? 0);
  for (const [, , begun, until] of reigns) last = Math.max(last, begun, until ?? 0);
  return { position: (time) => time, time: (position) => position, end: last * 1.02 };
}

/** Beginnings and ends stand at equal distances, in the order of their times. */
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

/** Each operation takes effect as early as it can after the one before. */
function takeEffect(order: readonly Bar[], end: number): void {
  const latest = latestOf(order, end);
  let position = Number.NEGATIVE_INFINITY;
  const positions = order.map(({ begin }) => {
    position = Math.max(position, begin);
    return position;
  });
  let value = 'absent';
  for (let first = 0; first < order.length; ) {
    const begin = positions[first] ?? 0;
    let after = first + 1;
    while (positions[after] === begin) after += 1;
    // Effects of one moment are spread out, so that their order can be seen.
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

/** Until when each has to take effect, for itself and for all after it to be in time. */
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
