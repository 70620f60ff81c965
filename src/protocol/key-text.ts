/**
 * Converts the bytes of a key to a string without losing information.
 *
 * Other programs may write keys that are not valid UTF-8. Each invalid byte is mapped to a lone
 * surrogate from U+DC80 to U+DCFF, which no well-formed string contains. Any key that the store
 * returns can therefore be passed back to it, and refers to the same bytes.
 */
import { readUtf8 } from './text.ts';

/** Converts a key's bytes to a string. `keyBytes` is the inverse. */
export function keyText(bytes: Uint8Array): string {
  const text = utf8(bytes);
  return text.includes('\ufffd') ? textOfForeign(bytes) : text;
}

/** Like `keyText`, for a key inside a larger buffer. Avoids creating a view in the common case. */
export function keyTextAt(bytes: Buffer, start: number, end: number): string {
  const text = readUtf8(bytes, start, end);
  return text.includes('\ufffd') ? textOfForeign(bytes.subarray(start, end)) : text;
}

function utf8({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString();
}

function textOfForeign(bytes: Uint8Array): string {
  let text = '';
  for (let at = 0; at < bytes.length;) {
    const length = [1, 2, 3, 4].find((count) => isCharacter(bytes.subarray(at, at + count)));
    text += length
      ? utf8(bytes.subarray(at, at + length))
      : String.fromCharCode(0xdc00 + (bytes[at] ?? 0));
    at += length ?? 1;
  }
  return text;
}

/** Whether the bytes are a valid UTF-8 character, which includes an encoded U+FFFD. */
function isCharacter(bytes: Uint8Array): boolean {
  const text = utf8(bytes);
  return text.codePointAt(0) !== undefined && Buffer.compare(Buffer.from(text), bytes) === 0;
}
