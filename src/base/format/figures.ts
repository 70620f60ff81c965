/** Formats counts, durations, sizes and ratios for display in CLI output and benchmark reports. */

/** Formats a rounded number with thousands separators: `612,345`. */
export function count(value: number): string {
  return Math.round(value).toLocaleString('en-US');
}

/** Formats a count with a singular or plural noun: `3 nodes`, `1 node`. */
export function counted(value: number, noun: string): string {
  return `${count(value)} ${noun}${value === 1 ? '' : 's'}`;
}

/** Formats milliseconds, with fewer decimals for larger values: `0.43 ms`, `231 ms`, `1,204 ms`. */
export function ms(value: number): string {
  const digits = value < 1 ? 2 : value < 10 ? 1 : 0;
  return `${fixed(value, digits)} ms`;
}

/** Formats microseconds, switching to milliseconds from 1,000: `65 µs`, `1.52 ms`. */
export function micros(value: number): string {
  if (value < 1_000) return `${fixed(value, value < 10 ? 1 : 0)} µs`;
  return `${fixed(value / 1_000, value < 10_000 ? 2 : 1)} ms`;
}

/** Formats seconds: `3.2 s`. */
export function seconds(value: number): string {
  return `${fixed(value, 1)} s`;
}

/** Formats a byte count in mebibytes: `143 MiB`. */
export function mebibytes(bytes: number): string {
  return `${count(bytes / 2 ** 20)} MiB`;
}

export function fixed(value: number, digits: number): string {
  return value.toLocaleString('en-US', {
    minimumFractionDigits: digits,
    maximumFractionDigits: digits,
  });
}

/** Formats a ratio, with fewer decimals for larger values: `0.48`, `2.35`, `11.4`, `118`. */
export function ratioText(value: number): string {
  return fixed(value, value < 10 ? 2 : value < 100 ? 1 : 0);
}

/** Formats a fraction (0 to 1) as a percentage: `97.8 %`. */
export function percent(share: number): string {
  return `${fixed(100 * share, 1)} %`;
}

/**
 * A `JSON.stringify` replacer that rounds numbers to three decimals. Further digits are measurement
 * noise.
 */
export function rounded(_name: string, value: unknown): unknown {
  return typeof value === 'number' ? Math.round(value * 1_000) / 1_000 : value;
}
