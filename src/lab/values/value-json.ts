/**
 * Prints stored values as JSON, for `balsa get`, `balsa watch` and `balsa queue`. A value that JSON
 * cannot represent becomes an object with a type tag (a "mark"):
 *
 *     10n   {"$balsa":"BigInt","value":"10"}
 *
 * An object that has its own `$balsa` property is tagged too, so the output is unambiguous.
 * `tagged-values.ts` parses tagged values back.
 */
import { types } from 'node:util';
import { type CodecName, codecs } from '../../api/codec.ts';
import { tryOrUndefined } from '../../base/errors.ts';
import { boundedText, digitsOf, type Write } from '../../base/print/text-buffer.ts';
import { printable } from '../../base/runtime/printable.ts';
import { bufferOf, plainBytesOf } from '../../protocol/bytes.ts';
import { isDense, typeNameOf, viewNameOf } from '../../protocol/encoding/kind.ts';
import { isValueTag } from '../../protocol/encoding/tags.ts';
import { durationFields, temporalNames } from '../../protocol/encoding/temporal.ts';
import { mapOutsideStrings } from '../text/scanning.ts';

export const tagProperty = '$balsa';

/**
 * Limits the output for repeated objects. An object that a value references twice is written twice,
 * which can double the text at each nesting level. Beyond this many repeated characters, or
 * `repeatedLevelsMax` levels, a repeat is written as a `Repeated` tag.
 */
const repeatedCharsMax = 2 ** 24;
const repeatedLevelsMax = 1_000;

/** The non-enumerable properties in which an error holds other errors, besides `cause`. */
const nestedErrors = ['errors', 'error', 'suppressed'];

/** Guesses which codec wrote these bytes. No JSON text starts with a tag byte of balsa's codec. */
export function codecOfBytes(bytes: Uint8Array): CodecName {
  if (isValueTag(bytes[0])) return 'balsa';
  return tryOrUndefined(() => codecs.json.decode(bytes)) === undefined ? 'bytes' : 'json';
}

/**
 * Decodes stored bytes into one line of JSON that is safe to print on a terminal. Throws if the
 * codec cannot decode them.
 */
export function jsonOfStored(bytes: Uint8Array, codec: CodecName = codecOfBytes(bytes)): string {
  const value = codec === 'bytes' ? plainBytesOf(bytes) : codecs[codec].decode(bytes);
  if (codec !== 'json' || bytes.length === 0) return printable(jsonOfValue(value));
  // Print the original text, because another application may have written numbers that JavaScript
  // would round.
  return printable(withoutSpace(bufferOf(bytes).toString()));
}

/** Serializes a value as tagged JSON. With `lengthMax`, returns only the beginning of the text. */
export function jsonOfValue(value: unknown, lengthMax: number = Infinity): string {
  return boundedText(lengthMax, (write) => new JsonWriter(write, lengthMax).part(value));
}

/** Returns a tagged base64 form for bytes that their codec cannot decode. */
export function jsonOfUnreadable(bytes: Uint8Array): string {
  return tagged('Unreadable', base64(bytes));
}

function withoutSpace(json: string): string {
  return mapOutsideStrings(json, (piece) => piece.replace(/\s+/g, ''));
}

class JsonWriter {
  readonly #write: Write;
  readonly #lengthMax: number;
  readonly #seen = new Set<object>();
  /** The ancestors of the value being written, each with its depth. Used to detect cycles. */
  readonly #ancestors = new Map<object, number>();
  /**
   * How many of those ancestors have been written before. While positive, output counts as
   * repeated.
   */
  #repeats = 0;
  #repeatedChars = 0;

  constructor(write: Write, lengthMax: number) {
    this.#write = write;
    this.#lengthMax = lengthMax;
  }

  readonly part = (value: unknown): void => {
    if (typeof value !== 'object' || value === null) {
      this.#counted(jsonOfPrimitive(value, this.#lengthMax));
      return;
    }
    const level = this.#ancestors.size;
    const outer = this.#ancestors.get(value);
    const repeats = this.#seen.has(value) ? 1 : 0;
    const isTooMuch = this.#repeatedChars > repeatedCharsMax || level > repeatedLevelsMax;
    if (outer !== undefined) this.#counted(tagged('Cycle', `${level - outer}`));
    else if (repeats > 0 && isTooMuch) this.#write(tagged('Repeated', 'null'));
    else {
      this.#seen.add(value);
      this.#ancestors.set(value, level);
      this.#repeats += repeats;
      const leaf = jsonOfLeaf(value);
      if (leaf === undefined) this.#container(value);
      else this.#counted(leaf);
      this.#repeats -= repeats;
      this.#ancestors.delete(value);
    }
  };

  #counted(text: string): void {
    if (this.#repeats > 0) this.#repeatedChars += text.length;
    this.#write(text);
  }

  /**
   * Writes an object that contains other values. A value may be nested 1,000 levels deep, so each
   * level must use few stack frames.
   */
  #container(value: object): void {
    const kind = kindOfContainer(value);
    if (kind) this.#counted(`{"${tagProperty}":"${kind}","value":`);
    if (types.isMap(value)) this.#pairs(value);
    else if (types.isSet(value)) this.#list(value);
    else if (kind === 'Boxed') this.part(value.valueOf());
    else if (value instanceof Error) {
      const { name, message, stack, cause } = value;
      this.#properties({
        name,
        message,
        stack,
        ...('cause' in value && { cause }),
        ...Object.fromEntries(
          nestedErrors.flatMap((key) => (key in value ? [[key, Reflect.get(value, key)]] : [])),
        ),
        ...(value as object),
      });
    } else if (Array.isArray(value)) {
      if (kind) this.#pairs([...Object.entries(value), ['length', value.length]]);
      else this.#list(value);
    } else if (kind) this.#pairs(Object.entries(value));
    else this.#properties(value);
    if (kind) this.#counted('}');
  }

  #list(values: Iterable<unknown>): void {
    let before = '[';
    for (const value of values) {
      this.#counted(before);
      this.part(value);
      before = ',';
    }
    this.#counted(before === '[' ? '[]' : ']');
  }

  #pairs(pairs: Iterable<readonly [unknown, unknown]>): void {
    let before = '[';
    for (const pair of pairs) {
      this.#counted(before);
      this.#list(pair);
      before = ',';
    }
    this.#counted(before === '[' ? '[]' : ']');
  }

  #properties(value: object): void {
    let before = '{';
    for (const [name, part] of Object.entries(value)) {
      this.#counted(`${before}${JSON.stringify(name)}:`);
      this.part(part);
      before = ',';
    }
    this.#counted(before === '{' ? '{}' : '}');
  }
}

/**
 * Returns a container's type tag, or `undefined` for an array or object that plain JSON represents.
 */
function kindOfContainer(value: object): string | undefined {
  if (types.isMap(value)) return 'Map';
  if (types.isSet(value)) return 'Set';
  if (types.isBoxedPrimitive(value)) return 'Boxed';
  if (value instanceof Error) return 'Error';
  if (Array.isArray(value)) return isDense(Object.keys(value), value.length) ? undefined : 'Array';
  return Object.hasOwn(value, tagProperty) ? 'Object' : undefined;
}

function jsonOfPrimitive(value: unknown, lengthMax: number): string {
  if (value === undefined) return tagged('undefined', 'null');
  if (typeof value === 'bigint') return tagged('BigInt', `"${digitsOf(value, lengthMax)}"`);
  if (Object.is(value, -0)) return '-0';
  if (typeof value === 'number' && !Number.isFinite(value)) return tagged('Number', `"${value}"`);
  return JSON.stringify(value);
}

/**
 * Serializes a date, a regular expression, a URL, a `Temporal` value or binary data. Returns
 * `undefined` for other objects.
 */
function jsonOfLeaf(value: object): string | undefined {
  if (types.isDate(value)) return tagged('Date', JSON.stringify(value));
  if (types.isRegExp(value)) return tagged('RegExp', JSON.stringify([value.source, value.flags]));
  if (types.isArrayBuffer(value)) return tagged('ArrayBuffer', base64(new Uint8Array(value)));
  const name = typeNameOf(value);
  if (name === 'Temporal.Duration') return tagged(name, jsonOfDuration(value as Temporal.Duration));
  if (name === 'URL' || temporalNames.includes(name)) return tagged(name, JSON.stringify(value));
  if (!ArrayBuffer.isView(value)) return undefined;
  const kind = Buffer.isBuffer(value) ? 'Buffer' : viewNameOf(value);
  return tagged(kind, base64(new Uint8Array(value.buffer, value.byteOffset, value.byteLength)));
}

/** ISO 8601 text has no unit below a second, so 1,500 milliseconds are written as fields. */
function jsonOfDuration(duration: Temporal.Duration): string {
  const { milliseconds, microseconds, nanoseconds } = duration;
  if ([milliseconds, microseconds, nanoseconds].every((count) => Math.abs(count) < 1_000))
    return JSON.stringify(duration);
  const fields = durationFields.map((field) => [field, Reflect.get(duration, field)]);
  return JSON.stringify(Object.fromEntries(fields.filter(([, count]) => count !== 0)));
}

function base64(bytes: Uint8Array): string {
  return `"${bufferOf(bytes).toString('base64')}"`;
}

function tagged(kind: string, json: string): string {
  return `{"${tagProperty}":"${kind}","value":${json}}`;
}
