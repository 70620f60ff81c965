/**
 * Takes `Temporal` values apart into primitives, and puts them together again, for the structured
 * encoding (`structured-format.ts`).
 *
 * Most types are stored as their ISO 8601 text. Two are stored as their constructor's arguments,
 * because the text is not exact: that of a `Duration` turns 1,500 milliseconds into 1.5 seconds,
 * and that of a `ZonedDateTime` has an offset that a later time zone database may contradict.
 */

/** The types by the name in their `Symbol.toStringTag`. Positions are persisted, so only append. */
export const temporalNames: readonly string[] = [
  'Temporal.Instant',
  'Temporal.ZonedDateTime',
  'Temporal.PlainDate',
  'Temporal.PlainTime',
  'Temporal.PlainDateTime',
  'Temporal.PlainYearMonth',
  'Temporal.PlainMonthDay',
  'Temporal.Duration',
];

export const durationFields: readonly string[] = [
  ...['years', 'months', 'weeks', 'days', 'hours', 'minutes', 'seconds'],
  ...['milliseconds', 'microseconds', 'nanoseconds'],
];

const argumentNames: Readonly<Record<string, readonly string[]>> = {
  'Temporal.ZonedDateTime': ['epochNanoseconds', 'timeZoneId', 'calendarId'],
  'Temporal.Duration': durationFields,
};

interface TemporalClass {
  new (...parts: unknown[]): object;
  from(item: unknown): object;
}

/** Returns the primitives that represent a value of the named type. */
export function partsOfTemporal(value: object, name: string): unknown[] {
  const prototype = Object.getPrototypeOf(value);
  const fields = argumentNames[name]?.map((field) => Reflect.get(prototype, field, value));
  return fields ?? [prototype.toString.call(value)];
}

/** The inverse of `partsOfTemporal`. Calls `readPart` once for each primitive. */
export function temporalOf(name: string | undefined, readPart: () => unknown): object {
  if (name === undefined) throw new Error('the value contains an object of an unknown class');
  const Type = temporalClassOf(name);
  const parts = argumentNames[name]?.map(() => readPart());
  return parts ? new Type(...parts) : Type.from(readPart());
}

/** Returns the class of one of the `temporalNames`. Throws if the runtime lacks it. */
export function temporalClassOf(name: string): TemporalClass {
  const found = Reflect.get(Object(globalThis.Temporal), name.slice('Temporal.'.length));
  if (found !== undefined) return found;
  throw new Error(`the value contains an instance of ${name}, which this runtime does not support`);
}
