/**
 * Fast conversion between strings and bytes, for the keys and values in command batches.
 *
 * The documented `buffer.write(text, at, 'utf8')` and `buffer.toString('latin1', …)` look up the
 * encoding on every call, which measurably slows down a `set`. This file calls the undocumented
 * methods underneath them instead (`utf8Write`, `latin1Slice` and so on). Every Node.js version has
 * these methods, and undici uses them too. No other file relies on them.
 */
import { Buffer } from 'node:buffer';

interface RawBuffer {
  latin1Slice(start: number, end: number): string;
  utf8Slice(start: number, end: number): string;
  ucs2Slice(start: number, end: number): string;
  latin1Write(text: string, at: number, byteLengthMax: number): number;
  utf8Write(text: string, at: number, byteLengthMax: number): number;
  ucs2Write(text: string, at: number, byteLengthMax: number): number;
}

/** Up to this length, a loop over the characters is faster than a native call. */
const loopCharsMax = 32;

const fromCharCode = String.fromCharCode;

/** Whether `text` can be encoded as UTF-8, meaning that it has no lone surrogates. */
export function isWellFormed(text: string): boolean {
  // This ES2024 method exists in every supported Node.js version, but not in the `lib` that we
  // compile against.
  return (text as unknown as { isWellFormed(): boolean }).isWellFormed();
}

/**
 * Returns a lower bound for the UTF-8 length of `text`, for use in an error message. For a huge
 * string, it returns the character count, because V8 would have to copy a concatenated string in
 * full before measuring it.
 */
export function leastByteLength(text: string): number {
  return text.length > 2 ** 20 ? text.length : Buffer.byteLength(text);
}

/**
 * Writes `text` as UTF-8 and returns the offset just past it, or -1 if it would extend beyond
 * `end`.
 *
 * The text is ASCII if and only if it takes one byte per character. A lone surrogate is written as
 * U+FFFD, so check `isWellFormed` to detect that.
 */
export function writeUtf8(text: string, target: Buffer, at: number, end: number): number {
  const length = text.length;
  if (length > end - at) return -1;
  if (length <= loopCharsMax) {
    let seen = 0;
    for (let i = 0; i < length; i++) {
      const code = text.charCodeAt(i);
      seen |= code;
      target[at + i] = code;
    }
    if (seen < 0x80) return at + length;
  }
  // utf8Write truncates silently, so check the space first. A UTF-16 code unit takes at most 3
  // bytes.
  if (length * 3 > end - at && Buffer.byteLength(text) > end - at) return -1;
  return at + raw(target).utf8Write(text, at, end - at);
}

/**
 * Encodes an ASCII string into a new buffer, after `before` bytes that the caller must fill.
 * Returns `undefined` if the string is not ASCII.
 */
export function asciiOf(text: string, before: number): Buffer | undefined {
  const { length } = text;
  // V8 represents longer concatenated strings as ropes, which a loop reads slowly.
  const isShort = length <= 12;
  if (!isShort && Buffer.byteLength(text) !== length) return undefined;
  const bytes = Buffer.allocUnsafe(before + length);
  if (isShort) return writeUtf8(text, bytes, before, bytes.length) < 0 ? undefined : bytes;
  raw(bytes).latin1Write(text, before, length);
  return bytes;
}

/**
 * Like `Buffer.from(text)`, but leaves `before` bytes at the start for the caller to fill. The text
 * must be well-formed.
 */
export function utf8Of(text: string, before = 0): Buffer {
  const ascii = asciiOf(text, before);
  if (ascii) return ascii;
  const bytes = Buffer.allocUnsafe(before + Buffer.byteLength(text));
  raw(bytes).utf8Write(text, before, bytes.length - before);
  return bytes;
}

/**
 * Writes `text` as UTF-8 and returns the offset just past it, or -1 if it contains a lone
 * surrogate. The caller must ensure that there is enough space.
 */
export function writeWellFormed(text: string, target: Buffer, at: number): number {
  let to = at;
  let done = 0;
  for (; text.length <= loopCharsMax && done < text.length; done++) {
    const code = text.charCodeAt(done);
    if (code < 0x80) {
      target[to++] = code;
      continue;
    }
    if (code >= 0xd800 && code < 0xe000) break;
    if (code >= 0x800) target[to++] = 0xe0 | (code >> 12);
    target[to++] = code >= 0x800 ? 0x80 | ((code >> 6) & 0x3f) : 0xc0 | (code >> 6);
    target[to++] = 0x80 | (code & 0x3f);
  }
  if (done === text.length) return to;
  return isWellFormed(text) ? at + raw(target).utf8Write(text, at, target.length - at) : -1;
}

/**
 * Writes `text` as UTF-16 and returns the offset just past it, or -1 if it would extend beyond
 * `end`.
 */
export function writeUtf16(text: string, target: Buffer, at: number, end: number): number {
  if (text.length * 2 > end - at) return -1;
  return at + raw(target).ucs2Write(text, at, end - at);
}

/**
 * Returns a string with one character per byte, which is the cheapest way to make an immutable
 * copy.
 */
export function readLatin1(bytes: Buffer, start: number, end: number): string {
  return raw(bytes).latin1Slice(start, end);
}

export function readUtf8(bytes: Buffer, start: number, end: number): string {
  return raw(bytes).utf8Slice(start, end);
}

export function readUtf16(bytes: Buffer, start: number, end: number): string {
  return raw(bytes).ucs2Slice(start, end);
}

/**
 * Decodes a string that is known to be ASCII. `view` must cover the same memory as `bytes`.
 *
 * Every command has a key, and most keys are short. For up to 16 characters, this is faster than
 * `latin1Slice`.
 */
export function readAscii(bytes: Buffer, view: DataView, start: number, end: number): string {
  const length = end - start;
  if (length === 0) return '';
  if (length > 16 || start + 16 > view.byteLength) return readLatin1(bytes, start, end);
  const a = view.getUint32(start, true);
  const b = view.getUint32(start + 4, true);
  if (length <= 8) {
    const text = eightChars(a, b);
    return length === 8 ? text : text.slice(0, length);
  }
  const c = view.getUint32(start + 8, true);
  const d = view.getUint32(start + 12, true);
  const text = sixteenChars(a, b, c, d);
  return length === 16 ? text : text.slice(0, length);
}

// biome-ignore format: a word a line
function eightChars(a: number, b: number): string {
  return fromCharCode(
    a & 0xff, (a >>> 8) & 0xff, (a >>> 16) & 0xff, a >>> 24,
    b & 0xff, (b >>> 8) & 0xff, (b >>> 16) & 0xff, b >>> 24,
  );
}

// biome-ignore format: a word a line
function sixteenChars(a: number, b: number, c: number, d: number): string {
  return fromCharCode(
    a & 0xff, (a >>> 8) & 0xff, (a >>> 16) & 0xff, a >>> 24,
    b & 0xff, (b >>> 8) & 0xff, (b >>> 16) & 0xff, b >>> 24,
    c & 0xff, (c >>> 8) & 0xff, (c >>> 16) & 0xff, c >>> 24,
    d & 0xff, (d >>> 8) & 0xff, (d >>> 16) & 0xff, d >>> 24,
  );
}

function raw(bytes: Buffer): RawBuffer {
  return bytes as unknown as RawBuffer;
}
