/**
 * Converts the tagged JSON that `balsa get` prints back into JavaScript values, so that `balsa set`
 * can store them again.
 *
 * `value-json.ts` writes a value that JSON cannot represent as an object with a type tag (a
 * "mark"), such as `{"$balsa":"BigInt","value":"10"}`. A tagged object is accepted only in exactly
 * the form in which `balsa get` would print it.
 */
import { type RaftError, tryOrUndefined } from '../../base/errors.ts';
import { optionError } from '../../base/options/options.ts';
import { temporalClassOf, temporalNames } from '../../protocol/encoding/temporal.ts';
import { jsonOfValue, tagProperty } from './value-json.ts';

type Pairs = [string, unknown][];

/**
 * The maximum nesting depth, the same as for a stored value. Here a tagged object and its arrays of
 * pairs count as levels too.
 */
const levelsMax = 1_000;

const bufferOfBase64 = (text: string): ArrayBuffer => {
  return new Uint8Array(Buffer.from(text, 'base64')).buffer;
};

/**
 * The constructor for each type tag. Errors and cycles are not supported, because their JSON form
 * is lossy. Neither are the tags `Array` (a sparse array), `Repeated` and `Unreadable`.
 */
const constructors: ReadonlyMap<unknown, (value: never) => unknown> = new Map(
  Object.entries({
    undefined: () => undefined,
    BigInt: (digits: string) => BigInt(digits),
    Number: (name: string) => Number(name),
    Date: (time: string | null) => new Date(time ?? Number.NaN),
    RegExp: ([source, flags]: [string, string]) => new RegExp(source, flags),
    URL: (href: string) => new URL(href),
    ...Object.fromEntries(
      temporalNames.map((name) => [name, (item: unknown) => temporalClassOf(name).from(item)]),
    ),
    Map: (pairs: Pairs) => new Map(pairs),
    Set: (values: unknown[]) => new Set(values),
    Object: (pairs: Pairs) => Object.fromEntries(pairs),
    Boxed: (primitive: unknown) => Object(primitive),
    ArrayBuffer: bufferOfBase64,
    Buffer: (text: string) => Buffer.from(text, 'base64'),
    ...Object.fromEntries(
      [
        ...[DataView, Int8Array, Uint8Array, Uint8ClampedArray, Int16Array, Uint16Array],
        ...[Int32Array, Uint32Array, Float32Array, Float64Array, BigInt64Array, BigUint64Array],
      ].map((View: new (buffer: ArrayBuffer) => unknown) => {
        return [View.name, (text: string) => new View(bufferOfBase64(text))];
      }),
    ),
  }),
);

/**
 * Recursively replaces the tagged objects in parsed JSON with the values they represent. Throws
 * `RAFT_INVALID_OPTION` for an invalid tagged object or excessive nesting.
 */
export function parseTagged(json: unknown, level = 0): unknown {
  if (typeof json !== 'object' || json === null) return json;
  if (level > levelsMax) throw nestedTooDeeply();
  if (Array.isArray(json)) return json.map((part) => parseTagged(part, level + 1));
  const parts = Object.entries(json).map(([name, part]) => [name, parseTagged(part, level + 1)]);
  const object = Object.fromEntries(parts) as Record<string, unknown>;
  if (!Object.hasOwn(object, tagProperty)) return object;
  const { [tagProperty]: kind, value } = object;
  const make = constructors.get(kind);
  const made =
    make && parts.length === 2 ? tryOrUndefined(() => [make(value as never)]) : undefined;
  if (made && isPrintedAs(made[0], kind, value)) return made[0];
  const message =
    `The value contains an object tagged "${tagProperty}": ${jsonOfValue(kind, 40).slice(0, 40)} ` +
    'that cannot be stored. That property marks a type that JSON lacks: undefined, BigInt, ' +
    'Number, Date, RegExp, URL, Map, Set, Object, Boxed, a Temporal type such as ' +
    'Temporal.Instant, or a binary type such as Uint8Array. ' +
    'Write such an object exactly as "balsa get" prints it.';
  throw optionError('the value', message);
}

export function nestedTooDeeply(): RaftError {
  return optionError('the value', 'The value is nested too deeply. The limit is 1,000 levels.');
}

/**
 * Whether `made` would be printed with exactly this tag and payload. The round trip is needed
 * because the constructors are too lenient, and accept a date that does not exist, for example.
 */
function isPrintedAs(made: unknown, kind: unknown, value: unknown): boolean {
  // The elements of these containers have already been checked, so compare them by identity.
  // Printing them again at each level would take quadratic time.
  if (kind === 'Set') return hasItems(value, [...(made as Set<unknown>)], Object.is);
  const isPair = (one: unknown, pair: unknown[]): boolean => hasItems(one, pair, Object.is);
  if (kind === 'Map') return hasItems(value, [...(made as Map<unknown, unknown>)], isPair);
  if (kind === 'Object') {
    const object = made as object;
    return Object.hasOwn(object, tagProperty) && hasItems(value, Object.entries(object), isPair);
  }
  return (
    jsonOfValue(made) === `{"${tagProperty}":${jsonOfValue(kind)},"value":${jsonOfValue(value)}}`
  );
}

function hasItems<T>(
  list: unknown,
  items: T[],
  isSame: (one: unknown, item: T) => boolean,
): boolean {
  if (!Array.isArray(list) || list.length !== items.length) return false;
  return items.every((item, at) => isSame(list[at], item));
}
