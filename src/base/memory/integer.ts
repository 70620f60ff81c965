/**
 * The same number, as an integer if it is a small one.
 *
 * V8 takes a number for a float if it comes from a `Float64Array`, from `getFloat64` or from `**`.
 * A field that gets one is a float for ever, and so is each sum with it. Floats are allocated when
 * they are passed on, and compiled code is thrown away when a field changes its kind. So offsets
 * and indexes pass through here before they are kept.
 */
export function asInteger(value: number): number {
  return (value | 0) === value ? value | 0 : value;
}
