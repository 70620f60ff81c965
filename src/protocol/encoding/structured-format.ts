/**
 * The bytes of a value that is more than plain data. Each part begins with a mark.
 *
 * A value has exactly one form, on every version of Node.js. Counts and lengths are varints.
 * Objects are numbered from 0 in the order in which they begin. A repeated object is a
 * `reference`.
 *
 * All numbers in this file are stored: append only.
 */
export const mark = {
  undefined: 0,
  null: 1,
  false: 2,
  true: 3,
  /** A varint: 2n for n from 0 on, and -2n - 1 below. For every integer of 32 bits, but not -0. */
  integer: 4,
  /** 8 bytes. */
  float: 5,
  /** The length, and the bytes of the absolute value, the highest first. */
  bigint: 6,
  negativeBigint: 7,
  /** The length, and a byte for each character. For every string that has none above U+00FF. */
  latin1: 8,
  /** The length in characters, and two bytes for each, little endian. */
  utf16: 9,
  /** The number of an object. */
  reference: 10,
  /** Properties: their count, and a key and a value for each. An index is a number. */
  object: 11,
  /** The length, all elements, and the other properties. */
  array: 12,
  /** An array with holes: the length, and all properties. */
  sparseArray: 13,
  /** The time as 8 bytes. */
  date: 14,
  /** The count, and a key and a value for each entry. */
  map: 15,
  /** The count, and the members. */
  set: 16,
  /** Two strings: the source and the flags. */
  regExp: 17,
  /** The primitive in it. */
  boxed: 18,
  /** A position in `errorNames`, the message, the stack, and 1 with the cause or 0 without. */
  error: 19,
  /** The name as a string, and then as an error from the message on. */
  domException: 20,
  /** The length, and the bytes. */
  buffer: 21,
  /** `maxByteLength`, and then as a buffer. */
  resizableBuffer: 22,
  /** A position in `viewNames`, the length in bytes, and the bytes that the view shows. */
  view: 23,
} as const;

/** An error with any other name becomes an `Error`, as in the structured clone. */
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
