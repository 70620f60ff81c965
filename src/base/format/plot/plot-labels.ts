/** Positions the value labels in an SVG plot horizontally so that they do not overlap. */

/**
 * The width of a digit in the label font, in pixels. This is an estimate, because no font is
 * available to measure.
 */
export const digitWidth = 7.2;

/** A label and the x coordinate of its centre. */
export interface PlotLabel {
  readonly x: number;
  readonly label: string;
}

/**
 * Moves overlapping labels apart and returns them sorted by x. One pass resolves overlaps by
 * pushing labels to the right, another by pushing them to the left, and each label is placed
 * halfway between its two positions.
 */
export function separateLabels(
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
