/**
 * The one reader of text that people have saved: histories, scripts, expectations, configurations.
 *
 * It reads UTF-8, UTF-16 and Windows-1252, with or without a byte order mark. Lines end in LF, CRLF
 * or CR. Nothing becomes a replacement character, because different values would become equal.
 */
import { isUtf8 } from 'node:buffer';

/** Text that cannot be read. The caller gives it a code and the name of the file. */
export class TextError extends Error {
  /** From 1. */
  readonly line: number;
  /** What follows "line 7". */
  readonly problem: string;

  constructor(line: number, problem: string) {
    super(`line ${line} ${problem}`);
    this.line = line;
    this.problem = problem;
  }
}

/** The longest line. A file without line ends must not fill the memory. */
const lineLengthMax = 2 ** 26;

/** The bytes 80 to 9f of Windows-1252. Some versions of Node.js decode them wrongly. */
const windowsCharacters = '€\0‚ƒ„…†‡ˆ‰Š‹Œ\0Ž\0\0‘’“”•–—˜™š›œ\0žŸ';

const advice = 'save the file as UTF-8';

/** Cuts chunks of bytes into lines of text. */
export class LineReader {
  readonly #onLine: (text: string, line: number) => void;
  /** Bytes that wait for more: the first one of the file, or half a code unit of UTF-16. */
  #held: Buffer = Buffer.alloc(0);
  /** Bytes are cut into lines as Latin-1, and each line is decoded when it is complete. */
  #units: 'bytes' | 'utf-16le' | 'utf-16be' | undefined;
  /** What the first line that is not ASCII was. All others must be the same. */
  #seen: { readonly isUtf8: boolean; readonly line: number } | undefined;
  #line = 1;
  /** The line that is not complete yet. */
  #rest = '';
  #isAfterReturn = false;

  constructor(onLine: (text: string, line: number) => void) {
    this.#onLine = onLine;
  }

  /** Throws a `TextError`. */
  add(chunk: Uint8Array): void {
    const bytes = Buffer.concat([this.#held, chunk]);
    if (bytes.length >= 2) this.#units ??= unitsOf(bytes);
    const isBytes = this.#units === 'bytes';
    const whole = bytes.subarray(0, isBytes ? bytes.length : bytes.length & ~1);
    this.#held = bytes.subarray(whole.length);
    if (this.#units === 'utf-16be') whole.swap16();
    this.#cut(whole.toString(isBytes ? 'latin1' : 'utf16le'));
  }

  /** Gives the last line, which is empty if the text ends with a line end. */
  end(): void {
    this.#units ??= 'bytes';
    if (this.#units === 'bytes') this.#cut(this.#held.toString('latin1'));
    else if (this.#held.length > 0) throw this.#refusal('ends in half a character of UTF-16');
    // Tools of DOS and Windows mark the end of a file with Ctrl-Z.
    if (this.#rest.endsWith('\x1a')) this.#rest = this.#rest.slice(0, -1);
    this.#finish();
  }

  #cut(text: string): void {
    if (text === '') return;
    const own = this.#isAfterReturn && text.startsWith('\n') ? text.slice(1) : text;
    this.#isAfterReturn = text.endsWith('\r');
    for (const [at, part] of own.split(own.includes('\r') ? /\r\n?|\n/ : '\n').entries()) {
      if (at > 0) this.#finish();
      this.#rest += part;
      if (this.#rest.length <= lineLengthMax) continue;
      throw this.#refusal(`has more than ${lineLengthMax} characters`);
    }
  }

  #finish(): void {
    const raw = this.#rest;
    const text = this.#units === 'bytes' && /[\x80-\xff]/.test(raw) ? this.#decode(raw) : raw;
    if (text.includes('\0')) {
      throw this.#refusal(`is not text in UTF-8, UTF-16 or Windows-1252; ${advice}`);
    }
    if (this.#units !== 'bytes' && /\p{Surrogate}/u.test(text)) {
      throw this.#refusal('has half a character of UTF-16');
    }
    // Files that were joined have a byte order mark at the start of each.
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
      throw this.#refusal(`${is} UTF-8, but line ${this.#seen.line} ${other}; ${advice}`);
    }
    if (own.isUtf8) return bytes.toString();
    if (raw.startsWith('\xef\xbb\xbf')) throw this.#refusal('is not UTF-8, but has its mark');
    return raw.replace(/[\x80-\x9f]/g, (byte) =>
      windowsCharacters.charAt(byte.charCodeAt(0) - 128),
    );
  }

  #refusal(problem: string): TextError {
    return new TextError(this.#line, problem);
  }
}

const tab = 9;

/** Without a mark, UTF-16 shows by the zero in its first character. */
function unitsOf([first = 0, second = 0]: Buffer): 'bytes' | 'utf-16le' | 'utf-16be' {
  if ((first === 0xff && second === 0xfe) || (first >= tab && second === 0)) return 'utf-16le';
  if ((first === 0xfe && second === 0xff) || (first === 0 && second >= tab)) return 'utf-16be';
  return 'bytes';
}

/** A whole text, whose lines end in `\n`. Throws a `TextError`. */
export function decodeText(bytes: Uint8Array): string {
  const lines: string[] = [];
  const reader = new LineReader((text) => lines.push(text));
  reader.add(bytes);
  reader.end();
  return lines.join('\n');
}

/** The lines of a stream, each as soon as it is complete. Throws a `TextError`. */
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
