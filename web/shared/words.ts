/** Formats counts and times for display in the dashboard and the history page. */

/** Formats a count with its noun, such as `1 key` or `1,200 keys`. */
export function counted(count: number, what: string): string {
  return `${count.toLocaleString('en')} ${what}${count === 1 ? '' : 's'}`;
}

/**
 * Formats a time given in microseconds as s, ms or µs. Times under a millisecond keep nanosecond
 * precision.
 */
export function timeText(micros: number): string {
  if (Math.abs(micros) >= 1e6) return `${Number((micros / 1e6).toFixed(6))} s`;
  if (Math.abs(micros) >= 1e3) return `${Number((micros / 1e3).toFixed(3))} ms`;
  return `${Number(micros.toFixed(3))} µs`;
}
