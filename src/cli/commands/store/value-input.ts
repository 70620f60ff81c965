/**
 * Converts the value given to `balsa set`, as an argument or on standard input, into the bytes to
 * store.
 *
 * Unless a flag selects the format, valid JSON is stored as the value it denotes and other text as
 * a string. `lab/values/value-parser.ts` has the rules, and rejects ambiguous input.
 */

import { isUtf8 } from 'node:buffer';
import { type CodecName, codecs } from '../../../api/codec.ts';
import { optionError } from '../../../base/options/options.ts';
import { tagProperty } from '../../../lab/values/value-json.ts';
import { parseJson, parseValue } from '../../../lab/values/value-parser.ts';
import { plainBytesOf } from '../../../protocol/bytes.ts';
import { checkValueSize } from '../../../protocol/encoding/value-errors.ts';
import { leastBytesOfInput } from './input-size.ts';

/** How the tagged JSON of a value in the `bytes` codec begins. */
const taggedBytes = Buffer.from(`{"${tagProperty}":"Uint8Array",`);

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
  if (codec === 'bytes' && form === undefined) checkNotTagged(bytes);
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
  const parse = form === 'json' ? parseJson : parseValue;
  return encode(parse(word, { codec, asString: 'use --text' }));
}

/**
 * Rejects the output of `balsa get` for a store with the `bytes` codec. Stored as given, it would
 * replace the value with its own description.
 */
function checkNotTagged(bytes: Buffer): void {
  if (!bytes.subarray(0, taggedBytes.length).equals(taggedBytes)) return;
  throw optionError(
    'the value',
    'The value is binary data in the form that "balsa get" prints. Add --json to store the data ' +
      'that it describes, or --text to store this text itself.',
  );
}
