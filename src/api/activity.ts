/**
 * What `nesting.ts` knows about a running callback, and what other code may do with it. The queue
 * and the cache use these interfaces too, possibly from another copy of the package.
 */
import type { Page, PageQuery } from './operation.js';
import type { Lock } from './store.js';

/** What a callback is for. */
export type Activity =
  | { readonly kind: 'transaction'; readonly client: object; readonly run: RunningTransaction }
  /** `id` names both the store and the lock. */
  | { readonly kind: 'lock'; readonly client: object; readonly id: string; readonly lock: Lock }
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

/** Implemented by `TransactionRun`. */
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

/** Implemented by `PendingWork`. */
export interface TransactionWork {
  readonly reads: number;
  include<T>(call: () => Promise<T>): Promise<T>;
  settle(): Promise<void>;
  committed(): Promise<boolean>;
}

/** Implemented by `OutsideCalls`. */
export interface WriteGate {
  readonly isIdle: boolean;
  findRun(): RunningTransaction | undefined;
  featureWrite<T>(advice: string, send: () => Promise<T>): Promise<T>;
  inOrder<T>(send: () => Promise<T>): Promise<T>;
}
