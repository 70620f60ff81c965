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
import { invalidOption, invalidValue } from '../../../base/options/options.js';
import { splitAtStrings } from '../../../lab/text/scanning.js';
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
    if (codec === 'balsa') return encode(bytes);
    throw invalidOption('--bytes', 'is given for the codec json', 'JSON or a string');
  }
  if (!isUtf8(bytes)) throw invalidOption('the value', 'is not UTF-8', 'a string, or --bytes');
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
    throw invalidValue('the value', word, 'straight quotes around JSON, or --text for a string');
  }
  const value = tryOrUndefined(() => JSON.parse(word) as unknown);
  if (value === undefined) return false;
  if (JSON.stringify(value) === word || word === '-0') return true;
  // Valid JSON that does not round-trip is ambiguous: it may be a version such as 1.10, or a hash
  // such as 12e45.
  throw invalidValue('the value', word, `--text for a string, or --json for ${value}`);
}

function parse(json: string, codec: CodecName): unknown {
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch (cause) {
    const why = (cause as Error).message;
    throw invalidOption('the value', `is not JSON (${why})`, 'JSON, or --text', cause);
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
      const expected = 'one that JavaScript can hold; put it in quotes';
      throw invalidOption('the value', `has a number that would become ${number}`, expected);
    }
  }
}
