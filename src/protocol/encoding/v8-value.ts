/**
 * Decodes stored values in V8's serialization format. Data formats 1 and 2 used it, under value tag
 * 6, for everything other than plain data (maps, sets, errors and so on). balsa only reads this
 * format and never writes it.
 *
 * The bytes are in version 15 of V8's wire format, as written by Node.js 20 to 26. V8's own
 * deserializer cannot be used, because Node.js 20 writes an error's cause before its stack and
 * later versions reject that order. A typed array or DataView is stored as a host object: its index
 * in `viewNames`, its length in bytes, and its bytes.
 */
import { type ByteReader, checkLevel, unknownMark } from './byte-reader.ts';
import {
  asKey,
  asString,
  errorOf,
  resizableBufferOf,
  setHidden,
  setProperty,
  sparseArrayOf,
  viewAt,
} from './parts.ts';

/** The constructor to use for regular expressions in the decoded value. */
export type RegExpClass = new (source: string, flags: string) => object;

/** Decodes one value. Throws if the bytes are not in V8's wire format. */
export function readV8Value(source: ByteReader, regExpClass: RegExpClass = RegExp): unknown {
  if (source.uint16() !== 0xff0f)
    throw new Error("the value is not in version 15 of V8's serialization format");
  return new V8Reader(source, regExpClass).part(1);
}

const errorClasses: Readonly<Record<string, string>> = {
  E: 'EvalError',
  R: 'RangeError',
  F: 'ReferenceError',
  S: 'SyntaxError',
  T: 'TypeError',
  U: 'URIError',
};

/** Maps each regular expression flag to its bit, in the canonical order of flags. */
const flagBits = { d: 128, g: 1, i: 2, m: 4, s: 32, u: 16, v: 256, y: 8 };

class V8Reader {
  readonly #source: ByteReader;
  readonly #regExpClass: RegExpClass;
  /** All objects in the order in which they begin. Back-references are indexes into this list. */
  readonly #objects: object[] = [];

  constructor(source: ByteReader, regExpClass: RegExpClass) {
    this.#source = source;
    this.#regExpClass = regExpClass;
  }

  part(level: number, tag: string = this.#tag()): unknown {
    const source = this.#source;
    if ('_0TFIUNZ"cS'.includes(tag)) return this.#primitive(tag);
    if (tag === '^') {
      const object = this.#objects[source.varint()];
      if (object === undefined) throw new Error('the value has a reference to a missing object');
      return object;
    }
    checkLevel(level);
    switch (tag) {
      case 'o':
        return this.#properties(this.#add({}), '{', level);
      case 'A':
        return this.#denseArray(level);
      case 'a':
        return this.#properties(this.#add(sparseArrayOf(source.varint())), '@', level);
      case ';': {
        const map = this.#add(new Map());
        for (let next = this.#tag(); next !== ':'; next = this.#tag()) {
          map.set(this.part(level + 1, next), this.part(level + 1));
        }
        source.varint();
        return map;
      }
      case "'": {
        const set = this.#add(new Set());
        for (let next = this.#tag(); next !== ','; next = this.#tag()) {
          set.add(this.part(level + 1, next));
        }
        source.varint();
        return set;
      }
      case 'r':
        return this.#error(level);
      default:
        return this.#add(this.#leaf(tag));
    }
  }

  /**
   * Reads the next tag, which is a character. Skips the zero bytes that V8 inserts to align a
   * string.
   */
  #tag(): string {
    let byte = 0;
    while (byte === 0) byte = this.#source.uint8();
    return String.fromCharCode(byte);
  }

  #add<T extends object>(object: T): T {
    this.#objects.push(object);
    return object;
  }

  #primitive(tag: string = this.#tag()): unknown {
    const source = this.#source;
    switch (tag) {
      case '_':
        return undefined;
      case '0':
        return null;
      case 'T':
      case 'F':
        return tag === 'T';
      case 'I':
        return source.zigzag();
      case 'U':
        return source.varint();
      case 'N':
        return source.view.getFloat64(source.skip(8), true);
      case 'Z': {
        // The lowest bit of the header is the sign, and the remaining bits are the length. The
        // digits are little endian.
        const head = source.varint();
        const digits = Buffer.from(source.copy(Math.floor(head / 2)).reverse());
        const absolute = BigInt(`0x0${digits.toString('hex')}`);
        return head % 2 === 0 ? absolute : -absolute;
      }
      case '"':
        return source.latin1(source.varint());
      case 'c':
        return source.text(source.varint(), 'utf16le');
      case 'S':
        return source.utf8(source.varint());
      default:
        throw unknownMark(tag.charCodeAt(0));
    }
  }

  #denseArray(level: number): object {
    const array = this.#add<unknown[]>([]);
    for (let left = this.#source.varint(); left > 0; left--) {
      const tag = this.#tag();
      if (tag === '-') array.length += 1;
      else array.push(this.part(level + 1, tag));
    }
    return this.#properties(array, '$', level);
  }

  /**
   * Reads properties up to the tag `end`, and then skips the property count and, for an array, the
   * length.
   */
  #properties(object: object, end: string, level: number): object {
    for (let tag = this.#tag(); tag !== end; tag = this.#tag()) {
      setProperty(object, asKey(this.#primitive(tag)), this.part(level + 1));
    }
    this.#source.varint();
    if (Array.isArray(object)) this.#source.varint();
    return object;
  }

  #error(level: number): Error {
    let tag = this.#tag();
    const name = errorClasses[tag];
    const error = this.#add(errorOf(name ?? 'Error'));
    if (name !== undefined) tag = this.#tag();
    for (; tag !== '.'; tag = this.#tag()) {
      if (tag === 'm') setHidden(error, 'message', asString(this.#primitive()));
      else if (tag === 's') error.stack = asString(this.#primitive());
      else if (tag === 'c') setHidden(error, 'cause', this.part(level + 1));
      else throw unknownMark(tag.charCodeAt(0));
    }
    return error;
  }

  #leaf(tag: string): object {
    const source = this.#source;
    switch (tag) {
      case 'D':
        return new Date(this.#primitive('N') as number);
      case 'y':
      case 'x':
        return Object(tag === 'y');
      case 'n':
      case 'z':
        return Object(this.#primitive(tag.toUpperCase()));
      case 's':
        return Object(asString(this.#primitive()));
      case 'R': {
        const pattern = asString(this.#primitive());
        const bits = source.varint();
        const flags = Object.entries(flagBits).map(([flag, bit]) => (bits & bit ? flag : ''));
        return new this.#regExpClass(pattern, flags.join(''));
      }
      case 'B':
        return source.copy(source.varint()).buffer;
      case '~': {
        const length = source.varint();
        return resizableBufferOf(source.varint(), source.copy(length));
      }
      case '\\': {
        const position = source.varint();
        if (position > lastViewPosition) throw unknownMark(position);
        return viewAt(position, source.copy(source.varint()));
      }
      default:
        throw unknownMark(tag.charCodeAt(0));
    }
  }
}

/**
 * The highest index in `viewNames` that this format uses. That excludes Float16Array, so every
 * Node.js version can read these values.
 */
const lastViewPosition = 11;
