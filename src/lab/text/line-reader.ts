/**
 * Decodes text files that users supply, such as histories, scripts, expected output and
 * configuration files, and splits them into lines. The testing tools and the command line read all
 * such files through `LineReader`, `decodeText` or `linesOf`.
 *
 * A file is UTF-8, unless its byte order mark says that it is UTF-16, as in the WHATWG Encoding
 * Standard's "decode" algorithm. Lines may end in LF, CRLF or CR. Invalid input is an error and
 * never becomes a replacement character (U+FFFD), because that would make different values compare
 * equal.
 *
 * The other files in this directory help to parse the decoded text and to explain mistakes in it.
 */
// biome-ignore lint/correctness/noUndeclaredDependencies: the build bundles this package.
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';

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

const advice = 'Save the file as UTF-8.';

/**
 * A streaming decoder. Feed it chunks with `add` and then call `end`. It calls `onLine` for each
 * line.
 */
export class LineReader {
  readonly #onLine: (text: string, line: number) => void;
  /** The start of the file, held back until it is long enough to be a UTF-16 byte order mark. */
  #head: Uint8Array = new Uint8Array();
  #decoders: Decoders | undefined;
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
    if (this.#decoders !== undefined) {
      this.#decode(chunk, { stream: true });
      return;
    }
    this.#head = Buffer.concat([this.#head, chunk]);
    if (this.#head.length >= 2) this.#decode(this.#head, { stream: true });
  }

  /** Emits the last line, which is empty if the text ends with a line break. */
  end(): void {
    this.#decode(this.#decoders ? new Uint8Array() : this.#head, { stream: false });
    // Some DOS and Windows tools mark the end of a file with Ctrl-Z.
    if (this.#rest.endsWith('\x1a')) this.#rest = this.#rest.slice(0, -1);
    this.#emitLine();
  }

  #decode(bytes: Uint8Array, options: { readonly stream: boolean }): void {
    this.#decoders ??= decodersFor(bytes);
    const { strict, lenient } = this.#decoders;
    const text = lenient.decode(bytes, options);
    try {
      strict.decode(bytes, options);
    } catch {
      this.#splitLines(text.slice(0, text.indexOf('\ufffd')));
      const invalid = `is not valid ${strict.encoding.toUpperCase()}`;
      throw this.#error(
        options.stream
          ? `${invalid}. The file may be binary or in a code page such as Windows-1252. ${advice}`
          : `${invalid}: it ends in the middle of a character. If the file is not truncated, ` +
              'save it as UTF-8.',
      );
    }
    this.#splitLines(text);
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
    const text = this.#rest;
    if (text.includes('\0')) {
      throw this.#error(
        'contains a zero byte, so the file is binary, UTF-32, or UTF-16 without a byte order ' +
          `mark. ${advice}`,
      );
    }
    // Check every line for a byte order mark, because concatenated files have one at the start of
    // each part.
    this.#onLine(text.startsWith('\ufeff') ? text.slice(1) : text, this.#line);
    this.#line += 1;
    this.#rest = '';
  }

  #error(problem: string): TextError {
    return new TextError(this.#line, problem);
  }
}

/**
 * Two decoders that read the same bytes. The strict one tells whether they are valid. The lenient
 * one marks invalid bytes with U+FFFD, which gives an error its line number.
 */
type Decoders = Readonly<Record<'strict' | 'lenient', InstanceType<typeof TextDecoder>>>;

function decodersFor(head: Uint8Array): Decoders {
  const encoding = getBOMEncoding(head) ?? 'utf-8';
  return { strict: new TextDecoder(encoding, { fatal: true }), lenient: new TextDecoder(encoding) };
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
