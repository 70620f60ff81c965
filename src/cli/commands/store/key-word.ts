/** Keys and names as words of a command line, and as lines of its output. */
import type { KeyRange } from '../../../api/store.js';
import {
  flag,
  invalidOption,
  invalidValue,
  type Option,
  optional,
  text,
} from '../../../base/options/options.js';
import { type Setting, setting } from '../../../base/options/setting.js';
import { printable } from '../../../base/runtime/printable.js';

export const quotedFlag: Setting<boolean> = setting(
  'read a key that begins with " as a JSON string, as balsa keys prints it',
  flag(false),
);

/** The empty prefix stands for all keys. */
export const anyPrefix: Option<string | undefined> = {
  expected: 'a string',
  default: undefined,
  accept: (prefix) => (typeof prefix === 'string' ? prefix : undefined),
};

const bounds = ['gt', 'gte', 'lt', 'lte'] as const;
const bound = optional(text('a key'));

/** They narrow `--prefix`, or are a range by themselves. */
export const boundFlags: Record<(typeof bounds)[number], Setting<string | undefined>> = {
  gt: setting('only the keys after this one', bound),
  gte: setting('only the keys from this one on', bound),
  lt: setting('only the keys before this one', bound),
  lte: setting('only the keys up to this one', bound),
};

type RangeFlags = { readonly quoted: boolean } & Readonly<
  Record<'prefix' | (typeof bounds)[number], string | undefined>
>;

/** The key itself, or a JSON string if it could not be told from one, or could not be printed. */
export function wordOfKey(key: string): string {
  const isPlain = key !== '' && !/^"|\ufffd/.test(key) && printable(key) === key;
  return isPlain ? key : printable(JSON.stringify(key));
}

/** The key that a word means. `name` is for the error, `RAFT_INVALID_OPTION`. */
export function keyOfWord(name: string, word: string, flags: { readonly quoted: boolean }): string {
  if (flags.quoted && word.startsWith('"')) {
    try {
      return JSON.parse(word) as string;
    } catch {
      throw invalidValue(name, word, 'a JSON string, because of --quoted');
    }
  }
  // Node.js puts this character for the bytes of an argument that are not UTF-8.
  if (!word.includes('\ufffd')) return word;
  throw invalidValue(name, word, 'UTF-8, or --quoted and a JSON string as balsa keys prints it');
}

/** The range of `--prefix` and the bounds; `undefined` if none is given. */
export function rangeOfFlags(flags: RangeFlags): KeyRange | undefined {
  const ends = (['prefix', ...bounds] as const).flatMap((name) => {
    const word = flags[name];
    return word === undefined ? [] : [[name, keyOfWord(`--${name}`, word, flags)] as const];
  });
  return ends.length === 0 ? undefined : Object.fromEntries(ends);
}

/** The key of a word, or the range of the flags; `undefined` if neither is given. */
export function keysOfWords(
  word: string | undefined,
  flags: RangeFlags,
): string | KeyRange | undefined {
  const range = rangeOfFlags(flags);
  if (range === undefined) return word && keyOfWord('the key', word, flags);
  if (word === undefined) return range;
  throw invalidOption(`--${Object.keys(range)[0]}`, 'is given beside a key', 'one of them');
}
