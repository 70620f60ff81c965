/**
 * Chooses the axes for the plots of `balsa bench --html`. Numeric values get a linear or
 * logarithmic scale, depending on their range, and other values become evenly spaced categories.
 */
import type { Axis } from '../../../../base/format/plot/line-plot.ts';

export type Unit = Pick<Axis, 'label' | 'show'>;

export interface FlagAxis {
  readonly axis: Axis;
  /** The position on the axis of each of the flag's values, in the order given. */
  readonly places: readonly number[];
  readonly isNumeric: boolean;
}

/** Values that differ by at least this factor get a logarithmic axis. */
const logSpanMin = 100;

export function compact(value: number): string {
  return value.toLocaleString('en-US', { notation: 'compact', maximumSignificantDigits: 3 });
}

export function numericAxis({ label, show }: Unit, values: readonly number[]): Axis {
  const least = Math.min(...values);
  return least > 0 && Math.max(...values) >= logSpanMin * least
    ? { label: `${label}, log scale`, show, scale: 'log' }
    : { label, show, scale: 'linear' };
}

export function categoryAxis(label: string, names: readonly string[]): Axis {
  return { label, scale: 'linear', ticks: [...names.keys()], show: (at) => names[at] ?? '' };
}

/**
 * Returns an axis with a tick for each distinct value of a command-line flag that a sweep varies.
 */
export function flagAxis(flag: string, values: readonly string[]): FlagAxis {
  // `n3=1,n2=5` and `n3=40,n2=5` are numeric too, because they differ in only one number.
  const parts = values.map((value) => value.split(/[,=]/));
  const [first = []] = parts;
  const [at = 0, ...others] = [...first.keys()].filter((at) =>
    parts.some((one) => one[at] !== first[at]),
  );
  const places = parts.map((one) => Number(one[at]));
  if (others.length > 0 || places.some(Number.isNaN)) {
    return { axis: categoryAxis(flag, values), places: [...values.keys()], isNumeric: false };
  }
  const show = (value: number): string => (value >= 1e4 ? compact(value) : String(value));
  const axis = numericAxis({ label: at === 0 ? flag : `${flag} ${first[at - 1]}`, show }, places);
  return { axis: { ...axis, ticks: places.toSorted((a, b) => a - b) }, places, isNumeric: true };
}
