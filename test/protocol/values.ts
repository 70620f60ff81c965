/**
 * Provides generators of arbitrary values for property tests, and a strict way to compare values.
 */
import * as types from 'node:util/types';
import * as fc from 'fast-check';
import { decodeValue, valueToBytes } from '../../src/protocol/value.ts';

export function decoded(bytes: Buffer): unknown {
  return decodeValue(bytes, 0, bytes.length);
}

export function copied(value: unknown): unknown {
  return decoded(valueToBytes(value));
}

/** Gives an error a fixed stack, so that it does not depend on where the error was created. */
export function withStack<T extends Error>(error: T, stack: unknown = 'S'): T {
  return Object.assign(error, { stack });
}

const unit = fc.nat({ max: 0xffff }).map((code) => String.fromCharCode(code));
const wellFormed = fc.oneof(
  fc.string(),
  fc.string({ unit: 'binary' }),
  fc
    .tuple(fc.constantFrom('', '\ufeff'), fc.constantFrom('x', 'é', '雪', '🙂', '\0'), fc.nat(300))
    .map(([first, char, count]) => first + char.repeat(count)),
);
const text = fc.oneof(wellFormed, fc.string({ unit }));
const usualKey = fc.oneof(
  wellFormed.filter((name) => name !== '__proto__'),
  fc.constantFrom('constructor', 'toJSON', 'toString', '0', '7', '01', '-0', '4294967295'),
);
const key = fc.oneof(usualKey, text, fc.constant('__proto__'));
const nearPowerOfTwo = fc
  .tuple(fc.constantFrom(1, -1), fc.nat(54), fc.integer({ min: -1, max: 1 }))
  .map(([sign, power, step]) => sign * 2 ** power + step);
const date = fc.oneof(
  fc.date(),
  nearPowerOfTwo.map((ms) => new Date(ms)),
  nearPowerOfTwo.map((seconds) => new Date(seconds * 1_000)),
);

/** Values that MessagePack can represent, except NaN, whose bits vary between encoders. */
export const plainValue: fc.Arbitrary<unknown> = fc.anything({
  key: usualKey,
  maxDepth: 3,
  maxKeys: 18,
  values: [
    wellFormed,
    fc.double({ noNaN: true }).map((number) => number + 0),
    nearPowerOfTwo,
    fc.bigInt({ min: -(2n ** 63n), max: 2n ** 64n - 1n }),
    date.map((each) => new Date(each)),
    fc.uint8Array({ minLength: 1 }),
    fc.constantFrom<unknown>(null, undefined, true, false),
  ],
});

const primitive = fc.oneof(text, fc.double(), nearPowerOfTwo, fc.bigInt(), fc.boolean());
const views = [Int8Array, Uint8Array, Uint8ClampedArray, Int16Array, Uint16Array, Int32Array];
const wideViews = [Uint32Array, Float32Array, Float64Array, BigInt64Array, BigUint64Array];
const memory = fc.bigInt64Array({ maxLength: 3 }).map(({ buffer }) => buffer.slice(0));
const leaf = fc.oneof(
  primitive,
  fc.constantFrom<unknown>(null, undefined, -0, Number.NaN, 0n),
  primitive.map((each) => Object(each)),
  date,
  memory,
  fc
    .tuple(
      fc.constantFrom<new (...all: never[]) => object>(...views, ...wideViews, DataView),
      memory,
    )
    .map(([View, buffer]) => Reflect.construct(View, [buffer])),
  fc.nat(9).map((length) => Reflect.construct(ArrayBuffer, [length, { maxByteLength: 200 }])),
  fc
    .tuple(fc.constantFrom('', 'a/b', '\n', '(?<x>雪)+'), fc.constantFrom('', 'dgimsuy', 'v'))
    .map(([source, flags]) => new RegExp(source, flags)),
);

class Late extends RangeError {}
const errors = [Error, EvalError, Late, ReferenceError, SyntaxError, TypeError, URIError];

const { tree } = fc.letrec<{ tree: unknown }>((tie) => {
  const part = tie('tree');
  const list = fc.array(part, { maxLength: 4 });
  const entries = fc.array(fc.tuple(key, part), { maxLength: 4 });
  const prototype = fc.constantFrom(Object.prototype, null);
  return {
    tree: fc.oneof(
      { maxDepth: 3 },
      leaf,
      list,
      fc.tuple(entries, prototype).map(([all, base]) => {
        return Object.setPrototypeOf(Object.fromEntries(all), base);
      }),
      fc.sparseArray(part, { maxLength: 40, maxNumElements: 3 }),
      fc.tuple(list, part).map(([all, name]) => Object.assign(all, { name })),
      fc.array(fc.tuple(part, part), { maxLength: 3 }).map((all) => new Map(all)),
      list.map((all) => new Set(all)),
      fc
        .tuple(
          fc.constantFrom(...errors),
          fc.option(text, { nil: undefined }),
          list,
          fc.option(text),
        )
        .map(([Kind, message, causes, stack]) => {
          return withStack(new Kind(message, causes.length > 1 ? { cause: causes[0] } : {}), stack);
        }),
      part.map((shared) => [shared, { shared }]),
      list.map((all) => {
        const map = new Map<unknown, unknown>();
        return map.set(map, [...all, map, new Set([map])]);
      }),
    ),
  };
});

/** Values that every version of `structuredClone` copies, including cycles and shared parts. */
export const anyValue: fc.Arbitrary<unknown> = tree;

/**
 * Describes everything observable about a value, as nested arrays. `deepStrictEqual` alone ignores
 * key order, error stacks and object identity.
 */
export function outline(value: unknown, seen: Map<unknown, number> = new Map()): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (seen.has(value)) return ['same as', seen.get(value)];
  seen.set(value, seen.size);
  const { name } = Object.getPrototypeOf(value).constructor;
  if (ArrayBuffer.isView(value)) {
    return [name, ...new Uint8Array(value.buffer, value.byteOffset, value.byteLength)];
  }
  // Versions of V8 differ in where the stack is among the keys, and in whether it has a getter.
  const keys = Object.getOwnPropertyNames(value);
  const properties = (Error.isError(value) ? keys.sort() : keys).map((each) => {
    const isEnumerable = Object.prototype.propertyIsEnumerable.call(value, each);
    return [each, isEnumerable, outline(Reflect.get(value, each), seen)];
  });
  return [name, properties, contentsOf(value).map((each) => outline(each, seen))];
}

function contentsOf(value: object): unknown[] {
  if (types.isMap(value) || types.isSet(value)) return [...value.entries()].flat();
  if (types.isDate(value) || types.isBoxedPrimitive(value)) return [value.valueOf()];
  if (types.isRegExp(value)) return [value.source, value.flags];
  if (value instanceof URL) return [value.href];
  if (value instanceof Temporal.Duration)
    return [`${value}`, value.seconds, value.milliseconds, value.microseconds, value.nanoseconds];
  if (value instanceof Temporal.ZonedDateTime) return [`${value}`, value.epochNanoseconds];
  if (`${Reflect.get(value, Symbol.toStringTag)}`.startsWith('Temporal.')) return [`${value}`];
  if (!types.isArrayBuffer(value)) return [];
  return [Reflect.get(value, 'maxByteLength'), ...new Uint8Array(value)];
}
