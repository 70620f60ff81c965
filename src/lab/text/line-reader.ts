/**
 * Decodes text files that users supply, such as histories, scripts, expected output and
 * configuration files, and splits them into lines. The testing tools and the command line read all
 * such files through `LineReader`, `decodeText` or `linesOf`.
 *
 * The reader detects UTF-8, UTF-16 and Windows-1252, with or without a byte order mark. Lines may
 * end in LF, CRLF or CR. Invalid input is an error and never becomes a replacement character
 * (U+FFFD), because that would make different values compare equal.
 *
 * The other files in this directory help to parse the decoded text and to explain mistakes in it.
 */
import { isUtf8 } from 'node:buffer';

/** An error at a specific line of a text. The caller adds an error code and the file name. */
export class TextError extends Error {
  /** The line number, starting at 1. */
  readonly line: number;
  /** The part of the message that follows "Line 7", including the final punctuation. */
  readonly problem: string;

  constructor(line: number, problem: string) {
    super(`Line ${line} ${problem}`);
    this.line = line;
    this.problem = problem;
  }
}

/** The maximum line length, so that a file without line breaks cannot exhaust memory. */
const lineLengthMax = 2 ** 26;

/**
 * The characters for bytes 0x80 to 0x9f in Windows-1252. Some versions of Node.js decode them
 * incorrectly.
 */
const windowsCharacters = '€\0‚ƒ„…†‡ˆ‰Š‹Œ\0Ž\0\0‘’“”•–—˜™š›œ\0žŸ';

const advice = 'Save the file as UTF-8.';

/**
 * A streaming decoder. Feed it chunks with `add` and then call `end`. It calls `onLine` for each
 * line.
 */
export class LineReader {
  readonly #onLine: (text: string, line: number) => void;
  /**
   * Bytes that cannot be decoded until more arrive: the first byte of the file, or half of a UTF-16
   * code unit.
   */
  #held: Buffer = Buffer.alloc(0);
  /**
   * The kind of code unit, detected from the first two bytes. `bytes` means UTF-8 or Windows-1252:
   * the input is split into lines as Latin-1, and each line is decoded once it is complete.
   */
  #units: 'bytes' | 'utf-16le' | 'utf-16be' | undefined;
  /**
   * The encoding and number of the first non-ASCII line. All later lines must use the same
   * encoding.
   */
  #seen: { readonly isUtf8: boolean; readonly line: number } | undefined;
  #line = 1;
  /** The current, incomplete line. */
  #rest = '';
  #isAfterReturn = false;

  constructor(onLine: (text: string, line: number) => void) {
    this.#onLine = onLine;
  }

  /**
   * Decodes a chunk and emits the lines that it completes. Throws a `TextError` for invalid input.
   */
  add(chunk: Uint8Array): void {
    const bytes = Buffer.concat([this.#held, chunk]);
    if (bytes.length >= 2) this.#units ??= unitsOf(bytes);
    const isBytes = this.#units === 'bytes';
    const whole = bytes.subarray(0, isBytes ? bytes.length : bytes.length & ~1);
    this.#held = bytes.subarray(whole.length);
    if (this.#units === 'utf-16be') whole.swap16();
    this.#splitLines(whole.toString(isBytes ? 'latin1' : 'utf16le'));
  }

  /** Emits the last line, which is empty if the text ends with a line break. */
  end(): void {
    this.#units ??= 'bytes';
    if (this.#units === 'bytes') this.#splitLines(this.#held.toString('latin1'));
    else if (this.#held.length > 0) {
      throw this.#error('ends in the middle of a UTF-16 character. The file may be truncated.');
    }
    // Some DOS and Windows tools mark the end of a file with Ctrl-Z.
    if (this.#rest.endsWith('\x1a')) this.#rest = this.#rest.slice(0, -1);
    this.#emitLine();
  }

  #splitLines(text: string): void {
    if (text === '') return;
    const own = this.#isAfterReturn && text.startsWith('\n') ? text.slice(1) : text;
    this.#isAfterReturn = text.endsWith('\r');
    for (const [at, part] of own.split(own.includes('\r') ? /\r\n?|\n/ : '\n').entries()) {
      if (at > 0) this.#emitLine();
      this.#rest += part;
      if (this.#rest.length <= lineLengthMax) continue;
      throw this.#error(
        `is longer than the limit of ${lineLengthMax} characters. ` +
          'Check that the input is a text file with line breaks.',
      );
    }
  }

  #emitLine(): void {
    const raw = this.#rest;
    const text = this.#units === 'bytes' && /[\x80-\xff]/.test(raw) ? this.#decode(raw) : raw;
    if (text.includes('\0')) {
      throw this.#error(`is not valid UTF-8, UTF-16 or Windows-1252 text. ${advice}`);
    }
    if (this.#units !== 'bytes' && /\p{Surrogate}/u.test(text)) {
      throw this.#error('is not valid UTF-16: it contains an unpaired surrogate.');
    }
    // Check every line for a byte order mark, because concatenated files have one at the start of
    // each part.
    this.#onLine(text.startsWith('\ufeff') ? text.slice(1) : text, this.#line);
    this.#line += 1;
    this.#rest = '';
  }

  #decode(raw: string): string {
    const bytes = Buffer.from(raw, 'latin1');
    const own = { isUtf8: isUtf8(bytes), line: this.#line };
    this.#seen ??= own;
    if (this.#seen.isUtf8 !== own.isUtf8) {
      const [is, other] = own.isUtf8 ? ['is', 'is not'] : ['is not', 'is'];
      throw this.#error(`${is} encoded as UTF-8, but line ${this.#seen.line} ${other}. ${advice}`);
    }
    if (own.isUtf8) return bytes.toString();
    if (raw.startsWith('\xef\xbb\xbf')) {
      throw this.#error(`starts with a UTF-8 byte order mark, but is not valid UTF-8. ${advice}`);
    }
    return raw.replace(/[\x80-\x9f]/g, (byte) =>
      windowsCharacters.charAt(byte.charCodeAt(0) - 128),
    );
  }

  #error(problem: string): TextError {
    return new TextError(this.#line, problem);
  }
}

const tab = 9;

/**
 * Detects UTF-16 by its byte order mark or, without one, by the zero byte in its first character.
 */
function unitsOf([first = 0, second = 0]: Buffer): 'bytes' | 'utf-16le' | 'utf-16be' {
  if ((first === 0xff && second === 0xfe) || (first >= tab && second === 0)) return 'utf-16le';
  if ((first === 0xfe && second === 0xff) || (first === 0 && second >= tab)) return 'utf-16be';
  return 'bytes';
}

/**
 * Decodes a complete text, and normalizes its line breaks to `\n`. Throws a `TextError` for invalid
 * input.
 */
export function decodeText(bytes: Uint8Array): string {
  const lines: string[] = [];
  const reader = new LineReader((text) => lines.push(text));
  reader.add(bytes);
  reader.end();
  return lines.join('\n');
}

/**
 * Yields each line of a stream as soon as it is complete. Throws a `TextError` for invalid input.
 */
export async function* linesOf(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  const lines: string[] = [];
  const reader = new LineReader((text) => lines.push(text));
  for await (const chunk of chunks) {
    reader.add(chunk);
    yield* lines.splice(0);
  }
  reader.end();
  yield* lines.filter((last) => last !== '');
}
