/**
 * The two requests that a _plan_ (the reads and commits that implement one write on etcd) can make:
 * reading a page, and committing a list of operations. `EtcdStore` sends them to etcd. In
 * `simulate`, they go to simulated nodes instead.
 */
import type { CheckedCall, Reserve } from '../../api/call-options.ts';
import type { Common } from '../../api/client-state.ts';
import type { Page, PageQuery, StoreOperation } from '../../api/operation.ts';
import type { ReadPage } from '../../api/pages.ts';
import type { AtomicResult } from '../../api/store.ts';
import { failureOf } from '../../api/write-outcome.ts';
import type { EtcdLimits } from '../limits.ts';

export interface PlanEngine extends Common {
  readonly limits: EtcdLimits;
  /** Aborted when the store is closed. */
  readonly closing: AbortSignal;
  readonly readPage: ReadPage;
  /**
   * Applies all operations in one revision, or none if a guard (a precondition) fails. With no
   * operations, it resolves to the store's current revision. The operations never include a move.
   */
  readonly commit: (operations: readonly StoreOperation[], call: PlanCall) => Promise<CommitResult>;
}

export interface PlanCall extends CheckedCall, Reserve {
  /** Whether the result must include the number of deleted keys. Default false. */
  readonly countsDeleted?: boolean;
}

/**
 * The result of a commit. It includes `deleted` if the call set `countsDeleted`. `entries` has one
 * element for each `check` or `value` guard.
 */
export interface CommitResult extends AtomicResult {
  readonly deleted?: number;
}

/**
 * Reads a page linearizably. No commit is in flight during the read, so a failure is always
 * `rejected`, whatever an abort reason claims.
 */
export async function readLatest(
  engine: PlanEngine,
  query: PageQuery,
  call: CheckedCall,
): Promise<Page> {
  try {
    return await engine.readPage(query, { ...call, consistency: 'linearizable' });
  } catch (error) {
    throw failureOf(error, 'rejected');
  }
}
