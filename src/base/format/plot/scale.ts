/**
 * Linear and logarithmic axis scales for SVG plots. A scale maps values to positions and chooses
 * the ticks.
 */

export type ScaleKind = 'linear' | 'log';

export interface Scale {
  /** Maps a value to its position on the axis, from 0 at the start to 1 at the end. */
  at(value: number): number;
  readonly ticks: readonly number[];
}

/** The approximate number of ticks on a linear axis. */
const ticksWanted = 5;

/** Creates a scale that covers all of `values`. A linear scale starts at 0. */
export function scaleOf(kind: ScaleKind, values: readonly number[]): Scale {
  return kind === 'linear' ? linear(Math.max(...values)) : logarithmic(values);
}

/**
 * Creates a scale from the first of the given ticks to the last. Values outside that range are
 * clamped.
 */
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

/** Creates a scale between two powers of ten. Zero and negative values map to the start. */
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
