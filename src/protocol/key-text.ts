/**
 * Keys as text. Other programs may use keys that are no text. Each byte that is not UTF-8 becomes
 * half a character, from U+DC80 to U+DCFF, which no well-formed text has. So whatever the store
 * returns as a key is accepted as that key.
 */
import { readUtf8 } from './text.js';

/** The text of a key's bytes; `keyBytes` turns it back. */
export function keyText(bytes: Uint8Array): string {
  const text = utf8(bytes);
  return text.includes('\ufffd') ? textOfForeign(bytes) : text;
}

/** The same for a key within other bytes. It needs no view of its own. */
export function keyTextAt(bytes: Buffer, start: number, end: number): string {
  const text = readUtf8(bytes, start, end);
  return text.includes('\ufffd') ? textOfForeign(bytes.subarray(start, end)) : text;
}

function utf8({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString();
}

function textOfForeign(bytes: Uint8Array): string {
  let text = '';
  for (let at = 0; at < bytes.length; ) {
    const length = [1, 2, 3, 4].find((count) => isCharacter(bytes.subarray(at, at + count)));
    text += length
      ? utf8(bytes.subarray(at, at + length))
      : String.fromCharCode(0xdc00 + (bytes[at] ?? 0));
    at += length ?? 1;
  }
  return text;
}

/** Whether these bytes are one character in UTF-8; U+FFFD itself is one, too. */
function isCharacter(bytes: Uint8Array): boolean {
  const text = utf8(bytes);
  return text.codePointAt(0) !== undefined && Buffer.compare(Buffer.from(text), bytes) === 0;
}
