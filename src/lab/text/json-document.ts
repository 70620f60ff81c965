/**
 * Parses a hand-written JSON file, such as the command line's options file, with helpful errors.
 *
 * Unlike `JSON.parse`, it reports the line of a syntax error, names common mistakes (trailing
 * commas, comments, curly quotes), and rejects duplicate keys.
 */
import { TextError } from './line-reader.js';
import { stringEnd } from './scanning.js';
import { lookalikeIn } from './typography.js';

interface Token {
  readonly at: number;
  readonly word: string;
  /** Whether the token is a character that is not valid anywhere in JSON outside a string. */
  readonly isStray: boolean;
}

/**
 * Parses JSON text, or throws a `TextError`. The error never quotes a value, which could be a
 * password.
 */
export function parseDocument(text: string): unknown {
  let document: unknown;
  try {
    document = JSON.parse(text);
  } catch (error) {
    const position = /position (\d+)/.exec(String(error))?.[1];
    const { at, cause } = syntaxErrorIn(text) ?? { at: Number(position ?? text.trimEnd().length) };
    const guess =
      position === undefined
        ? 'the text ends unexpectedly'
        : 'a comma or a bracket is missing or misplaced';
    throw new TextError(lineAt(text, at), `is not valid JSON: ${cause ?? guess}.`);
  }
  rejectDuplicateKeys(text);
  return document;
}

function lineAt(text: string, at: number): number {
  return text.slice(0, at).split('\n').length;
}

function* tokensOf(text: string): Generator<Token> {
  const token = /[-+.\d][\d.eE+-]*|true|false|null|[{}[\]:,]|(\S)/g;
  for (let found = token.exec(text); found !== null; found = token.exec(text)) {
    const at = found.index;
    const string = found[0] === '"' ? text.slice(at, stringEnd(text, at) ?? at) : '';
    const isString = string !== '' && !/[\\\n]/.test(string.replace(/\\["\\/bfnrtu]/g, ''));
    if (isString) token.lastIndex = at + string.length;
    yield { at, word: isString ? string : found[0], isStray: !isString && found[1] !== undefined };
  }
}

/**
 * Throws if an object has a duplicate key, because `JSON.parse` would silently keep only the last
 * value.
 */
function rejectDuplicateKeys(text: string): void {
  const open: Set<string>[] = [];
  let previous = '';
  for (const { at, word } of tokensOf(text)) {
    if (word === '{') open.push(new Set());
    if (word === '}') open.pop();
    if (word === ':') {
      const name: string = JSON.parse(previous);
      if (open.at(-1)?.has(name)) {
        const problem = `repeats the key ${previous}. A key may appear only once in an object.`;
        throw new TextError(lineAt(text, at), problem);
      }
      open.at(-1)?.add(name);
    }
    previous = word;
  }
}

/** Finds the first trailing comma or stray character, and explains it. */
function syntaxErrorIn(text: string): { readonly at: number; readonly cause?: string } | undefined {
  let previous: Token | undefined;
  for (const token of tokensOf(text)) {
    const { at, word, isStray } = token;
    if (previous?.word === ',' && (word === '}' || word === ']')) {
      return { at: previous.at, cause: 'it has a trailing comma' };
    }
    if (isStray) return { at, cause: causeOf(word) };
    previous = token;
  }
  return undefined;
}

function causeOf(stray: string): string {
  const lookalike = lookalikeIn(stray);
  if (lookalike !== undefined) return `it has ${lookalike}`;
  if (stray === '/' || stray === '#') return 'comments are not allowed';
  if (stray === '"') return 'a string is not closed, or contains an unescaped backslash';
  return 'keys and strings must be in double quotes';
}
