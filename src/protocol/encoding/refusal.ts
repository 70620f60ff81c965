/** The errors for a value that cannot be stored: it is too large, or a part of it is to blame. */
import { isMap, isSet } from 'node:util/types';
import { RaftError } from '../../base/errors.js';

/** From an object to one of its parts. */
export interface PathStep {
  readonly parent: object;
  /** Of a property or of an entry of a Map, or `mapKey`. */
  key: unknown;
}

/** The part is itself a key of a Map. */
export const mapKey: unique symbol = Symbol('a key of a Map');

const stepsMax = 32;

/** `details.path` is, for example, `value.users[3].greet`. `cause` is an error, or a reason. */
export function notCloneable(cause: unknown, steps: readonly PathStep[] = []): RaftError {
  const { message = cause } = Object(cause);
  const reason = typeof message === 'string' ? message : 'reading it has thrown';
  // No part is to blame if the stack is at its end, and `textOf` would need some of it.
  const shown = reason.startsWith('Maximum call stack') ? [] : steps.slice(0, stepsMax);
  const path = `value${shown.map(textOf).join('')}`;
  return new RaftError('RAFT_VALUE_NOT_CLONEABLE', `${path} cannot be stored: ${reason}`, {
    ...(typeof cause === 'string' ? {} : { cause }),
    details: { outcome: 'rejected', path },
  });
}

/** Encoding stops at the limit, so the value may have more than `byteLength` bytes. */
export function valueTooLarge(size: { byteLength: number; valueBytesMax: number }): RaftError {
  const { byteLength, valueBytesMax } = size;
  return new RaftError(
    'RAFT_VALUE_TOO_LARGE',
    `a value of at least ${byteLength} bytes; at most ${valueBytesMax} are allowed (valueBytesMax)`,
    { details: { outcome: 'rejected', byteLength, valueBytesMax } },
  );
}

/** Throws `RAFT_VALUE_TOO_LARGE` if a value with at least `byteLength` bytes is above the limit. */
export function checkValueSize(size: { byteLength: number; valueBytesMax: number }): void {
  if (size.byteLength > size.valueBytesMax) throw valueTooLarge(size);
}

function textOf({ parent, key }: PathStep): string {
  if (isMap(parent)) return key === mapKey ? '.keys()' : `.get(${label(key)})`;
  if (isSet(parent)) return '.values()';
  const name = String(key);
  if (/^[\p{L}_$][\p{L}\p{N}_$]*$/u.test(name)) return `.${name}`;
  return Array.isArray(parent) && /^\d+$/.test(name) ? `[${name}]` : `[${label(name)}]`;
}

function label(key: unknown): string {
  if (typeof key === 'object' && key !== null) return Object.prototype.toString.call(key);
  return typeof key === 'string' ? JSON.stringify(key) : String(key);
}
