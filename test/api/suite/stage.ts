/**
 * Provides the types and small functions that the tests of the store suite share. A "fact" is one
 * test of the suite.
 */

import type { ExecutionContext } from 'ava';
import type { Key, RevisionChanges, Store, Value } from '../../../src/api/store.ts';
import { isRaftError } from '../../../src/base/errors.ts';
import { withResolvers } from '../../../src/base/runtime/promises.ts';
import type { Clock } from '../../../src/base/time/clock.ts';

/** An optional feature. Tests that need it are omitted for stores that lack it. */
export type Feature =
  /** `peek` can return values. Without this, it always throws `RAFT_TRY_GET`. */
  | 'peek'
  /** Values are whatever `structuredClone` accepts. Without it, they are JSON. */
  | 'anyValue'
  /** Only visible changes take a revision. Without it, the store also writes hidden keys. */
  | 'visibleRevisions'
  /** Writes accept `once: { session, serial }`. Without this, that form is rejected. */
  | 'namedWrites';

/** The differences between implementations. */
export interface Supports extends Readonly<Record<Feature, boolean>> {
  /** The most checks of one atomic write. */
  readonly operationsMax: number;
  /** The most writes of one atomic write. Default: `operationsMax`. */
  readonly writesMax?: number;
  /** The shortest time that a key or a lease can live. */
  readonly ttlMsMin: number;
  /** The store's clock, which may be virtual. */
  readonly clock: Clock;
}

/** What each test receives. The store is empty when the test starts. */
export interface Stage {
  readonly store: Store;
  readonly supports: Supports;
  /** Opens another client of the same store. The test need not close it. */
  readonly open: () => Promise<Store>;
}

/** Registers a test, unless the store lacks the feature that it `needs`. */
export type Fact = (
  title: string,
  check: (t: ExecutionContext, stage: Stage) => Promise<void>,
  needs?: Feature,
) => void;

export async function all<T>(iterable: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const each of iterable) found.push(each);
  return found;
}

/** A promise with the function that resolves it. */
export function gate(): { readonly opened: Promise<void>; readonly open: () => void } {
  const { promise: opened, resolve: open } = withResolvers();
  return { opened, open };
}

/** Reads a watch up to and including the revision that changes `key`. */
export async function until(
  watch: AsyncIterator<RevisionChanges>,
  key: string,
): Promise<RevisionChanges[]> {
  const seen: RevisionChanges[] = [];
  for (;;) {
    const { value, done } = await watch.next();
    if (done) throw new Error(`the watch ended before '${key}' changed`);
    seen.push(value);
    if (seen.at(-1)?.changes.some((change) => change.key === key)) return seen;
  }
}

/** Summarizes a revision's changes, such as `a=1 -b` for a set and a delete. */
export function inShort({ changes }: RevisionChanges): string {
  return changes
    .map(({ type, key, value }) => (type === 'set' ? `${key}=${value}` : `-${key}`))
    .join(' ');
}

/** Returns the error code with which a call throws or rejects, or `done` if it succeeds. */
export async function codeOf(call: () => unknown): Promise<string> {
  try {
    await call();
    return 'done';
  } catch (error) {
    return isRaftError(error) ? error.code : String(error);
  }
}

/** Sets keys one at a time, so that each gets its own revision. */
export async function setAll(
  store: Store,
  entries: Iterable<readonly [Key, Value]>,
): Promise<void> {
  for (const [key, value] of entries) await store.set(key, value);
}
