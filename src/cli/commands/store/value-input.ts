/**
 * Converts the value given to `balsa set`, as an argument or on standard input, into the bytes to
 * store.
 *
 * Unless a flag selects the format, valid JSON is stored as the value it denotes and other text as
 * a string. Ambiguous input is rejected instead of guessed at: malformed JSON, numbers such as
 * `1.10` that would be reformatted, and numbers that JavaScript cannot hold.
 */

import { isUtf8 } from 'node:buffer';
import { type CodecName, checkValue, codecs } from '../../../api/codec.js';
import { tryOrUndefined } from '../../../base/errors.js';
import { describe, optionError } from '../../../base/options/options.js';
import { splitAtStrings } from '../../../lab/text/scanning.js';
import { plainBytesOf } from '../../../protocol/bytes.js';
import { checkValueSize } from '../../../protocol/encoding/value-errors.js';
import { leastBytesOfInput } from './input-size.js';
import { parseTagged } from './tagged-values.js';

export interface ValueInput {
  readonly bytes: Buffer;
  /** Whether the bytes came from standard input, which usually ends with a line break. */
  readonly isPiped: boolean;
  /** How to interpret the bytes. Default: as JSON if they are JSON, otherwise as text. */
  readonly form: 'json' | 'text' | 'bytes' | undefined;
}

/**
 * Encodes the input with the codec. Throws `RAFT_INVALID_OPTION` for invalid or ambiguous input,
 * and passes on the codec's errors.
 */
export function encodeInput(
  { bytes, isPiped, form }: ValueInput,
  codec: CodecName,
  valueBytesMax: number = Infinity,
): Uint8Array {
  const encode = (value: unknown): Uint8Array => codecs[codec].encode(value, valueBytesMax);
  if (codec === 'bytes' && form !== 'json') return encode(bytes);
  checkValueSize({ byteLength: leastBytesOfInput(bytes, form), valueBytesMax });
  if (form === 'bytes') {
    if (codec === 'balsa') return encode(plainBytesOf(bytes));
    throw optionError(
      '--bytes',
      "--bytes cannot be used with the 'json' codec, which cannot store binary data. " +
        'Pass JSON or a string instead.',
    );
  }
  if (!isUtf8(bytes))
    throw optionError(
      'the value',
      'The value is not valid UTF-8. To store binary data, add --bytes.',
    );
  const text = bytes.toString();
  if (form === 'text') return encode(text);
  // Strip the byte order mark that some editors add, and the final line break.
  const word = isPiped ? text.replace(/^\ufeff|\r?\n$/g, '') : text;
  if (form === undefined && !isMeantAsJson(word)) return encode(word);
  return encode(parse(word, codec));
}

function isMeantAsJson(word: string): boolean {
  if (/^\s*["[{]/.test(word)) return true;
  if (/^[“„‘‚][[{].*[\]}][”“’‘]$/s.test(word)) {
    const message =
      `The value ${describe(word)} looks like JSON in curly quotes. Use straight quotes, or add ` +
      '--text to store it as a string.';
    throw optionError('the value', message);
  }
  const value = tryOrUndefined(() => JSON.parse(word) as unknown);
  if (value === undefined) return false;
  if (JSON.stringify(value) === word || word === '-0') return true;
  // Valid JSON that does not round-trip is ambiguous: it may be a version such as 1.10, or a hash
  // such as 12e45.
  const message =
    `The value ${describe(word)} is ambiguous. Add --text to store it as a string, or --json ` +
    `to store it as ${value}.`;
  throw optionError('the value', message);
}

function parse(json: string, codec: CodecName): unknown {
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch (cause) {
    const why = (cause as Error).message;
    const message =
      'The value is not valid JSON. Fix it, or use --text to store it as a string. ' +
      `Parse error: ${why}`;
    throw optionError('the value', message, cause);
  }
  assertNotRounded(json);
  // The `json` codec has no type tags, so there an object with a `$balsa` property is a plain
  // object.
  const meant = codec === 'json' ? value : parseTagged(value);
  checkValue(meant);
  return meant;
}

/**
 * Throws if the JSON text contains an integer that would be rounded, or a number that overflows.
 */
function assertNotRounded(json: string): void {
  for (const [at, piece] of splitAtStrings(json).entries()) {
    for (const [digits] of at % 2 === 0 ? piece.matchAll(/\d[\d.eE+-]*/g) : []) {
      const number = Number(digits);
      const isWhole = /^\d+$/.test(digits);
      const isKept = (): boolean => `${number}` === digits || BigInt(number) === BigInt(digits);
      if (Number.isFinite(number) && (!isWhole || isKept())) continue;
      const message =
        'The value contains a number that JavaScript cannot represent exactly, and that would ' +
        `become ${number}. Put the number in double quotes to store it as a string.`;
      throw optionError('the value', message);
    }
  }
}
