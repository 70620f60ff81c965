/** What every test of the suite gets, and what they have in common. */
import type { ExecutionContext } from 'ava';
import type { Key, RevisionChanges, Store, Value } from '../../../src/api/store.js';
import { isRaftError } from '../../../src/base/errors.js';
import type { Clock } from '../../../src/base/time/clock.js';

/** What one implementation cannot do. Tests that need it are skipped by name. */
export type Feature =
  /** `peek` answers. Without it, it always throws `RAFT_TRY_GET`. */
  | 'peek'
  /** Values are whatever `structuredClone` accepts. Without it, they are JSON. */
  | 'anyValue'
  /** Only visible changes take a revision. Without it, the store also writes hidden keys. */
  | 'visibleRevisions'
  /** A write can have a name (`once`). Without it, the option is refused. */
  | 'namedWrites'
  /** The global `Promise` is native, so async stack traces pass through `then` and `Promise.all`. */
  | 'nativePromise';

/** The differences between implementations. */
export interface Supports extends Readonly<Record<Feature, boolean>> {
  /** The most checks, and the most writes, of one atomic write. */
  readonly operationsMax: number;
  /** The shortest time that a key or a lease can live. */
  readonly ttlMsMin: number;
  /** The time that the store lives in. */
  readonly clock: Clock;
}

/** One test: the store is empty when it begins. */
export interface Stage {
  readonly store: Store;
  readonly supports: Supports;
  /** Opens another client of the same store. The test need not close it. */
  readonly open: () => Promise<Store>;
}

/** Registers a test. It is skipped, and says why, if the implementation lacks what it `needs`. */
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
  let open = (): void => undefined;
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { opened, open };
}

/** The next revisions of a watch, up to and with the one that changes `key`. */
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

/** `set a=1`, `delete a`: a change in short. */
export function inShort({ changes }: RevisionChanges): string {
  return changes
    .map(({ type, key, value }) => (type === 'set' ? `${key}=${value}` : `-${key}`))
    .join(' ');
}

/** The code that a call rejects with, or throws; `done` if it does neither. */
export async function codeOf(call: () => unknown): Promise<string> {
  try {
    await call();
    return 'done';
  } catch (error) {
    return isRaftError(error) ? error.code : String(error);
  }
}

/** Sets one key after the other, so that each has a revision of its own. */
export async function setAll(
  store: Store,
  entries: Iterable<readonly [Key, Value]>,
): Promise<void> {
  for (const [key, value] of entries) await store.set(key, value);
}
