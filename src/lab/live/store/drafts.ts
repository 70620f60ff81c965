/**
 * Converts between a stored value and the text in the dashboard's editor (a "draft").
 *
 * A string is edited as plain text, and any other value as JSON with type tags. A value is editable
 * only if its unchanged draft would be stored as the same bytes, so saving a draft changes nothing
 * but what the user changed.
 */
import { type CodecName, codecs } from '../../../api/codec.ts';
import { tryOrUndefined } from '../../../base/errors.ts';
import { optionError } from '../../../base/options/options.ts';
import { jsonText } from '../../../base/print/json-text.ts';
import { printable, printableLines } from '../../../base/runtime/printable.ts';
import type { Draft } from '../../recording/store-view.ts';
import { withoutStrings } from '../../text/scanning.ts';
import { jsonOfValue } from '../../values/value-json.ts';
import { parseJson } from '../../values/value-parser.ts';
import { textOf } from './value-text.ts';

/** The longest editable text. In UTF-8 it still fits into a request to the dashboard's server. */
const draftLengthMax = 16_000;

/** Returns the text to edit, or the text to display together with why it cannot be edited. */
export function draftOf(value: unknown, codec: CodecName): Draft {
  const type = typeOf(value);
  const readOnly = (reason: string): Draft => {
    return { type, form: 'read-only', text: textOf(value, draftLengthMax), reason };
  };
  const tooLong = 'it is too long to edit here. Use "balsa get" and "balsa set" instead';
  if (typeof value === 'string' && value.length > draftLengthMax) return readOnly(tooLong);
  // A text field hides control characters and drops carriage returns, so those need JSON's escapes.
  if (typeof value === 'string' && printableLines(value) === value)
    return { type, form: 'text', text: value };
  const lengthMax = draftLengthMax + 1;
  // The `json` codec has no type tags.
  const whole = codec === 'json' ? jsonText(value, { lengthMax }) : jsonOfValue(value, lengthMax);
  const compact = printable(whole ?? '');
  if (compact.length > draftLengthMax) return readOnly(tooLong);
  // The `json` codec rounds another program's large integers when it reads them.
  if (codec === 'json' && hasUnsafeInteger(compact))
    return readOnly('it contains a number that may have been rounded when it was read');
  const indented = printableLines(JSON.stringify(JSON.parse(compact), undefined, 2));
  const text = [indented, compact].find((json) => {
    return json.length <= draftLengthMax && isStoredAlike(json, value, codec);
  });
  if (text === undefined) return readOnly('text cannot represent it exactly');
  return { type, form: 'json', text };
}

/**
 * Returns the value that an edited draft of `before` represents. Throws `RAFT_INVALID_OPTION` if
 * `before` is read-only, or if the text is invalid or has another type. `null` can become any type.
 */
export function parseDraft(text: string, before: unknown, codec: CodecName): unknown {
  const draft = draftOf(before, codec);
  if (draft.form === 'read-only')
    throw optionError('the value', `This value is read-only, because ${draft.reason}.`);
  const value = draft.form === 'text' ? text : parseJson(text, { codec });
  if (before === null || typeOf(value) === draft.type) return value;
  const message =
    `The value must keep its type, ${draft.type}, but the new value has the type ` +
    `${typeOf(value)}. To change the type, use "set" in the console of the Cluster view.`;
  throw optionError('the value', message);
}

function hasUnsafeInteger(json: string): boolean {
  const numbers = withoutStrings(json).match(/\d[\d.e+-]*/g) ?? [];
  return numbers.some((digits) => Number(digits) > Number.MAX_SAFE_INTEGER);
}

function isStoredAlike(json: string, value: unknown, codec: CodecName): boolean {
  const { encode } = codecs[codec];
  const order = tryOrUndefined(() => {
    return Buffer.compare(encode(parseJson(json, { codec })), encode(value));
  });
  return order === 0;
}

/** Names a value's type, such as `number`, `array` or `Map`. */
function typeOf(value: unknown): string {
  if (value === null) return 'null';
  if (typeof value !== 'object') return typeof value;
  if (Buffer.isBuffer(value)) return 'Buffer';
  const name = Object.prototype.toString.call(value).slice('[object '.length, -1);
  return name === 'Object' || name === 'Array' ? name.toLowerCase() : name;
}
