/**
 * Turns the bytes of a user's text file into text, by the rule of the WHATWG Encoding Standard: a
 * file is UTF-8, unless its byte order mark says that it is UTF-16.
 */
import { TextDecoder } from 'node:util';

/**
 * Returns the decoder for a file whose first bytes are `start`, which must not be empty. The
 * decoder throws on invalid bytes, because a replacement character (U+FFFD) would make different
 * values compare equal.
 */
export function decoderFor(start: Uint8Array): TextDecoder {
  // The first chunk may contain only one byte of the mark. That is enough, because neither byte
  // occurs in UTF-8.
  const isMarked = (...mark: number[]): boolean =>
    start.subarray(0, mark.length).every((byte, at) => byte === mark[at]);
  const encoding = isMarked(0xff, 0xfe) ? 'utf-16le' : isMarked(0xfe, 0xff) ? 'utf-16be' : 'utf-8';
  return new TextDecoder(encoding, { fatal: true });
}
