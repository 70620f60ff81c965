/**
 * Decodes stored values in the structured encoding (`structured-format.ts`), which the `balsa`
 * codec uses for maps, sets, errors, shared references and other values that are not plain data. It
 * is the inverse of `structured-writer.ts`, and throws on malformed input.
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
import { errorNames, mark, viewNames } from './structured-format.ts';
import { temporalNames, temporalOf } from './temporal.ts';

export function readStructured(source: ByteReader): unknown {
  return new StructuredReader(source).part(1);
}

class StructuredReader {
  readonly #source: ByteReader;
  /**
   * The decoded objects, indexed by number for back-references. Each is added before its contents
   * are read, because they may refer to it.
   */
  readonly #objects: object[] = [];

  constructor(source: ByteReader) {
    this.#source = source;
  }

  part(level: number, found: number = this.#source.uint8()): unknown {
    const source = this.#source;
    if (found < mark.reference) return readPrimitive(source, found);
    if (found === mark.reference) {
      const object = this.#objects[source.varint()];
      if (object === undefined) throw new Error('the value has a reference to a missing object');
      return object;
    }
    checkLevel(level);
    switch (found) {
      case mark.object:
        return this.#properties(this.#add({}), level);
      case mark.array: {
        const array = this.#add<unknown[]>([]);
        for (let left = source.varint(); left > 0; left--) array.push(this.part(level + 1));
        return this.#properties(array, level);
      }
      case mark.sparseArray:
        return this.#properties(this.#add(sparseArrayOf(source.varint())), level);
      case mark.map: {
        const map = this.#add(new Map());
        for (let left = source.varint(); left > 0; left--) {
          map.set(this.part(level + 1), this.part(level + 1));
        }
        return map;
      }
      case mark.set: {
        const set = this.#add(new Set());
        for (let left = source.varint(); left > 0; left--) set.add(this.part(level + 1));
        return set;
      }
      case mark.error: {
        const error = errorOf(errorNames[source.uint8()]);
        const message = readPrimitive(source);
        if (message !== undefined) setHidden(error, 'message', asString(message));
        return this.#stackAndCause(this.#add(error), level);
      }
      case mark.domException: {
        const name = readString(source);
        return this.#stackAndCause(this.#add(new DOMException(readString(source), name)), level);
      }
      case mark.errorWithFields: {
        const inner = source.uint8();
        if (inner !== mark.error && inner !== mark.domException) throw unknownMark(inner);
        const error = this.#properties(
          this.part(level, inner) as object,
          level,
          setHidden,
        ) as Error;
        if (Object.hasOwn(error, 'suppressed') && error.name === 'SuppressedError')
          Object.setPrototypeOf(error, SuppressedError.prototype);
        return this.#properties(error, level);
      }
      default:
        return this.#add(readLeaf(source, found));
    }
  }

  #add<T extends object>(object: T): T {
    this.#objects.push(object);
    return object;
  }

  #properties(object: object, level: number, set = setProperty): object {
    const source = this.#source;
    for (let left = source.varint(); left > 0; left--) {
      const found = source.uint8();
      const isLatin1 = found === mark.latin1;
      const key = isLatin1 ? source.key(source.varint(), 'latin1') : readPrimitive(source, found);
      set(object, asKey(key), this.part(level + 1));
    }
    return object;
  }

  #stackAndCause(error: object, level: number): object {
    Reflect.set(error, 'stack', readPrimitive(this.#source));
    if (this.#source.uint8() !== 0) setHidden(error, 'cause', this.part(level + 1));
    return error;
  }
}

function readPrimitive(source: ByteReader, found: number = source.uint8()): unknown {
  switch (found) {
    case mark.undefined:
      return undefined;
    case mark.null:
      return null;
    case mark.false:
    case mark.true:
      return found === mark.true;
    case mark.integer:
      return source.zigzag();
    case mark.float:
      return source.float64();
    case mark.bigint:
    case mark.negativeBigint: {
      const absolute = BigInt(`0x0${source.text(source.varint(), 'hex')}`);
      return found === mark.bigint ? absolute : -absolute;
    }
    case mark.latin1:
      return source.latin1(source.varint());
    case mark.utf16:
      return source.text(2 * source.varint(), 'utf16le');
    default:
      throw unknownMark(found);
  }
}

function readString(source: ByteReader): string {
  return asString(readPrimitive(source));
}

function readLeaf(source: ByteReader, found: number): object {
  switch (found) {
    case mark.date:
      return new Date(source.float64());
    case mark.regExp:
      return new RegExp(readString(source), readString(source));
    case mark.url:
      return new URL(readString(source));
    case mark.temporal:
      return temporalOf(temporalNames[source.uint8()], () => readPrimitive(source));
    case mark.boxed:
      return Object(readPrimitive(source));
    case mark.buffer:
      return source.copy(source.varint()).buffer;
    case mark.resizableBuffer:
      return resizableBufferOf(source.varint(), source.copy(source.varint()));
    case mark.view: {
      const position = source.uint8();
      if (viewNames[position] === 'Uint8Array') return source.byteArray(source.varint());
      return viewAt(position, source.copy(source.varint()));
    }
    default:
      throw unknownMark(found);
  }
}
