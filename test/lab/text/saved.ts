/** One text, as editors and shells save it. */
const withReturns = (text: string): string => text.replaceAll('\n', '\r\n');
const windowsBytes: Readonly<Record<string, string>> = { '€': '\x80', '“': '\x93', '”': '\x94' };

export const savings: Readonly<Record<string, (text: string) => Buffer>> = {
  'UTF-8': (text) => Buffer.from(text),
  CRLF: (text) => Buffer.from(withReturns(text)),
  CR: (text) => Buffer.from(text.replaceAll('\n', '\r')),
  'a byte order mark': (text) => Buffer.from(`\ufeff${text}`),
  'UTF-16': (text) => Buffer.from(`\ufeff${withReturns(text)}`, 'utf16le'),
  'UTF-16 without a mark': (text) => Buffer.from(text, 'utf16le'),
  'big-endian UTF-16': (text) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
  'Windows-1252': (text) => {
    const bytes = withReturns(text).replace(/[€“”]/g, (letter) => windowsBytes[letter] ?? '');
    return Buffer.from(bytes, 'latin1');
  },
  'Ctrl-Z at the end': (text) => Buffer.from(`${text}\x1a`),
};
