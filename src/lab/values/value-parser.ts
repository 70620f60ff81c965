/**
 * Parses the values that users type: in `balsa set`, in the dashboard's console and in its editor.
 * This is the central file of `src/lab/values/`, the rules that those three share:
 *
 *     value-parser.ts    text to value
 *     value-json.ts      value to tagged JSON, which `tagged-values.ts` reads back
 *     internal-keys.ts   the keys that users must not change by hand
 *
 * Input that would be stored as something other than what it says is rejected with
 * `RAFT_INVALID_OPTION`: malformed JSON, a repeated property, and a number that would be rounded.
 */
import { type CodecName, checkValue } from '../../api/codec.ts';
import { type RaftError, tryOrUndefined } from '../../base/errors.ts';
import { describe, optionError } from '../../base/options/options.ts';
import { shortened } from '../../base/print/text-buffer.ts';
import { printable } from '../../base/runtime/printable.ts';
import { JsonError, parseDocument } from '../text/json-document.ts';
import { splitAtStrings } from '../text/scanning.ts';
import { nestedTooDeeply, parseTagged } from './tagged-values.ts';
import { jsonOfValue } from './value-json.ts';

export interface ParseOptions {
  /**
   * The store's codec. The `json` codec has no type tags, so `$balsa` is a plain property there.
   */
  readonly codec: CodecName;
  /**
   * How the user can store the input as a string instead, such as "add --text". Used in errors.
   * Omit it if the value must be JSON.
   */
  readonly asString?: string;
}

/** The number of characters of the input that an error quotes. */
const excerptLengthMax = 30;
/** The most significant digits that `toPrecision` can produce. */
const precisionMax = 100;

/** Whether text begins like a JSON string, array or object, and is therefore never plain text. */
export function beginsAsJson(text: string): boolean {
  return /^\s*["[{]/.test(text);
}

/** Parses text as JSON if it looks like JSON, and otherwise returns it as a string. */
export function parseValue(text: string, options: Required<ParseOptions>): unknown {
  if (beginsAsJson(text)) return parseJson(text, options);
  const ambiguous = (advice: string): RaftError =>
    invalid(`The value ${describe(text)} is ambiguous. ${advice}`, options);
  if (/^[“„‘‚'][[{].*[\]}][”“’‘']$/s.test(text)) {
    const quotes = text.startsWith("'") ? 'single' : 'curly';
    throw ambiguous(`It looks like JSON in ${quotes} quotes. To store it as JSON, remove them.`);
  }
  if (tryOrUndefined(() => JSON.parse(text) as unknown) === undefined) return text;
  const value = parseJson(text, options);
  if (jsonOfValue(value) === text) return value;
  // Valid JSON that does not round-trip may be a version such as 1.10, or a hash such as 12e45.
  throw ambiguous(`To store it as ${value}, write it that way.`);
}

/** Parses JSON that may contain type tags (`value-json.ts`). */
export function parseJson(text: string, options: ParseOptions): unknown {
  let json: unknown;
  try {
    json = parseDocument(text);
  } catch (error) {
    // The parser is recursive, and overflows the stack on thousands of nested brackets.
    if (error instanceof RangeError) throw nestedTooDeeply();
    if (!(error instanceof JsonError)) throw error;
    throw invalid(`${placeOf(error, text)}, the value ${error.problem}`, options, error);
  }
  for (const [at, piece] of splitAtStrings(text).entries()) {
    for (const [digits] of at % 2 === 0 ? piece.matchAll(/-?\d[\d.eE+-]*/g) : []) {
      if (!isExact(digits)) throw rounded(digits, options);
    }
  }
  const value = options.codec === 'json' ? json : parseTagged(json);
  checkValue(value);
  return value;
}

/**
 * Whether the JavaScript number nearest to a JSON number has all of its digits. That is true of
 * 0.1, and of 0.10000000000000001, which is how some programs print the same number.
 */
export function isExact(digits: string): boolean {
  const number = Number(digits);
  if (`${number}` === digits) return true;
  if (!Number.isFinite(number)) return false;
  const written = significantDigits(digits);
  if (number === 0) return written === '';
  const forms = [`${number}`, number.toPrecision(Math.min(written.length, precisionMax))];
  return forms.some((form) => significantDigits(form).padEnd(written.length, '0') === written);
}

/** Returns a number's digits without its sign, decimal point, exponent and leading zeros. */
function significantDigits(number: string): string {
  return number.replace(/[eE].*|[-.]/g, '').replace(/^0+/, '');
}

function rounded(digits: string, { codec }: ParseOptions): RaftError {
  const shown = shortened(digits, 2 * excerptLengthMax);
  const isBigInt = codec !== 'json' && shown === digits && /^-?\d+$/.test(digits);
  const advice = isBigInt ? `, or write ${jsonOfValue(BigInt(digits))} for a BigInt` : '';
  const message =
    `JavaScript cannot represent the number ${shown} exactly, and would store ${Number(digits)}. ` +
    `Put the number in double quotes to store it as a string${advice}.`;
  return optionError('the value', message);
}

/** Says where a mistake is, as in "At character 2 ('a: 1}')". */
function placeOf({ at, line }: JsonError, text: string): string {
  const [rest = ''] = text.slice(at, at + excerptLengthMax + 1).split('\n');
  if (at >= text.trimEnd().length) return 'At its end';
  const column = at - text.slice(0, at).lastIndexOf('\n');
  const near = printable(shortened(rest, excerptLengthMax));
  return `At ${text.includes('\n') ? `line ${line}, ` : ''}character ${column} ('${near}')`;
}

function invalid(problem: string, { asString }: ParseOptions, cause?: unknown): RaftError {
  const advice = asString === undefined ? '' : ` To store it as plain text, ${asString}.`;
  return optionError('the value', `${problem}${advice}`, cause);
}
