/**
 * Converts between store keys and their text form in the CLI, and defines the flags that select a
 * key range. A "word" is a key as it appears in a command-line argument or a line of output.
 *
 * Keys may contain arbitrary bytes. A key that cannot be printed safely is written as a JSON
 * string, and `--quoted` reads that form back. The names of queues, caches and locks, and job ids,
 * follow the same rules.
 */
import type { KeyRange } from '../../../api/store.ts';
import {
  describe,
  flag,
  type Option,
  optional,
  optionError,
  text,
} from '../../../base/options/options.ts';
import { type Setting, setting } from '../../../base/options/setting.ts';
import { printable } from '../../../base/runtime/printable.ts';
import type { Output } from '../../terminal/terminal.ts';

export const quotedFlag: Setting<boolean> = setting(
  'parse a key that starts with " as a JSON string, as printed by "balsa keys"',
  flag(false),
);

/** The `--prefix` option. It accepts the empty string, which matches all keys. */
export const anyPrefix: Option<string | undefined> = {
  expected: 'a string',
  default: undefined,
  accept: (prefix) => (typeof prefix === 'string' ? prefix : undefined),
};

const bounds = ['gt', 'gte', 'lt', 'lte'] as const;
const bound = optional(text('a key'));

/** The flags for the bounds of a key range. They can narrow `--prefix` or be used without it. */
export const boundFlags: Record<(typeof bounds)[number], Setting<string | undefined>> = {
  gt: setting('only keys greater than this one', bound),
  gte: setting('only keys greater than or equal to this one', bound),
  lt: setting('only keys less than this one', bound),
  lte: setting('only keys less than or equal to this one', bound),
};

type RangeFlags = { readonly quoted: boolean } & Readonly<
  Record<'prefix' | (typeof bounds)[number], string | undefined>
>;

/**
 * Formats a key for output. Returns the key itself, or a JSON string if the key is empty, is
 * unprintable or could be mistaken for a JSON string.
 */
export function formatKey(key: string): string {
  const isPlain = key !== '' && !/^"|\ufffd/.test(key) && printable(key) === key;
  return isPlain ? key : printable(JSON.stringify(key));
}

/**
 * Parses a command-line argument as a key. Throws `RAFT_INVALID_OPTION` if it is invalid, with
 * `name` identifying the argument in the message.
 */
export function parseKey(name: string, word: string, flags: { readonly quoted: boolean }): string {
  if (flags.quoted && word.startsWith('"')) {
    try {
      return JSON.parse(word) as string;
    } catch {
      const message =
        `The argument ${describe(word)} (${name}) is not a valid JSON string. With --quoted, ` +
        'an argument that starts with " is parsed as JSON.';
      throw optionError(name, message);
    }
  }
  // Node.js replaces invalid UTF-8 in an argument with U+FFFD, so the original bytes are lost.
  if (!word.includes('\ufffd')) return word;
  const message =
    `The argument ${describe(word)} (${name}) is not valid UTF-8. Use --quoted and pass it as ` +
    'a JSON string, as printed by "balsa keys".';
  throw optionError(name, message);
}

/** Prints a hint if a key or prefix that matched nothing looks like a pattern, such as `user/*`. */
export function explainStar(word: string | undefined, stderr: Output): void {
  if (!word?.includes('*')) return;
  stderr.write(
    'balsa: Nothing matched. A star is an ordinary character, not a wildcard. To select keys by ' +
      'their beginning, use --prefix without a star.\n',
  );
}

/** Returns the range given by `--prefix` and the bound flags, or `undefined` if none is set. */
export function rangeOfFlags(flags: RangeFlags): KeyRange | undefined {
  const ends = (['prefix', ...bounds] as const).flatMap((name) => {
    const word = flags[name];
    return word === undefined ? [] : [[name, parseKey(`--${name}`, word, flags)] as const];
  });
  return ends.length === 0 ? undefined : Object.fromEntries(ends);
}

/**
 * Returns the key given as an argument or the range given by flags, or `undefined` if there is
 * neither. Throws `RAFT_INVALID_OPTION` if both are given.
 */
export function parseKeyOrRange(
  word: string | undefined,
  flags: RangeFlags,
): string | KeyRange | undefined {
  const range = rangeOfFlags(flags);
  if (range === undefined) return word && parseKey('the key', word, flags);
  if (word === undefined) return range;
  const rangeFlag = `--${Object.keys(range)[0]}`;
  throw optionError(rangeFlag, `Pass either a key or ${rangeFlag}, not both.`);
}
