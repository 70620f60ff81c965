/**
 * Parses a hand-written JSON file, such as the command line's options file, with helpful errors.
 *
 * Unlike `JSON.parse`, it reports the line of a syntax error, names common mistakes (trailing
 * commas, comments, curly quotes), and rejects duplicate keys.
 */
// biome-ignore lint/correctness/noUndeclaredDependencies: the build bundles this package.
import { printParseErrorCode, visit } from 'jsonc-parser';
import { TextError } from './line-reader.js';
import { lookalikeIn } from './typography.js';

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

/**
 * Parses JSON text, or throws a `TextError`. The error never quotes a value, which could be a
 * password.
 */
export function parseDocument(text: string): unknown {
  /** The keys so far of each open object. `JSON.parse` would silently keep only the last value. */
  const keys: Set<string>[] = [];
  const invalid = (offset: number, cause: string): TextError =>
    new TextError(lineAt(text, offset), `is not valid JSON: ${cause}.`);
  visit(
    text,
    {
      onObjectBegin: () => void keys.push(new Set()),
      onObjectEnd: () => void keys.pop(),
      onObjectProperty: (key, offset, length) => {
        if (keys.at(-1)?.has(key)) {
          const quoted = text.slice(offset, offset + length);
          const problem = `repeats the key ${quoted}. A key may appear only once in an object.`;
          throw new TextError(lineAt(text, offset), problem);
        }
        keys.at(-1)?.add(key);
      },
      onError: (code, offset, length) => {
        const token = text.slice(offset, offset + length);
        const before = text.slice(0, offset).trimEnd();
        if (token === '') throw invalid(before.length, 'the text ends unexpectedly');
        if (before.endsWith(',') && (token === '}' || token === ']')) {
          throw invalid(before.length, 'it has a trailing comma');
        }
        const lookalike = lookalikeIn(token.charAt(0));
        if (lookalike !== undefined) throw invalid(offset, `it has ${lookalike}`);
        const cause =
          causes[token.startsWith('#') ? 'InvalidCommentToken' : printParseErrorCode(code)];
        throw invalid(offset, cause ?? 'a comma or a bracket is missing or misplaced');
      },
    },
    { disallowComments: true },
  );
  return JSON.parse(text);
}

function lineAt(text: string, offset: number): number {
  return text.slice(0, offset).split('\n').length;
}
