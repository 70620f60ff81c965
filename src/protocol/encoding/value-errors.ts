/**
 * Creates the errors for a value that cannot be stored: `RAFT_VALUE_TOO_LARGE`, and
 * `RAFT_VALUE_NOT_CLONEABLE`, which includes the path to the unsupported part of the value.
 */
import { isMap, isSet } from 'node:util/types';
import { RaftError } from '../../base/errors.ts';
import { optionError } from '../../base/options/options.ts';

/** One step in the path from a value to a nested part. */
export interface PathStep {
  readonly parent: object;
  /** The property name, the key of a Map entry, or `mapKey`. */
  key: unknown;
}

/** Marks a step into a key of a Map, as opposed to one of its values. */
export const mapKey: unique symbol = Symbol('a key of a Map');

/** The size limit for a value when the caller specifies none. */
export const anyValueBytesMax: number = 1 << 28;

const stepsMax = 32;

/**
 * Creates a `RAFT_VALUE_NOT_CLONEABLE` error. `cause` is an error or a string with the reason.
 * `steps` becomes `details.path`, for example `value.users[3].greet`.
 *
 * Nodes store this message when they cannot encode a state machine's result, so every release must
 * use the same words, including those of the `balsa` codec's reasons.
 */
export function notCloneable(cause: unknown, steps: readonly PathStep[] = []): RaftError {
  const { message = cause } = Object(cause);
  const reason = typeof message === 'string' ? message : 'reading it has thrown';
  // Omit the path after a stack overflow: no particular part is at fault, and `textOf` would need
  // more stack.
  const shown = reason.startsWith('Maximum call stack') ? [] : steps.slice(0, stepsMax);
  const path = `value${shown.map(textOf).join('')}`;
  return new RaftError('RAFT_VALUE_NOT_CLONEABLE', `${path} cannot be stored: ${reason}`, {
    ...(typeof cause === 'string' ? {} : { cause }),
    details: { outcome: 'rejected', path },
  });
}

/** Creates the `RAFT_INVALID_OPTION` error for an attempt to set a key to `undefined`. */
export function undefinedValue(): RaftError {
  return optionError('value', 'A key cannot be set to undefined. To remove a key, use delete().');
}

/**
 * Creates a `RAFT_VALUE_TOO_LARGE` error. Encoding stops at the limit, so `byteLength` is only a
 * lower bound.
 */
export function valueTooLarge(size: { byteLength: number; valueBytesMax: number }): RaftError {
  const { byteLength, valueBytesMax } = size;
  // Nodes store the first wording when a state machine's result exceeds that limit, so every
  // release must use the same words for it.
  const message =
    valueBytesMax === anyValueBytesMax
      ? `a value of at least ${byteLength} bytes; at most ${valueBytesMax} are allowed (valueBytesMax)`
      : `The value is too large: it has at least ${byteLength} bytes when encoded, and the limit ` +
        `('valueBytesMax') is ${valueBytesMax}. Split the value, or raise that limit.`;
  return new RaftError('RAFT_VALUE_TOO_LARGE', message, {
    details: { outcome: 'rejected', byteLength, valueBytesMax },
  });
}

/**
 * Throws `RAFT_VALUE_TOO_LARGE` if `byteLength`, a lower bound for a value's size, exceeds the
 * limit.
 */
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
