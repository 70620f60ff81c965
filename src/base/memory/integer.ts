/**
 * Returns the same number, in V8's integer representation if it fits in 32 bits. This is purely a
 * performance aid.
 *
 * V8 represents a number as a double if it comes from a `Float64Array`, `getFloat64` or `**`. A
 * field that is assigned such a number stays a double permanently, and so does every sum that
 * includes it. Doubles are heap-allocated when they are passed around, and a change in a field's
 * representation deoptimizes compiled code. Offsets and indexes therefore go through this function
 * before they are stored.
 */
export function asInteger(value: number): number {
  return (value | 0) === value ? value | 0 : value;
}
