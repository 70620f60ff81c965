/** A figure beside a reference from the same run: the rows of `ratios`, `queue` and others. */
import { count, fixed, mebibytes, micros, ms, ratioText } from '../../src/base/format/figures.js';
import type { Column } from './benchmark.js';

export interface Figure {
  readonly what: string;
  readonly unit: 'bytes' | 'micros' | 'ms' | 'perSecond' | 'perJob' | 'perCall' | 'percent';
  readonly figure: number;
}

export interface RatioRow extends Figure {
  /** What the figure is divided by, in the same unit. It has no figure if it is not installed. */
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

export function beside<Own extends Figure>(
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
  { head: 'what', of: ({ what }) => what },
  { head: 'figure', show: inUnit, of: ({ figure }) => figure },
  { head: 'reference', of: ({ reference }) => reference?.what },
  {
    head: 'its figure',
    show: inUnit,
    of: ({ reference }) => reference && (reference.figure ?? 'not installed'),
  },
  { head: 'ratio', show: ratioText, hasRange: true, of: ({ ratio }) => ratio },
];
