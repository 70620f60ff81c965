/** Where a number stands on an axis, and which numbers the axis shows. */

export type ScaleKind = 'linear' | 'log';

export interface Scale {
  /** Where a number stands, from 0 at the beginning to 1 at the end. */
  at(value: number): number;
  readonly ticks: readonly number[];
}

/** Ticks of a linear axis, about. */
const ticksWanted = 5;

/** An axis that has room for all of these numbers. A linear one begins at 0. */
export function scaleOf(kind: ScaleKind, values: readonly number[]): Scale {
  return kind === 'linear' ? linear(Math.max(...values)) : logarithmic(values);
}

/** An axis from the first of these ticks to the last. What lies outside stands at its ends. */
export function scaleBetween(kind: ScaleKind, ticks: readonly number[]): Scale {
  const place = kind === 'linear' ? Number : Math.log10;
  const [first, last] = [place(ticks[0] ?? 1), place(ticks.at(-1) ?? 1)];
  const at = (value: number): number => (place(value) - first) / (last - first);
  return { at: (value) => (first === last ? 0.5 : Math.min(1, Math.max(0, at(value)))), ticks };
}

function linear(max: number): Scale {
  const rough = (max > 0 ? max : 1) / ticksWanted;
  const power = 10 ** Math.floor(Math.log10(rough));
  const step = power * ([1, 2, 5].find((factor) => factor * power >= rough) ?? 10);
  const count = Math.max(1, Math.ceil(max / step - 1e-9));
  return {
    at: (value) => value / (step * count),
    ticks: Array.from({ length: count + 1 }, (_, place) => place * step),
  };
}

/** From one power of ten to another. What is not above 0 stands at the beginning. */
function logarithmic(values: readonly number[]): Scale {
  const logs = values.filter((value) => value > 0).map(Math.log10);
  const first = Math.floor(Math.min(...logs, Number.MAX_VALUE) + 1e-9);
  if (logs.length === 0) return linear(1);
  const last = Math.max(first + 1, Math.ceil(Math.max(...logs) - 1e-9));
  return {
    at: (value) => (value > 0 ? Math.max(0, (Math.log10(value) - first) / (last - first)) : 0),
    ticks: Array.from({ length: last - first + 1 }, (_, place) => 10 ** (first + place)),
  };
}
