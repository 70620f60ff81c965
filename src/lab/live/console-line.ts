/**
 * The syntax of a line in the dashboard's console: a command, a key, and then a value or a number.
 * A line that could be read in two ways is rejected with `RAFT_INVALID_OPTION`.
 *
 * A key ends at the first space, unless it is quoted. In double quotes it is a JSON string, with
 * escapes, and in single quotes it is taken literally.
 */
import type { CodecName } from '../../api/codec.ts';
import { RaftError, tryOrUndefined } from '../../base/errors.ts';
import { describe } from '../../base/options/options.ts';
import { stringEnd } from '../text/scanning.ts';
import { lookalikeIn } from '../text/typography.ts';
import { jsonOfValue } from '../values/value-json.ts';
import { beginsAsJson, isExact, parseJson, parseValue } from '../values/value-parser.ts';

/** The part of a line after the command. */
export interface Arguments {
  /** The key, without its quotes. Empty if the line has none. */
  readonly key: string;
  readonly isQuoted: boolean;
  /** The rest of the line after the key. */
  readonly rest: string;
}

export const quotingAdvice = 'If the key contains spaces, put it in double quotes.';
const asString = 'put it in double quotes';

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
  if (codec === 'bytes') return bytesIn(rest);
  // `get` prints these numbers as bare words, which would otherwise be stored as strings.
  if (/^(?:NaN|-?Infinity|-?\d+n)$/.test(rest)) throw ambiguousNumber(rest, codec);
  return parseValue(rest, { codec, asString });
}

/** Returns the value for a store with the `bytes` codec: text as UTF-8, or tagged binary data. */
function bytesIn(text: string): Uint8Array {
  const value = beginsAsJson(text) ? parseJson(text, { codec: 'bytes', asString }) : text;
  if (typeof value === 'string') return Buffer.from(value);
  if (value instanceof Uint8Array) return value;
  throw invalidInput(
    "The store's 'bytes' codec cannot store an object or an array. To store the JSON as text, " +
      'put it in double quotes, and write each double quote inside it as \\".',
  );
}

function ambiguousNumber(word: string, codec: CodecName): RaftError {
  const number = word.endsWith('n') ? BigInt(word.slice(0, -1)) : Number(word);
  const advice =
    codec === 'json'
      ? "The store's 'json' codec has no such number."
      : `To store the number, write ${jsonOfValue(number)}.`;
  return invalidInput(
    `The value ${describe(word)} is ambiguous. ${advice} To store it as plain text, ${asString}.`,
  );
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
