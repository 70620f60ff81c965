/**
 * Formats all times that the web dashboard shows. Durations and moments in a recording share one
 * notation, numbers with units, and differ only in precision. Colons are reserved for the time of
 * day, so that a moment in a recording cannot be mistaken for one.
 */

const minuteMs = 60_000;
const largeUnits = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', minuteMs],
] as const;

/**
 * Formats a measured or remaining duration to about three digits, such as `0.43 ms`, `1.5 s` or
 * `2 h 5 min`.
 */
export function durationText(ms: number): string {
  const rounded = Number(Number(ms.toFixed(3)).toPrecision(3));
  if (rounded < minuteMs) return exactDurationText(rounded);
  const whole = Math.round(ms / 1_000) * 1_000;
  // Keep the two largest units.
  const largest = largeUnits.findIndex(([, unitMs]) => whole >= unitMs);
  const stepMs = largeUnits[largest + 1]?.[1] ?? 1_000;
  return exactDurationText(whole - (whole % stepMs));
}

/** Formats a configured duration without rounding it, such as `500 ms` or `1 min 30.25 s`. */
export function exactDurationText(ms: number): string {
  if (ms < 1_000) return `${ms} ms`;
  const seconds = Number(((ms % minuteMs) / 1_000).toFixed(6));
  return [...largeParts(ms), ...(seconds > 0 ? [`${seconds} s`] : [])].join(' ');
}

/**
 * Formats a moment as the time since the recording began, such as `5.8 s` or `1 h 6 min 0.3 s`. The
 * number of decimals is fixed, so that a column of moments lines up.
 */
export function momentText(
  atMs: number,
  { decimals = 1 }: { readonly decimals?: number } = {},
): string {
  const stepsPerMs = 10 ** (decimals - 3);
  const whole = Math.round(Math.round(atMs * stepsPerMs) * 10 ** (6 - decimals)) / 1_000;
  return [...largeParts(whole), `${((whole % minuteMs) / 1_000).toFixed(decimals)} s`].join(' ');
}

/** Formats a timestamp as the local date and time, such as `2026-03-01 14:05:09`. */
export function clockText(epochMs: number): string {
  // The Swedish locale formats dates as in ISO 8601.
  return new Date(epochMs).toLocaleString('sv');
}

/** Returns the whole days, hours and minutes of a duration, omitting those that are zero. */
function largeParts(ms: number): string[] {
  let restMs = ms;
  return largeUnits.flatMap(([unit, unitMs]) => {
    const amount = Math.floor(restMs / unitMs);
    restMs -= amount * unitMs;
    return amount > 0 ? [`${amount.toLocaleString('en')} ${unit}`] : [];
  });
}
