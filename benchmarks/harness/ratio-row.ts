/**
 * Defines the table row of benchmarks that report ratios, such as `ratios`, `queue` and `cache`. A
 * row has a measured value (its "figure"), a reference value from the same run, such as that of
 * another library, and their quotient.
 */
import { count, fixed, mebibytes, micros, ms, ratioText } from '../../src/base/format/figures.ts';
import type { Column } from './benchmark.ts';

export interface Figure {
  readonly what: string;
  readonly unit: 'bytes' | 'micros' | 'ms' | 'perSecond' | 'perJob' | 'perCall' | 'percent';
  readonly figure: number;
}

export interface RatioRow extends Figure {
  /**
   * The divisor of the figure, in the same unit. Its own `figure` is `undefined` if the software to
   * compare with is not installed.
   */
  readonly reference?: { readonly what: string; readonly figure: number | undefined } | undefined;
  readonly ratio?: number | undefined;
}

const units: Readonly<Record<Figure['unit'], (figure: number) => string>> = {
  ...{ bytes: mebibytes, micros, ms, perSecond: count },
  perJob: (figure) => fixed(figure, 3),
  perCall: (figure) => fixed(figure, 1),
  percent: (figure) => `${fixed(figure, 1)} %`,
};

export function inUnit(figure: number, { unit }: Figure): string {
  return units[unit](figure);
}

/** Adds a reference with the label `what` to a measurement, and computes their ratio. */
export function withReference<Own extends Figure>(
  own: Own,
  what: string,
  figure: number | undefined,
): Own & RatioRow {
  return { ...own, reference: { what, figure }, ratio: figure ? own.figure / figure : undefined };
}

export function ratioRowsOf(result: Readonly<Record<string, unknown>>): readonly RatioRow[] {
  return result['ratios'] as readonly RatioRow[];
}

export const ratioColumns: readonly Column<RatioRow>[] = [
  { head: 'measurement', of: ({ what }) => what },
  { head: 'result', show: inUnit, of: ({ figure }) => figure },
  { head: 'reference', of: ({ reference }) => reference?.what },
  {
    head: 'reference result',
    show: inUnit,
    of: ({ reference }) => reference && (reference.figure ?? 'not installed'),
  },
  { head: 'ratio', show: ratioText, hasRange: true, of: ({ ratio }) => ratio },
];
