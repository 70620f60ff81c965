/** Finds room for the values that stand above their marks. */

/** Of a digit in the font of the values, in pixels. A guess: there is no font to measure with. */
export const digitWidth = 7.2;

/** A text that belongs to a place. */
export interface PlotLabel {
  readonly x: number;
  readonly label: string;
}

/**
 * Moves labels so that none covers another: halfway between where they would stand if they made way
 * to the right only, and to the left only.
 */
export function apart(
  labels: readonly PlotLabel[],
  { left, right }: { left: number; right: number },
): PlotLabel[] {
  const sorted = labels.toSorted((one, other) => one.x - other.x);
  const gap = (one: PlotLabel, other: PlotLabel | undefined): number =>
    (digitWidth * (one.label.length + (other?.label.length ?? 0))) / 2 + 4;
  const toRight: number[] = [];
  for (let at = 0, least = left; at < sorted.length; at += 1) {
    const label = sorted[at] as PlotLabel;
    const x = Math.max(label.x, least);
    toRight[at] = x;
    least = x + gap(label, sorted[at + 1]);
  }
  const toLeft: number[] = [];
  for (let at = sorted.length - 1, most = right; at >= 0; at -= 1) {
    const label = sorted[at] as PlotLabel;
    const x = Math.min(label.x, most);
    toLeft[at] = x;
    most = x - gap(label, sorted[at - 1]);
  }
  return sorted.map(({ label }, at) => ({
    label,
    x: ((toRight[at] ?? 0) + (toLeft[at] ?? 0)) / 2,
  }));
}
