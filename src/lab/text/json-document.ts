/**
 * Parses hand-written JSON, such as the command line's options file or a value for `balsa set`,
 * with helpful errors.
 *
 * Unlike `JSON.parse`, it reports the line of a syntax error, names common mistakes (trailing
 * commas, comments, curly quotes), and rejects duplicate keys.
 */
import { printParseErrorCode, visit } from 'jsonc-parser';
import { TextError } from './line-reader.ts';
import { lookalikeIn } from './typography.ts';

const badString = 'a string is not closed, or contains an unescaped backslash';

/** The causes of the parser's errors, except for those about commas and brackets. */
const causes: Partial<Record<ReturnType<typeof printParseErrorCode>, string>> = {
  InvalidSymbol: 'keys and strings must be in double quotes',
  InvalidCommentToken: 'comments are not allowed',
  InvalidCharacter: 'a string contains a tab or another control character',
  InvalidEscapeCharacter: badString,
  InvalidUnicode: badString,
  UnexpectedEndOfString: badString,
  UnexpectedEndOfNumber: 'a number is incomplete',
  ColonExpected: 'a colon is missing',
};

/** A mistake in JSON text. */
export class JsonError extends TextError {
  /** The index of the mistake in the text. */
  readonly at: number;

  constructor(text: string, at: number, problem: string) {
    super(text.slice(0, at).split('\n').length, problem);
    this.at = at;
  }
}

/**
 * Parses JSON text, or throws a `JsonError`. The error never quotes a value, which could be a
 * password.
 */
export function parseDocument(text: string): unknown {
  /** The keys so far of each open object. `JSON.parse` would silently keep only the last value. */
  const keys: Set<string>[] = [];
  const invalid = (offset: number, cause: string): JsonError =>
    new JsonError(text, offset, `is not valid JSON: ${cause}.`);
  visit(
    text,
    {
      onObjectBegin: () => void keys.push(new Set()),
      onObjectEnd: () => void keys.pop(),
      onObjectProperty: (key, offset, length) => {
        if (keys.at(-1)?.has(key)) {
          const quoted = text.slice(offset, offset + length);
          const problem = `repeats the key ${quoted}. A key may appear only once in an object.`;
          throw new JsonError(text, offset, problem);
        }
        keys.at(-1)?.add(key);
      },
      onError: (code, offset, length) => {
        const token = text.slice(offset, offset + length);
        const before = text.slice(0, offset).trimEnd();
        if (token === '') throw invalid(before.length, 'the text ends unexpectedly');
        if (before.endsWith(',') && (token === '}' || token === ']')) {
          throw invalid(before.length - 1, 'the text has a trailing comma');
        }
        const lookalike = lookalikeIn(token.slice(0, 2));
        if (lookalike !== undefined) throw invalid(offset, `the text has ${lookalike}`);
        const cause =
          causes[token.startsWith('#') ? 'InvalidCommentToken' : printParseErrorCode(code)];
        throw invalid(offset, cause ?? 'a comma or a bracket is missing or misplaced');
      },
    },
    { disallowComments: true },
  );
  return JSON.parse(text);
}
