/** Ranges and defaults in a few words, with the unit that the name of the option ends in. */

const numeric =
  /^(?:an (integer)|a number) (?:above 0|from (.+?))(?: to (.+?))?(?:: .*|, or (.*))?$/;
const binaryUnits = [
  ['GiB', 2 ** 30],
  ['MiB', 2 ** 20],
  ['KiB', 2 ** 10],
] as const;

/** 'an integer from 1 to 9' as '1 to 9'. `undefined` if it is no range of numbers. */
export function rangeInWords(name: string, expected: string): string | undefined {
  const match = numeric.exec(expected);
  if (match === null) return undefined;
  const [, isWhole, min, max, other] = match;
  const end = (text: string): string => {
    const value = Number(text.replaceAll(',', ''));
    return Number.isNaN(value) ? text : amount(name, value);
  };
  const from = min === undefined ? `above ${amount(name, 0)}` : end(min);
  const hasEnd = max !== undefined && max.replaceAll(',', '') !== `${Number.MAX_SAFE_INTEGER}`;
  const open = min === undefined ? from : `${from} or more`;
  // A unit that both ends have is said once.
  const range = hasEnd
    ? `${from} to ${end(max)}`.replace(/(?<!above 0)( \w+)( to \S+\1)$/, '$2')
    : open;
  // The type of the option names the distribution.
  const otherwise = other === undefined || other === 'a distribution' ? '' : `, or ${other}`;
  return `${range}${isWhole ? '' : ', with fractions'}${otherwise}`;
}

/** 'one of a, b' as '`a`, `b`'. `undefined` if it is no choice of words. */
export function choiceInWords(expected: string, quote: string): string | undefined {
  const words = /^one of ([\w-]+(?:, [\w-]+)*)$/.exec(expected)?.[1]?.split(', ');
  return words?.map((word) => `\`${quote}${word}${quote}\``).join(', ');
}

export function valueInWords(name: string, value: unknown): string {
  if (typeof value === 'number' && Number.isFinite(value)) return amount(name, value);
  if (typeof value === 'string') return `\`'${value}'\``;
  if (typeof value !== 'object' || value === null) return `\`${value}\``;
  const parts = Object.entries(value).map(([key, part]) => `${key}: ${part}`);
  return parts.length === 0 ? '`{}`' : `\`{ ${parts.join(', ')} }\``;
}

/** The number that '512 KiB' or '5,000' stands for. */
export function amountOf(text: string): number {
  const [digits = '', unit] = text.split(' ');
  const [, factor = 1] = binaryUnits.find(([name]) => name === unit) ?? [];
  return Number(digits.replaceAll(',', '')) * factor;
}

function amount(name: string, value: number): string {
  const digits = (count: number): string => count.toLocaleString('en-US');
  if (/bytes(?!Per)/i.test(name)) {
    const [unit, factor] = binaryUnits.find(
      ([, size]) => value >= size && value % 1024 === 0 && (4 * value) % size === 0,
    ) ?? ['bytes', 1];
    return value === 1 ? '1 byte' : `${digits(value / factor)} ${unit}`;
  }
  if (/(?:^m|M)s(?:Max)?$|^delay$/.test(name)) return `${digits(value)} ms`;
  return /^(?:seconds|timeout|warmup)$/.test(name) ? `${digits(value)} s` : digits(value);
}
