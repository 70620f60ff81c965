/**
 * Implements `balsa get`, which reads one key from a store and prints its value as JSON, or with
 * `--raw` as plain text or bytes. The value is fetched as bytes and decoded here. If the store's
 * codec is neither recorded nor given, it is guessed from those bytes.
 */
import { codecs } from '../../../api/codec.ts';
import type { StoreEntry } from '../../../api/store.ts';
import { unreadableAt } from '../../../api/stored-value.ts';
import { flag, integer, optional, optionError } from '../../../base/options/options.ts';
import { setting } from '../../../base/options/setting.ts';
import { printable, printableLines } from '../../../base/runtime/printable.ts';
import { codecOfBytes, jsonOfStored } from '../../../lab/values/value-json.ts';
import { isWellFormed } from '../../../protocol/text.ts';
import { type CommandMaker, exitCode } from '../../command.ts';
import { define } from '../../define-command.ts';
import type { Output } from '../../terminal/terminal.ts';
import { formatKey, parseKey, quotedFlag } from './key-argument.ts';
import { codecFlag, openTarget, targetFlags } from './target.ts';

export const getCommand: CommandMaker = define({
  name: 'get',
  summary: 'print the value of a key as JSON',
  description:
    'Prints the value of a key as one line of JSON. Types that JSON cannot represent are tagged, ' +
    'as in {"$balsa":"BigInt","value":"10"}. Exits with 4 if the key does not exist.',
  words: { '<key>': 'the key; put -- before a key that starts with a dash' },
  options: {
    ...targetFlags,
    codec: codecFlag,
    quoted: quotedFlag,
    entry: setting('also print the key, its revisions and its lease', flag(false)),
    raw: setting(
      'print a string or binary value as it is (on a terminal, control characters are escaped)',
      flag(false),
    ),
    revision: setting('read the value as of this revision', optional(integer({ min: 0 }))),
  },
  examples: `
Examples:
  balsa get user/7 --data-dir data
  balsa get logo --raw --data-dir data > logo.png
  balsa get user/7 --store etcd://10.0.0.1:2379

A type that JSON cannot represent is printed as {"$balsa":TYPE,"value":VALUE}:
  TYPE          VALUE
  BigInt        the digits, as a string
  Number        a string such as "NaN" or "Infinity"
  Date          the time as an ISO 8601 string
  Temporal.*    the ISO 8601 string of a Temporal.Instant, Temporal.PlainDate and so on,
                or the fields of a Temporal.Duration that no such string represents
  URL           the URL, as a string
  Map           an array of [key, value] pairs
  Set           an array of the members
  RegExp        [source, flags]
  Uint8Array    the bytes in base64; likewise Buffer, ArrayBuffer and other views
  undefined     null
  Boxed         the primitive inside a wrapper object such as new String('a')
  Object        the [name, value] pairs of an object that has its own $balsa property
  Array         the [name, value] pairs of an array with holes or extra properties,
                including its length
  Error         an object with the name, message, stack, nested errors and fields
  Cycle         for a circular reference, how many levels up its target is
  Repeated      null; replaces an object that was already printed, once such
                repetitions have taken up 16 million characters
  Unreadable    in "balsa watch", the base64 of bytes that the codec cannot decode

"balsa set" accepts all of these tags except Array, Error, Cycle, Repeated and Unreadable.

Control characters in keys and values are printed as JSON escape sequences. Only --raw
writes them unescaped, and only to a file or a pipe.`,
  run: async (flags, { stdout, stderr, signal }, word: string) => {
    const key = parseKey('the key', word, flags);
    if (flags.raw && flags.entry)
      throw optionError('--raw', 'Pass either --raw or --entry, not both.');
    await using target = await openTarget(flags, 'read', signal);
    const past = flags.revision === undefined ? {} : { revision: flags.revision };
    const entry = await target.store.entry<Uint8Array>(key, { signal, ...past });
    if (entry === undefined) {
      stderr.write(`balsa: Key ${formatKey(key)} does not exist.\n`);
      return exitCode.unmet;
    }
    const codec = target.codec ?? codecOfBytes(entry.value);
    if (flags.raw) {
      writeRaw(
        stdout,
        readAt(key, () => codecs[codec].decode(entry.value)),
      );
    } else {
      const json = readAt(key, () => jsonOfStored(entry.value, codec));
      stdout.write(`${flags.entry ? jsonOfEntry(entry, json) : json}\n`);
    }
    return exitCode.ok;
  },
});

/** Serializes an entry's metadata, and inserts the already serialized `json` as its `value`. */
export function jsonOfEntry(entry: Partial<StoreEntry<unknown>>, json: string): string {
  const others = printable(JSON.stringify({ ...entry, value: undefined }));
  return `${others.slice(0, -1)},"value":${json}}`;
}

function readAt<T>(key: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw unreadableAt(key, error);
  }
}

function writeRaw(stdout: Output, value: unknown): void {
  const isText = typeof value === 'string' && isWellFormed(value);
  if (!isText && !(value instanceof Uint8Array)) {
    throw optionError(
      '--raw',
      '--raw can print only a well-formed string or binary data. ' +
        'Omit --raw to print this value as JSON.',
    );
  }
  const bytes = Buffer.from(value as string);
  stdout.write(stdout.isTerminal ? `${printableLines(bytes.toString())}\n` : bytes);
}
