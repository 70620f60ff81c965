/**
 * Strings in shared memory: the keys and values of a batch.
 *
 * The documented `buffer.write(text, at, 'utf8')` and `buffer.toString('latin1', …)` look the
 * encoding up on each call. The methods below them do not, which shows in the cost of a
 * `set`. Every Node.js has them, and undici uses them too. Only this file relies on them.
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

/** Below this length a loop over the characters is faster than a call into the runtime. */
const loopCharsMax = 32;

const fromCharCode = String.fromCharCode;

/** Whether `text` has a UTF-8 form: no surrogate stands alone. */
export function isWellFormed(text: string): boolean {
  // ES2024, in every Node that we support, not yet in the `lib` that we compile against.
  return (text as unknown as { isWellFormed(): boolean }).isWellFormed();
}

/**
 * The bytes of `text` in UTF-8, for an error. Of a huge text it counts only the characters: to read
 * a string that was joined from parts, V8 first copies all of it.
 */
export function leastByteLength(text: string): number {
  return text.length > 2 ** 20 ? text.length : Buffer.byteLength(text);
}

/**
 * Writes `text` as UTF-8 and returns the offset after it, or -1 if it would end beyond `end`.
 *
 * The text is ASCII exactly if it takes as many bytes as it has characters. A lone surrogate
 * becomes U+FFFD; `isWellFormed` finds it.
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
  // utf8Write says nothing when the room ends. A character takes at most 3 bytes.
  if (length * 3 > end - at && Buffer.byteLength(text) > end - at) return -1;
  return at + raw(target).utf8Write(text, at, end - at);
}

/** The bytes of a text, behind `before` bytes that the caller fills. `undefined` unless it is ASCII. */
export function asciiOf(text: string, before: number): Buffer | undefined {
  const { length } = text;
  // V8 joins longer strings without a copy, and a loop reads those slowly.
  const isShort = length <= 12;
  if (!isShort && Buffer.byteLength(text) !== length) return undefined;
  const bytes = Buffer.allocUnsafe(before + length);
  if (isShort) return writeUtf8(text, bytes, before, bytes.length) < 0 ? undefined : bytes;
  raw(bytes).latin1Write(text, before, length);
  return bytes;
}

/** As `Buffer.from`, behind `before` bytes that the caller fills. The text must be well-formed. */
export function utf8Of(text: string, before = 0): Buffer {
  const ascii = asciiOf(text, before);
  if (ascii) return ascii;
  const bytes = Buffer.allocUnsafe(before + Buffer.byteLength(text));
  raw(bytes).utf8Write(text, before, bytes.length - before);
  return bytes;
}

/**
 * Writes `text` as UTF-8 and returns the offset after it, or -1 if a surrogate stands alone. The
 * caller has made room for it.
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

/** Writes `text` as UTF-16 and returns the offset after it, or -1 if it would end beyond `end`. */
export function writeUtf16(text: string, target: Buffer, at: number, end: number): number {
  if (text.length * 2 > end - at) return -1;
  return at + raw(target).ucs2Write(text, at, end - at);
}

/** Returns a string with a character for each byte: the cheapest immutable copy. */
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
 * Reads a string that is known to be ASCII. `view` covers the memory of `bytes`.
 *
 * Every command has a key, and most keys are short. For up to 16 characters this is quicker than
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
