/**
 * Describes one commit of a job queue worker's claim loop (`claim-loop.ts`). The commit stores the
 * outcomes of finished attempts and claims waiting jobs in the same atomic write.
 *
 * The loop first plans a `Claim`, then builds a `Commit` from it, and gets a `CommitResult`. The
 * worker's policies (`policies.ts`) receive these objects, and may change their mutable fields.
 */

import type { MoveResult, StoreEntry } from '../../../for-features.ts';
import { type Batch, isFailure, type OpenBatch, type reserve } from '../changes.ts';
import type { Check, JobStore } from '../job-store.ts';
import type { Listeners } from './listeners.ts';
import type { Outcome } from './outcome.ts';
import type { Rotation } from './rotation.ts';

/** What the loop intends to commit. */
export interface Claim {
  /** The outcomes to store, which are the first of the pending ones. */
  readonly outcomes: readonly Outcome[];
  /** How many jobs to claim. With 0, the commit only stores outcomes. */
  wanted: number;
  /** How many outcomes were pending when the claim was planned. */
  readonly pending: number;
  /** How many outcomes were parked at that time (`pending-outcomes.ts`). */
  readonly parked: number;
  /** Whether the worker's previous claim left jobs waiting, and this one follows without a read. */
  readonly hasBacklog: boolean;
}

/** What a claim knows about the queue's limits, provided that it commits and gets all its jobs. */
export interface ExhaustedLimits {
  /** The claim uses all the capacity under `activeMax` that was freed up to this revision. */
  readonly fullAsOf?: number;
  /** The rate limit allows no further start before this time, in ms since 1970. */
  readonly nextStartAt?: number;
}

/** A commit that is about to be sent. */
export interface Commit {
  readonly claim: Claim;
  /** The atomic write, with as many of the claim's outcomes as fit. */
  readonly batch: OpenBatch;
  /** Whether the policies allow any job to be claimed, even if none fits into this commit. */
  readonly mayClaim: boolean;
  /** The maximum number of jobs that this commit claims. May be 0. */
  readonly limit: number;
  /** For the method `named`, the jobs that the policy has picked, under their new keys. */
  picked: readonly Pick<StoreEntry, 'key' | 'value'>[] | undefined;
  /**
   * Whether the commit claims a job for each one that it finishes, so that it need not wake the
   * workers that wait for capacity under `activeMax`.
   */
  isRefill: boolean;
  /** The limits that this claim uses up. */
  exhausts: ExhaustedLimits | undefined;
  /** The prefix that replaces `waiting/` in the keys of the claimed jobs. */
  readonly to: string;
  /**
   * How the commit gets its jobs:
   *
   * - `move`: the store picks the first waiting jobs.
   * - `exclusive-move`: likewise, but the commit conflicts with the claims of all other workers.
   * - `named`: a policy has picked the jobs, and has added their writes to the batch.
   */
  method: 'move' | 'exclusive-move' | 'named';
  /** How much of a full store's reserved space the commit may use. */
  options: typeof reserve;
}

interface Committed {
  readonly kind: 'committed';
  readonly revision: number;
  readonly stored: readonly Outcome[];
  /** The claimed jobs, under their new keys. */
  readonly claimed: readonly Pick<StoreEntry, 'key' | 'revision' | 'value'>[];
  /** Whether more jobs may be waiting. */
  readonly hasMore: boolean;
}

type NotCommitted =
  /** Nothing was written, and nothing went wrong. */
  | { readonly kind: 'skipped'; readonly hasMore: boolean }
  /** The store is full. A smaller commit may fit, and should be tried immediately. */
  | { readonly kind: 'full'; readonly hasMore: boolean }
  /** Another worker's claim came first. */
  | { readonly kind: 'overtaken' }
  /** A check failed, so the queue's rules or this worker's jobs have changed. */
  | { readonly kind: 'outdated'; readonly response: Partial<MoveResult> };

export type CommitResult = Committed | NotCommitted;

/** The result of a commit, once `started` of the jobs that it claimed have been started. */
export type ClaimResult = (Committed & { readonly started: number }) | NotCommitted;

interface CommitScope {
  readonly jobStore: JobStore;
  readonly listeners: Listeners;
  readonly rotation: Rotation;
}

/** The number of writes that claiming one job takes on etcd. */
export const operationsPerClaim = 2;

/** The number of jobs that a commit asks for. A `move` may get fewer. */
export function sizeOf({ picked, limit }: Commit): number {
  return picked?.length ?? limit;
}

/** Whether other workers compete for the same waiting jobs on etcd. */
export function isContended({ jobStore, rotation }: CommitScope): boolean {
  return jobStore.traits.isEtcd && rotation.hasPeers;
}

/**
 * How many jobs a commit can claim in addition to storing the outcomes in `batch`. A commit cannot
 * write under `waiting/` and `move` keys from there too. And on etcd a claim sends the job records,
 * so it needs space for them.
 */
export function capacityOf(
  { jobStore: { records, limits }, listeners }: CommitScope,
  { count, bytes, operationsLeft }: Batch,
  claim: Claim,
): number {
  if (bytes > 0) {
    const outcomes = claim.outcomes.slice(0, count);
    // Claim nothing yet, because a `failed` listener may remove the next job or exit the process.
    if (listeners.has('failed') && outcomes.some(isFailure)) return 0;
    const isWaiting = outcomes.some(({ to }) => to?.state === 'waiting');
    if (isWaiting || bytes > Math.min(records.spareBytes, limits.commitBytesMax / 2)) return 0;
  }
  // Outcomes that do not fit into this commit keep their slots. Otherwise they could pile up in
  // memory, and the worker would have more active jobs than slots, which would break the
  // `activeMax` fast path (`limits/limiter.ts`).
  const freeSlots = claim.wanted - (claim.pending - count);
  return Math.min(freeSlots, Math.floor(operationsLeft / operationsPerClaim));
}

/**
 * Whether a failed commit failed one of these `checks`, which must be the last that were added to
 * it. The response has one entry for each check of the commit, in order.
 */
export function hasFailedAny(
  { entries = [] }: Partial<MoveResult>,
  checks: readonly Check[],
): boolean {
  return checks.some(
    (check, at) => (entries.at(at - checks.length)?.revision ?? 0) !== check.revision,
  );
}
