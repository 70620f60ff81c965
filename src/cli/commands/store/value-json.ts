/**
 * Stored values as JSON. What JSON cannot say becomes an object with a mark:
 *
 *     10n   {"$balsa":"BigInt","value":"10"}
 *
 * An object that has this property itself is marked, too, so no two values look alike.
 * `marked-values.ts` reads the marks back.
 */
import { types } from 'node:util';
import { type CodecName, codecs } from '../../../api/codec.js';
import { orNothing } from '../../../errors.js';
import { mapOutsideStrings } from '../../../lab/text/scanning.js';
import { bufferOf } from '../../../protocol/bytes.js';
import { isValueTag } from '../../../protocol/value.js';
import { printable } from '../../terminal/printable.js';

export const mark = '$balsa';

/** A part that a value holds twice is written twice. That can double the text at each level. */
const repeatedCharsMax = 2 ** 24;
const repeatedLevelsMax = 1_000;

/** The codec that has probably written these bytes. No JSON begins as a value of balsa does. */
export function codecOfBytes(bytes: Uint8Array): CodecName {
  if (isValueTag(bytes[0])) return 'balsa';
  return orNothing(() => codecs.json.decode(bytes)) === undefined ? 'bytes' : 'json';
}

/** One line that is safe on a terminal. Throws as the codec does. */
export function jsonOfStored(bytes: Uint8Array, codec: CodecName = codecOfBytes(bytes)): string {
  const value = codecs[codec].decode(bytes);
  if (codec !== 'json' || bytes.length === 0) return printable(jsonOfValue(value));
  // Another program may have written numbers that JavaScript would round.
  return printable(withoutSpace(bufferOf(bytes).toString()));
}

export function jsonOfValue(value: unknown): string {
  return new JsonWriter().write(value);
}

/** For bytes that their codec cannot read. */
export function jsonOfUnreadable(bytes: Uint8Array): string {
  return marked('Unreadable', base64(bytes));
}

function withoutSpace(json: string): string {
  return mapOutsideStrings(json, (piece) => piece.replace(/\s+/g, ''));
}

class JsonWriter {
  readonly #seen = new Set<object>();
  /** The objects around the present part, each with its level. */
  readonly #around = new Map<object, number>();
  /** How many of those are written for the second time. */
  #repeats = 0;
  #repeatedChars = 0;

  readonly write = (value: unknown): string => {
    if (typeof value !== 'object' || value === null) return this.#count(jsonOfPrimitive(value));
    const level = this.#around.size;
    const outer = this.#around.get(value);
    if (outer !== undefined) return this.#count(marked('Cycle', `${level - outer}`));
    const repeats = this.#seen.has(value) ? 1 : 0;
    const isTooMuch = this.#repeatedChars > repeatedCharsMax || level > repeatedLevelsMax;
    if (repeats > 0 && isTooMuch) return marked('Repeated', 'null');
    this.#seen.add(value);
    this.#around.set(value, level);
    this.#repeats += repeats;
    this.#count('[],');
    const leaf = jsonOfLeaf(value);
    const text = leaf === undefined ? this.#container(value) : this.#count(leaf);
    this.#repeats -= repeats;
    this.#around.delete(value);
    return text;
  };

  #count(text: string): string {
    if (this.#repeats > 0) this.#repeatedChars += text.length;
    return text;
  }

  #container(value: object): string {
    if (types.isMap(value)) return marked('Map', this.#pairs(value));
    if (types.isSet(value)) return marked('Set', this.#list([...value]));
    if (types.isBoxedPrimitive(value)) return marked('Boxed', this.write(value.valueOf()));
    if (value instanceof Error) {
      const { name, message, stack, cause } = value;
      const parts = { name, message, stack, ...('cause' in value && { cause }) };
      return marked('Error', this.#properties(parts));
    }
    if (Array.isArray(value)) {
      const { length } = value;
      const names = Object.keys(value);
      // Indexes come first, in their order.
      const isList = names.length === length && (length === 0 || names.at(-1) === `${length - 1}`);
      if (isList) return this.#list(value);
      return marked('Array', this.#pairs([...Object.entries(value), ['length', length]]));
    }
    if (Object.hasOwn(value, mark)) return marked('Object', this.#pairs(Object.entries(value)));
    return this.#properties(value);
  }

  #list(values: readonly unknown[]): string {
    return `[${joined(values.map(this.write))}]`;
  }

  #pairs(pairs: Iterable<readonly [unknown, unknown]>): string {
    return `[${joined(Array.from(pairs, (pair) => this.#list(pair)))}]`;
  }

  #properties(value: object): string {
    const members = Object.entries(value).map(([name, part]) => {
      return `${this.write(name)}:${this.write(part)}`;
    });
    return `{${joined(members)}}`;
  }
}

function jsonOfPrimitive(value: unknown): string {
  if (value === undefined) return marked('undefined', 'null');
  if (typeof value === 'bigint') return marked('BigInt', `"${value}"`);
  if (Object.is(value, -0)) return '-0';
  if (typeof value === 'number' && !Number.isFinite(value)) return marked('Number', `"${value}"`);
  return JSON.stringify(value);
}

/** `undefined` for an object that holds other values. */
function jsonOfLeaf(value: object): string | undefined {
  if (types.isDate(value)) return marked('Date', JSON.stringify(value));
  if (types.isRegExp(value)) return marked('RegExp', JSON.stringify([value.source, value.flags]));
  if (types.isArrayBuffer(value)) return marked('ArrayBuffer', base64(new Uint8Array(value)));
  if (!ArrayBuffer.isView(value)) return undefined;
  const kind = Object.prototype.toString.call(value).slice('[object '.length, -1);
  return marked(kind, base64(new Uint8Array(value.buffer, value.byteOffset, value.byteLength)));
}

/** `join` would copy the whole text again at each level. */
function joined(texts: readonly string[]): string {
  return texts.reduce((all, text) => (all === '' ? text : `${all},${text}`), '');
}

function base64(bytes: Uint8Array): string {
  return `"${bufferOf(bytes).toString('base64')}"`;
}

function marked(kind: string, json: string): string {
  return `{"${mark}":"${kind}","value":${json}}`;
}
