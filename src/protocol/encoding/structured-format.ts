/**
 * Defines the structured encoding, which the `balsa` codec uses for values that are not plain
 * (JSON-like) data, such as maps, sets, errors and objects with shared references.
 * `structured-writer.ts` and `structured-reader.ts` implement it.
 *
 * Each item begins with a type byte (a `mark`), and the comments below describe what follows that
 * byte. Counts and lengths are varints. Objects are numbered from 0 in the order in which they
 * begin, and an object that occurs again is written as a `reference`. A value has exactly one
 * encoding, on every Node.js version.
 *
 * All numbers and list positions in this file are persisted, so only append to them.
 */
export const mark = {
  undefined: 0,
  null: 1,
  false: 2,
  true: 3,
  /**
   * A zigzag varint: 2n for n >= 0, and -2n - 1 for n < 0. Used for every 32-bit integer except -0.
   */
  integer: 4,
  /** An 8-byte double. */
  float: 5,
  /** The length, and the bytes of the absolute value, most significant first. */
  bigint: 6,
  negativeBigint: 7,
  /**
   * The length, and one byte per character. Used for every string with no character above U+00FF.
   */
  latin1: 8,
  /** The length in UTF-16 code units, and two bytes for each, little endian. */
  utf16: 9,
  /** The number of an earlier object. */
  reference: 10,
  /**
   * The property count, and a key and a value for each property. An index key is written as a
   * number.
   */
  object: 11,
  /** The length, all elements, and the other properties. */
  array: 12,
  /** An array with holes: the length, and all properties. */
  sparseArray: 13,
  /** The timestamp as an 8-byte double. */
  date: 14,
  /** The count, and a key and a value for each entry. */
  map: 15,
  /** The count, and the members. */
  set: 16,
  /** Two strings: the source and the flags. */
  regExp: 17,
  /** The wrapped primitive. */
  boxed: 18,
  /** An index into `errorNames`, the message, the stack, and then either 1 and the cause, or 0. */
  error: 19,
  /** The name as a string, and then the same fields as `error`, starting at the message. */
  domException: 20,
  /** The length, and the bytes. */
  buffer: 21,
  /** `maxByteLength`, and then the same fields as `buffer`. */
  resizableBuffer: 22,
  /** An index into `viewNames`, the length in bytes, and the bytes that the view covers. */
  view: 23,
  /**
   * An `error` or a `domException` item, and then two lists of properties like that of an `object`:
   * the hidden ones (`hiddenFieldsOf`), and the enumerable ones. Since data format 8.
   */
  errorWithFields: 24,
  /** The `href` as a string. Since data format 9. */
  url: 25,
  /** An index into `temporalNames`, and the primitives of `temporal.ts`. Since data format 9. */
  temporal: 26,
} as const;

/**
 * The error classes that are preserved. Any other error is decoded as an `Error` with the same
 * `name`.
 */
export const errorNames: readonly string[] = [
  'Error',
  'EvalError',
  'RangeError',
  'ReferenceError',
  'SyntaxError',
  'TypeError',
  'URIError',
];

export const viewNames: readonly string[] = [
  'Int8Array',
  'Uint8Array',
  'Uint8ClampedArray',
  'Int16Array',
  'Uint16Array',
  'Int32Array',
  'Uint32Array',
  'Float32Array',
  'Float64Array',
  'BigInt64Array',
  'BigUint64Array',
  'DataView',
  'Float16Array',
];
