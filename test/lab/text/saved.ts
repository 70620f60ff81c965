/**
 * Provides functions that encode a text with the encodings and line endings that various editors
 * and shells use.
 */
/** Converts line endings to CRLF. */
const withReturns = (text: string): string => text.replaceAll('\n', '\r\n');

export const savings: Readonly<Record<string, (text: string) => Buffer>> = {
  'UTF-8': (text) => Buffer.from(text),
  CRLF: (text) => Buffer.from(withReturns(text)),
  CR: (text) => Buffer.from(text.replaceAll('\n', '\r')),
  'a byte order mark': (text) => Buffer.from(`\ufeff${text}`),
  'UTF-16': (text) => Buffer.from(`\ufeff${withReturns(text)}`, 'utf16le'),
  'big-endian UTF-16': (text) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
};
