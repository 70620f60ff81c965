/** Keys and names as words of a command line, and as lines of its output. */
import { flag, invalidOption, invalidValue, type Option } from '../../../options/options.js';
import { type Setting, setting } from '../../../options/setting.js';
import { printable } from '../../terminal/printable.js';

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

/** The key of a word, or the range of `--prefix`; `undefined` if neither is given. */
export function keysOfWords(
  word: string | undefined,
  flags: { readonly quoted: boolean; readonly prefix: string | undefined },
): string | { readonly prefix: string } | undefined {
  const { prefix } = flags;
  if (prefix === undefined) return word && keyOfWord('the key', word, flags);
  if (word === undefined) return { prefix: keyOfWord('--prefix', prefix, flags) };
  throw invalidOption('--prefix', 'is given beside a key', 'one of them');
}
