/**
 * Formats counts, sizes, durations, timestamps and user-supplied text for the web dashboard's store
 * view.
 */

export function countText(count: number): string {
  return Math.round(count).toLocaleString('en');
}

/** Formats a size in binary units, such as `812 B` or `3.4 MiB`. */
export function bytesText(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const unit = ['B', 'KiB', 'MiB', 'GiB', 'TiB'][power];
  const amount = bytes / 1_024 ** power;
  return `${amount >= 100 ? countText(amount) : Number(amount.toPrecision(3))} ${unit}`;
}

const units = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1_000],
] as const;

/** Formats a duration in its two largest units, such as `2 h 5 min`. */
export function durationText(ms: number): string {
  const at = units.findIndex(([, unitMs]) => ms >= unitMs);
  const [[unit, unitMs] = ['ms', 1], [next, nextMs] = ['', Infinity]] =
    at < 0 ? [] : units.slice(at);
  const rest = Math.floor((ms % unitMs) / nextMs);
  return `${countText(Math.floor(ms / unitMs))} ${unit}${rest > 0 ? ` ${rest} ${next}` : ''}`;
}

/** Formats a timestamp as local time, with the date unless it is today. */
export function clockText(at: number): string {
  const moment = new Date(at);
  const isToday = moment.toDateString() === new Date().toDateString();
  // The Swedish locale formats dates as in ISO 8601.
  return isToday ? moment.toLocaleTimeString('sv') : moment.toLocaleString('sv');
}

/**
 * Escapes invisible characters and bidirectional controls, so that different keys do not look
 * alike.
 */
export function escapeInvisible(text: string): string {
  if (text === '') return '""';
  return text.replace(/[\p{Cc}\p{Cs}\p{Zl}\p{Zp}\p{Bidi_Control}\u200b\ufeff]|^ | $/gu, (found) => {
    return `\\u{${found.codePointAt(0)?.toString(16)}}`;
  });
}
