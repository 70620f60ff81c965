/**
 * The internal bounds of a state machine. No option changes them, and the simulator makes them tiny.
 *
 * Those of `AnswerLimits` decide results, and `rowAnswersMax` the digest. They are constants of the
 * rules (`settings.ts`), so all nodes of a cluster, and each replay of its log, must get the same.
 */
import { type AnswerLimits, answerLimits } from './sessions/answer-limits.js';

export interface StoreBounds extends AnswerLimits {
  /** Answers in one row of a snapshot. */
  readonly rowAnswersMax: number;
  /** Sessions that a lower limit evicts between two looks at the budget. */
  readonly evictedAtOnce: number;
  /** Keys that one batch of reads looks at. Its pages share them. */
  readonly pageLooksMax: number;
  /** Of the entries of a page, and a value more. All pages of a batch have four times as much. */
  readonly pageBytesMax: number;
  /** If more keys are due at once, a range waits without looking at the others. */
  readonly dueKeysMax: number;
  /** Locks in one page of their list, and leases in one piece of theirs. */
  readonly leaseRowsWanted: number;
  /** Changes that are published in the time of one step of work. */
  readonly publishedPerStep: number;
  /** Changes that each batch may forget besides as many as it has made. */
  readonly forgottenMin: number;
  /** Changes whose forgetting may wait for the end of the turn. */
  readonly unforgottenMax: number;
  /** Of one block in the order of the keys. An even number. */
  readonly blockKeysMax: number;
  /** Keys that are looked for ahead. So many fit into a second-level cache, with their log entry. */
  readonly prefetchedMax: number;
  /** Ends of leases that may be out of date, besides two for each lease. */
  readonly staleEndsMax: number;
}

export const storeBounds: StoreBounds = {
  ...answerLimits,
  rowAnswersMax: 512,
  evictedAtOnce: 1_024,
  pageLooksMax: 20_000,
  pageBytesMax: 2 ** 18,
  dueKeysMax: 1_024,
  leaseRowsWanted: 2_000,
  publishedPerStep: 16,
  forgottenMin: 64,
  unforgottenMax: 2_048,
  blockKeysMax: 256,
  prefetchedMax: 2_048,
  staleEndsMax: 1_000,
};
