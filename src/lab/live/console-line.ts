/**
 * The syntax of a line in the dashboard's console: a command, a key, and then a value or a number.
 * A line that could be read in two ways is rejected with `RAFT_INVALID_OPTION`.
 *
 * A key ends at the first space, unless it is quoted. In double quotes it is a JSON string, with
 * escapes, and in single quotes it is taken literally.
 */
import type { CodecName } from '../../api/codec.js';
import { RaftError, tryOrUndefined } from '../../base/errors.js';
import { describe } from '../../base/options/options.js';
import { stringEnd } from '../text/scanning.js';
import { lookalikeIn } from '../text/typography.js';
import { beginsAsJson, isExact, parseValue } from '../values/value-parser.js';

/** The part of a line after the command. */
export interface Arguments {
  /** The key, without its quotes. Empty if the line has none. */
  readonly key: string;
  readonly isQuoted: boolean;
  /** The rest of the line after the key. */
  readonly rest: string;
}

export const quotingAdvice = 'If the key contains spaces, put it in double quotes.';

export function splitCommand(line: string): {
  readonly name: string;
  readonly argumentText: string;
} {
  const text = line.trim();
  const [name = ''] = text.split(/\s/, 1);
  return { name, argumentText: text.slice(name.length).trimStart() };
}

export function splitArguments(text: string): Arguments {
  if (/^[“”„«‘’‚]/.test(text))
    throw invalidInput(`The key begins with ${lookalikeIn(text.charAt(0))}.`);
  if (!/^["']/.test(text)) {
    const [key = ''] = text.split(/\s/, 1);
    return { key, isQuoted: false, rest: text.slice(key.length).trim() };
  }
  const isJson = text.startsWith('"');
  const end = isJson ? stringEnd(text, 0) : text.indexOf("'", 1) + 1;
  if (!end) throw invalidInput('The closing quote of the key is missing.');
  if (/\S/.test(text.charAt(end)))
    throw invalidInput('The closing quote of the key must be followed by a space.');
  const word = text.slice(0, end);
  const key = isJson ? tryOrUndefined(() => JSON.parse(word) as string) : word.slice(1, -1);
  if (key === undefined)
    throw invalidInput(`The key ${word} is not a valid JSON string. Write a backslash as \\\\.`);
  return { key, isQuoted: true, rest: text.slice(end).trim() };
}

/** Returns the key of a command that accepts a key or a prefix. */
export function requireKey({ key, isQuoted }: Arguments): string {
  if (key !== '' || isQuoted) return key;
  throw invalidInput('The key is missing. Run "help" to see the syntax of each command.');
}

/** Returns the key of a command that acts on exactly one key. */
export function singleKey(given: Arguments): string {
  if (given.isQuoted || !given.key.endsWith('*')) return requireKey(given);
  throw invalidInput(
    'Only "keys" and "watch" accept a prefix. If the star is part of the key, put the key in ' +
      'double quotes.',
  );
}

/** Returns the value of a `set` command. */
export function valueIn({ key, isQuoted, rest }: Arguments, codec: CodecName): unknown {
  if (rest === '') throw invalidInput('The value is missing. Use "set KEY VALUE".');
  // `get` prints strings in single quotes, so the user probably does not want to store the quotes.
  if (/^['“„‘‚]/.test(rest)) {
    throw invalidInput(
      'The value begins with a single or curly quote. Put a string in straight double quotes, ' +
        'and write other JSON without quotes around it.',
    );
  }
  if (!isQuoted && !beginsAsJson(rest) && /\s/.test(rest)) {
    throw invalidInput(
      `The line is ambiguous, because the key could be ${describe(key)} or include more words. ` +
        'Put a key or a value that contains spaces in double quotes.',
    );
  }
  return parseValue(rest, { codec, asString: 'put it in double quotes' });
}

/** Returns the amount of an `increment` command. */
export function amountIn({ rest }: Arguments): number {
  if (rest === '') return 1;
  if (!/^-?\d+(?:\.\d+)?(?:e[+-]?\d+)?$/i.test(rest))
    throw invalidInput(`The amount ${describe(rest)} is not a number. ${quotingAdvice}`);
  const amount = Number(rest);
  if (isExact(rest) && Math.abs(amount) <= Number.MAX_SAFE_INTEGER) return amount;
  throw invalidInput(
    `The amount ${describe(rest)} cannot be added exactly. Use a number with at most 15 digits.`,
  );
}

export function invalidInput(text: string): RaftError {
  return new RaftError('RAFT_INVALID_OPTION', text);
}
