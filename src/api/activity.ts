/**
 * Types that describe a running application callback (an _activity_): that of a transaction, of
 * `withLock` or of a cache's `getOrLoad`. A call can behave differently inside such a callback, so
 * `nesting.ts` looks for the activities that enclose it. The queue and the cache also use these
 * interfaces to take part in a transaction, possibly from another copy of the package.
 */
import type { Page, PageQuery } from './operation.js';
import type { Lock } from './store.js';

/** A running callback, tagged by the kind of call that it was passed to. */
export type Activity =
  | { readonly kind: 'transaction'; readonly client: object; readonly run: RunningTransaction }
  /** `id` names both the store and the lock. */
  | { readonly kind: 'lock'; readonly client: object; readonly id: string; readonly lock: Lock }
  /** A call of a framework adapter, which no enclosing transaction or lock affects. */
  | { readonly kind: 'adapter' }
  | Load;

/** A call of the `load` function that was passed to `getOrLoad`. */
export interface Load {
  readonly kind: 'load';
  readonly client: object;
  /** The store key of the cache entry. */
  readonly key: string;
  /** The value of `thread.loads` once the load has begun. */
  readonly serial: number;
  /** Whether the load has read through a transaction that began before it. */
  hasUsedTransaction: boolean;
}

/** The part of a `TransactionRun` (one attempt of a transaction) that other modules may use. */
export interface RunningTransaction {
  readonly reads: ReadonlyMap<string, unknown>;
  readonly writes: ReadonlyMap<string, unknown>;
  readonly work: TransactionWork;
  readonly joined: {
    has(key: string): boolean;
    addKey(key: string): void;
    presume(key: string): void;
    addPage(query: PageQuery, page: Page): void;
  };
  delete(key: string): void;
  isCurrent(): Promise<boolean>;
  shareKeys(): void;
}

/** Tracks a transaction's unfinished asynchronous calls. Implemented by `PendingWork`. */
export interface TransactionWork {
  readonly reads: number;
  include<T>(call: () => Promise<T>): Promise<T>;
  settle(): Promise<void>;
  committed(): Promise<boolean>;
}

/**
 * Orders a client's writes, and rejects those that a transaction's callback makes without its `tx`
 * argument. Implemented by `OutsideCalls`.
 */
export interface WriteGate {
  readonly isIdle: boolean;
  findRun(): RunningTransaction | undefined;
  featureWrite<T>(advice: string, send: () => Promise<T>): Promise<T>;
  inOrder<T>(send: () => Promise<T>): Promise<T>;
}
