/** Formats counts, sizes and user-supplied text for the web dashboard's store view. */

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
