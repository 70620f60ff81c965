/**
 * Splits the text files that users supply, such as histories, scripts, expected output and
 * configuration files, into lines. The testing tools and the command line read all such files
 * through `LineReader`, `decodeText` or `linesOf`.
 *
 * Lines may end in LF, CRLF or CR, and `file-decoder.ts` determines the encoding. The other files
 * in this directory help to parse the lines and to explain mistakes in them.
 */
import type { TextDecoder } from 'node:util';
import { decoderFor } from './file-decoder.ts';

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

/** How much is decoded at a time. A chunk may be a whole file that is too long for one string. */
const pieceBytes = 64 * 1024;

const advice = 'Save the file as UTF-8.';

/**
 * Calls `onLine` for each line of a stream of bytes. Feed it chunks with `add`, then call `end`.
 */
export class LineReader {
  readonly #onLine: (text: string, line: number) => void;
  #decoder: TextDecoder | undefined;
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
    for (let at = 0; at < chunk.length; at += pieceBytes) {
      this.#splitLines(this.#decode(chunk.subarray(at, at + pieceBytes)));
    }
  }

  /** Emits the last line, which is empty if the text ends with a line break. */
  end(): void {
    try {
      this.#decoder?.decode();
    } catch {
      throw this.#error(
        'ends in the middle of a character. If the file is not truncated, save it as UTF-8.',
      );
    }
    this.#emitLine();
  }

  #decode(piece: Uint8Array): string {
    this.#decoder ??= decoderFor(piece);
    try {
      return this.#decoder.decode(piece, { stream: true });
    } catch {
      // The decoder does not say where in the piece the invalid bytes are.
      throw this.#error(
        `or a later line is not valid ${this.#decoder.encoding.toUpperCase()}. The file may be ` +
          `binary or in a code page such as Windows-1252. ${advice}`,
      );
    }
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
