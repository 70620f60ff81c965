/**
 * Decodes plain (JSON-like) stored values, which `plain-writer.ts` encodes as MessagePack. It
 * supports the subset of MessagePack that balsa uses, including the extensions for dates and
 * `undefined`, and throws on anything else. A `mark` is the type byte at the start of each item.
 */
import { type ByteReader, checkLevel, unknownMark } from './byte-reader.ts';
import { asString, setProperty } from './parts.ts';

export function readPlain(source: ByteReader): unknown {
  return readPart(source, 1);
}

function readPart(source: ByteReader, level: number, mark: number = source.uint8()): unknown {
  if (mark < 0x80) return mark;
  if (mark < 0x90) return readObject(source, mark & 0x0f, level);
  if (mark < 0xa0) return readArray(source, mark & 0x0f, level);
  if (mark < 0xc0) return source.utf8(mark & 0x1f);
  if (mark >= 0xe0) return mark - 0x100;
  if (mark >= 0xca && mark <= 0xd3) return readNumber(source, mark);
  switch (mark) {
    case 0xc0:
      return null;
    case 0xc2:
      return false;
    case 0xc3:
      return true;
    case 0xc4:
      return source.byteArray(source.uint8());
    case 0xc5:
      return source.byteArray(source.uint16());
    case 0xc6:
      return source.byteArray(source.uint32());
    case 0xc7:
      return readExtension(source, source.uint8());
    case 0xd4:
    case 0xd6:
    case 0xd7:
      return readExtension(source, 1 << (mark - 0xd4));
    case 0xd9:
      return source.utf8(source.uint8());
    case 0xda:
      return source.utf8(source.uint16());
    case 0xdb:
      return source.utf8(source.uint32());
    case 0xdc:
      return readArray(source, source.uint16(), level);
    case 0xdd:
      return readArray(source, source.uint32(), level);
    case 0xde:
      return readObject(source, source.uint16(), level);
    case 0xdf:
      return readObject(source, source.uint32(), level);
    default:
      throw unknownMark(mark);
  }
}

function readNumber(source: ByteReader, mark: number): number | bigint {
  switch (mark) {
    case 0xca:
      return source.view.getFloat32(source.skip(4));
    case 0xcb:
      return source.float64();
    case 0xcc:
      return source.uint8();
    case 0xcd:
      return source.uint16();
    case 0xce:
      return source.uint32();
    case 0xcf:
      return source.view.getBigUint64(source.skip(8));
    case 0xd0:
      return (source.uint8() << 24) >> 24;
    case 0xd1:
      return (source.uint16() << 16) >> 16;
    case 0xd2:
      return source.uint32() | 0;
    default:
      return source.view.getBigInt64(source.skip(8));
  }
}

function readObject(source: ByteReader, count: number, level: number): object {
  checkLevel(level);
  const object = {};
  for (let i = 0; i < count; i++) {
    const mark = source.uint8();
    const isShort = mark >= 0xa0 && mark < 0xc0;
    const key = isShort
      ? source.key(mark & 0x1f, 'utf8')
      : asString(readPart(source, level + 1, mark));
    setProperty(object, key, readPart(source, level + 1));
  }
  return object;
}

function readArray(source: ByteReader, length: number, level: number): unknown[] {
  checkLevel(level);
  // The length may be corrupt, so preallocate only a little and let the array grow as elements are
  // read.
  const array = new Array<unknown>(Math.min(length, 1_024));
  for (let i = 0; i < length; i++) array[i] = readPart(source, level + 1);
  return array;
}

function readExtension(source: ByteReader, length: number): Date | undefined {
  const type = source.uint8();
  if (length === 1 && (type === 0 || type === 0xff)) {
    source.skip(1);
    return type === 0 ? undefined : new Date(Number.NaN);
  }
  if (type !== 0xff) throw unknownMark(type);
  const first = source.uint32();
  if (length === 4) return new Date(first * 1_000);
  if (length === 8) return new Date(source.uint32() * 1_000 + first / 4e6);
  if (length !== 12)
    throw new Error(`a date in the value has an invalid length of ${length} bytes`);
  return new Date(Number(source.view.getBigInt64(source.skip(8))) * 1_000 + first / 1e6);
}
