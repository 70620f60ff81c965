/** Reads the marks of `value-json.ts` back, so that `set` stores what `get` has printed. */
import { orNothing } from '../../../base/errors.js';
import { invalidOption } from '../../../base/options/options.js';
import { jsonOfValue, mark } from './value-json.js';

type Pairs = [string, unknown][];

/** As for a value. A mark and its pairs count as levels here. */
const levelsMax = 1_000;

const bufferOfBase64 = (text: string): ArrayBuffer => {
  return new Uint8Array(Buffer.from(text, 'base64')).buffer;
};

/** Errors and cycles are missing: their JSON does not say all about them. */
const makers: ReadonlyMap<unknown, (value: never) => unknown> = new Map(
  Object.entries({
    undefined: () => undefined,
    BigInt: (digits: string) => BigInt(digits),
    Number: (name: string) => Number(name),
    Date: (time: string | null) => new Date(time ?? Number.NaN),
    RegExp: ([source, flags]: [string, string]) => new RegExp(source, flags),
    Map: (pairs: Pairs) => new Map(pairs),
    Set: (values: unknown[]) => new Set(values),
    Object: (pairs: Pairs) => Object.fromEntries(pairs),
    Boxed: (primitive: unknown) => Object(primitive),
    ArrayBuffer: bufferOfBase64,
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

/** The value that parsed JSON stands for. Throws `RAFT_INVALID_OPTION`. */
export function unmarked(json: unknown, level = 0): unknown {
  if (typeof json !== 'object' || json === null) return json;
  if (level > levelsMax) throw invalidOption('the value', 'is too deep', 'at most 1,000 levels');
  if (Array.isArray(json)) return json.map((part) => unmarked(part, level + 1));
  const parts = Object.entries(json).map(([name, part]) => [name, unmarked(part, level + 1)]);
  const object = Object.fromEntries(parts) as Record<string, unknown>;
  if (!Object.hasOwn(object, mark)) return object;
  const { [mark]: kind, value } = object;
  const make = makers.get(kind);
  const made = make && parts.length === 2 ? orNothing(() => [make(value as never)]) : undefined;
  if (made && isPrintedAs(made[0], kind, value)) return made[0];
  const found = `has ${mark} ${jsonOfValue(kind, 40).slice(0, 40)}, which cannot be stored like this`;
  const kinds = 'undefined, BigInt, Number, Date, RegExp, Map, Set, Object, Boxed, or bytes';
  throw invalidOption('the value', found, `${kinds}, exactly as balsa get prints them`);
}

/** The makers accept more than they should, such as a date that does not exist. */
function isPrintedAs(made: unknown, kind: unknown, value: unknown): boolean {
  // The parts of these are checked already. Printing them again at each level would be quadratic.
  if (kind === 'Set') return hasItems(value, [...(made as Set<unknown>)], Object.is);
  const isPair = (one: unknown, pair: unknown[]): boolean => hasItems(one, pair, Object.is);
  if (kind === 'Map') return hasItems(value, [...(made as Map<unknown, unknown>)], isPair);
  if (kind === 'Object') {
    const object = made as object;
    return Object.hasOwn(object, mark) && hasItems(value, Object.entries(object), isPair);
  }
  return jsonOfValue(made) === `{"${mark}":${jsonOfValue(kind)},"value":${jsonOfValue(value)}}`;
}

function hasItems<T>(
  list: unknown,
  items: T[],
  isSame: (one: unknown, item: T) => boolean,
): boolean {
  if (!Array.isArray(list) || list.length !== items.length) return false;
  return items.every((item, at) => isSame(list[at], item));
}
