/**
 * Defines the primitive steps, such as checks, reads and writes, into which the linearizability
 * checker breaks down a store operation. The functions here analyze steps without knowing the
 * store's contents. `store-model.ts` executes them.
 */
import type { SeenEntry } from '../fields.ts';

/** A half-open interval of key numbers. Keys are numbered in sort order. */
export interface KeyNumbers {
  readonly first: number;
  readonly end: number;
  /** The keys in the interval that the range skips: records of queues, caches and adapters. */
  readonly skipped?: ReadonlySet<number>;
}

export function includes({ first, end, skipped }: KeyNumbers, key: number): boolean {
  return first <= key && key < end && !skipped?.has(key);
}

/** Whether a range includes every key of an interval. */
export function covers(span: KeyNumbers, { first, end }: KeyNumbers): boolean {
  if (span.first > first || end > span.end) return false;
  return !span.skipped?.values().some((key) => first <= key && key < end);
}

/** A precondition on one key, which must hold before an operation writes anything. */
export interface Condition {
  readonly key: number;
  /** The revision that the key must have. 0 means absent. */
  readonly revision?: number;
  /** The number of the value that the key must have. */
  readonly value?: number;
  /** `value`: the key must exist. `end`: it must also have a TTL or a lease. */
  readonly has?: 'value' | 'end';
}

/** An entry from a response, with its key and value numbered. `undefined` means not reported. */
export interface KnownEntry {
  readonly key: number;
  readonly value: number | undefined;
  readonly seen: SeenEntry;
}

/** One step of an operation. `seen` is the observed result, or `undefined` if it is unknown. */
export type Step =
  | { readonly kind: 'check'; readonly condition: Condition }
  /** The operation failed its precondition, so at least one of the conditions must be false. */
  | { readonly kind: 'refuse'; readonly conditions: readonly Condition[] }
  | { readonly kind: 'get'; readonly key: number; readonly seen: number | undefined }
  | {
      readonly kind: 'entries';
      readonly span: KeyNumbers;
      readonly limit: number;
      readonly isReverse: boolean;
      readonly seen: readonly KnownEntry[];
    }
  | { readonly kind: 'count'; readonly span: KeyNumbers; readonly seen: number }
  /**
   * `seen` is the remaining TTL in ms, -1 if the key never expires, or null if it is absent. `atMs`
   * is when the call returned.
   */
  | {
      readonly kind: 'ttl';
      readonly key: number;
      readonly seen: number | null;
      readonly atMs: number;
    }
  | {
      readonly kind: 'set';
      readonly key: number;
      /** The new value, or `undefined` to keep the current one. */
      readonly value: number | undefined;
      readonly leaseId: string | null | undefined;
      readonly keepsLease?: boolean;
    }
  /** Collapses all preceding writes to each key into one change, ordered by the first write. */
  | { readonly kind: 'merge' }
  /** `seen` is the number of keys deleted, or whether any existed. */
  | {
      readonly kind: 'delete';
      readonly span: KeyNumbers;
      readonly seen: number | boolean | undefined;
    }
  | {
      readonly kind: 'increment';
      readonly key: number;
      readonly by: number;
      readonly seen: number | undefined;
    }
  /** Revokes a lease and deletes its keys. `keys` lists all that were ever attached to it. */
  | { readonly kind: 'revoke'; readonly leaseId: string; readonly keys: readonly number[] }
  /** A watch that had received all changes up to `since` receives those of `revision`. */
  | { readonly kind: 'watch'; readonly since: number; readonly revision: number };

/** Returns the keys that the steps may write. */
export function writtenKeys(steps: readonly Step[]): ReadonlySet<number> {
  const keys = new Set<number>();
  for (const step of steps) {
    if (step.kind === 'set' || step.kind === 'increment') keys.add(step.key);
    if (step.kind === 'revoke') for (const key of step.keys) keys.add(key);
    if (step.kind !== 'delete') continue;
    for (let key = step.span.first; key < step.span.end; key += 1) {
      if (includes(step.span, key)) keys.add(key);
    }
  }
  return keys;
}

/** Whether the steps are certain to change something, regardless of the previous contents. */
export function certainlyWrites({ steps }: { readonly steps: readonly Step[] }): boolean {
  const isMerged = steps.at(-1)?.kind === 'merge';
  return steps.some((step, at) => {
    if (step.kind !== 'set' && step.kind !== 'increment') return false;
    return !isMerged || !writtenKeys(steps.slice(at + 1)).has(step.key);
  });
}

/** Whether a step depends on a key's TTL, which watches do not report. */
export function dependsOnTtl(step: Step): boolean {
  if (step.kind === 'refuse') return step.conditions.some(({ has }) => has === 'end');
  return step.kind === 'ttl' || (step.kind === 'check' && step.condition.has === 'end');
}
