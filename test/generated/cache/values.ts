/**
 * Creates cache values from plain-data descriptions. Most values are unique, so a read reveals
 * which write it has seen.
 */
import { createHash } from 'node:crypto';
import { inspect } from 'node:util';

export interface ValueSpec {
  readonly kind: keyof typeof makers;
  readonly serial: number;
  /** The number of characters or bytes, not counting the serial number. */
  readonly length: number;
}

const text = (serial: number, length: number, part = 'abcdefg') =>
  `v${serial}~${''.padEnd(length, part)}`;
const bytes = (serial: number, length: number) =>
  Buffer.concat([Buffer.from(`v${serial}~`), Buffer.alloc(length, 'ff000a80c3', 'hex')]);

const makers = {
  text,
  escaped: (serial, length) => text(serial, length, '"\n\\\u0001é€'),
  surrogate: (serial, length) => `${text(serial, length, '😀')}\ud800`,
  buffer: bytes,
  bytes: (serial, length) => new Uint8Array(bytes(serial, length)),
  json: (serial, length) => ({ list: [1.5, null, { is: true }], text: text(serial, length) }),
  cloned: (serial, length) =>
    new Map([[new Date(serial), [-0, 7n, Buffer.of(1), text(serial, length)]]]),
  number: (serial) => serial,
  falsy: (serial) => [null, false, 0, '', Number.NaN, Buffer.alloc(0)][serial % 6],
  undefined: () => undefined,
};

export const valueKinds = Object.keys(makers).filter((kind) => kind !== 'undefined');

export function valueFrom({ kind, serial, length }: ValueSpec): unknown {
  return makers[kind](serial, length);
}

/** Returns the smallest and largest stored size of a value across all codecs. */
export function bytesOf({ kind, length }: ValueSpec): { min: number; max: number } {
  if (/number|falsy|undefined/.test(kind)) return { min: 0, max: 30 };
  const factor = { escaped: 3, surrogate: 4 }[kind] ?? 1.4;
  return { min: length, max: 100 + factor * length };
}

/** Returns a short string that is equal only for equal values of the same class. */
export function fingerprintOf(value: unknown): string {
  const isBytes = value instanceof Uint8Array;
  const all = isBytes
    ? `${Buffer.from(value).toString('latin1')} ${value.constructor.name}`
    : inspect(value, { depth: 5, maxStringLength: null, breakLength: Infinity });
  if (all.length < 20) return all;
  const hash = createHash('sha256').update(all).digest('hex').slice(0, 8);
  return `${/v\d+~/.exec(all)?.[0]}${hash}`;
}
