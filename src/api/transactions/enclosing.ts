/**
 * What a feature sees of the application's transaction, beyond the public methods of `tx`.
 * `TransactionRun` implements it. The feature may belong to another copy of balsa, so it finds the
 * run by its shape or through the call context, never by its class.
 */
import { transactionOn } from '../call-context.ts';
import { reportedInfoOf } from '../write-limits.ts';
import type { PendingCalls } from './pending-calls.ts';

/** The calls that one run of a transaction's callback waits for before it commits. */
type RunCalls = Pick<PendingCalls, 'join' | 'needsSettling' | 'settle' | 'reads' | 'committed'>;

/** One run (attempt) of a transaction's callback. */
export interface EnclosingRun {
  readonly pending: RunCalls;
  /** The writes so far. A key's entry is replaced whenever the key is written again. */
  readonly writes: {
    readonly byKey: ReadonlyMap<string, object>;
    readonly deletedSpans: readonly object[];
  };
  /** Whether everything that the callback has read through `tx` is committed and still current. */
  isCurrent(): Promise<boolean>;
  /** Releases the key locks before waiting for other work that might need them. */
  shareKeys(): void;
}

/** Returns the calls of `tx`. For a wrapper around `tx`, returns those of the enclosing transaction. */
export function pendingCallsOf(tx: object): RunCalls | undefined {
  const { pending } = tx as Partial<EnclosingRun>;
  if (typeof pending?.settle === 'function') return pending;
  return Object(transactionOn(reportedInfoOf(tx)?.client)).pending;
}
