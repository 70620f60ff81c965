/**
 * A fast path for validating the common options of store reads and `set`. The general validators in
 * `method-options.ts` take longer than a read from shared memory, so the usual cases are checked
 * directly here. Both paths must give the same result.
 */

import { isPlain } from '../base/options/fields.ts';
import type { Option } from '../base/options/options.ts';
import type { CheckedRead, CheckedSet } from './call-options.ts';
import { leaseId, onceKey, timeLimit } from './option-fields.ts';
import type { ReadOptions, SetOptions } from './store.ts';

/**
 * Adds a fast path to a validator, because general validation takes longer than a read from shared
 * memory. `fastPath` handles the common cases and returns `undefined` for the rest, which go to
 * `general`. All errors therefore come from `general`.
 */
export function withFastPath<T>(
  general: Option<T>,
  fastPath: (given: object) => T | undefined,
): Option<T> {
  const accept = (given: unknown, name: string): T | undefined => {
    const isObject = typeof given === 'object' && given !== null && isPlain(given);
    return (isObject ? fastPath(given) : undefined) ?? general.accept(given, name);
  };
  return { ...general, accept };
}

export function fastReadOptions(given: object, defaultTimeoutMs: number): CheckedRead | undefined {
  for (const key in given) {
    const isKnown = key === 'timeoutMs' || key === 'signal' || key === 'consistency';
    if (!isKnown && key !== 'revision') return undefined;
  }
  const options: ReadOptions = given;
  const { timeoutMs, signal, node, consistency = 'linearizable', revision } = options;
  const isUsual =
    isUsualLimit(timeoutMs, signal) &&
    node === undefined &&
    (consistency === 'linearizable' || consistency === 'lease' || consistency === 'stale') &&
    isAbsentOrFrom(revision, 1);
  if (!isUsual) return undefined;
  return {
    timeoutMs: timeoutMs ?? defaultTimeoutMs,
    signal,
    node,
    consistency,
    revision: revision ?? 0,
  };
}

export function fastSetOptions(given: object, defaultTimeoutMs: number): CheckedSet | undefined {
  for (const key in given) {
    if (key === 'timeoutMs' || key === 'signal') continue;
    const isProtective =
      key === 'ttlMs' ||
      key === 'once' ||
      key === 'leaseId' ||
      key === 'ifAbsent' ||
      key === 'ifRevision';
    if (!isProtective || (given as SetOptions)[key] === undefined) return undefined;
  }
  const options: SetOptions = given;
  const { timeoutMs, signal, node, once: name, ttlMs, leaseId: id } = options;
  const once = typeof name === 'string' ? onceKey.accept(name, 'once') : undefined;
  const { ifAbsent = false, ifRevision: wanted } = options;
  const isUsual =
    isUsualLimit(timeoutMs, signal) &&
    node === undefined &&
    (once !== undefined || name === undefined) &&
    isAbsentOrFrom(ttlMs, timeLimit.min) &&
    (id === undefined || (ttlMs === undefined && leaseId.accept(id, '') !== undefined)) &&
    (ifAbsent === false ? isAbsentOrFrom(wanted, 0) : ifAbsent === true && wanted === undefined);
  if (!isUsual) return undefined;
  const ifRevision = ifAbsent ? 0 : wanted;
  return {
    timeoutMs: timeoutMs ?? defaultTimeoutMs,
    signal,
    node,
    once,
    lock: undefined,
    ttlMs,
    leaseId: id,
    keepTtl: false,
    ifAbsent,
    ifRevision,
    ifPresent: false,
  };
}

function isUsualLimit(timeoutMs: number | undefined, signal: unknown): boolean {
  return (
    isAbsentOrFrom(timeoutMs, timeLimit.min) &&
    (timeoutMs ?? 0) <= timeLimit.max &&
    (signal === undefined || signal instanceof AbortSignal)
  );
}

function isAbsentOrFrom(value: number | undefined, min: number): boolean {
  return value === undefined || (Number.isSafeInteger(value) && value >= min);
}
