/** Checks a whole history, part by part, and the hard parts in parallel. */
import {
  abortSignal,
  anyList,
  checkOption,
  checkOptions,
  type OptionTable,
  optional,
  whole,
} from '../../base/options/options.js';
import { systemClock } from '../../base/time/clock.js';
import { bounds, type CheckLimits } from './call-check.js';
import { checkInThreads, type PoolOptions } from './check-pool.js';
import type { CheckTask } from './check-task.js';
import { hasKnownOutcome, type Operation } from './operation.js';
import { checkPart, type Part, type PartResult, partsOf, problemOf } from './part.js';
import type { Exhausted, Verdict } from './search.js';

/** How to check a history. */
export interface HistoryCheckOptions extends Partial<CheckLimits> {
  /** The most worker threads for slow parts. A whole number from 1; default: 1.5 for each core. */
  readonly threads?: number;
  /** Rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

export const historyCheckOptions: OptionTable<CheckLimits & PoolOptions> = {
  ...bounds,
  threads: optional(whole({ min: 1 })),
  signal: optional(abortSignal),
};

/** The result for one key, or for the whole store. */
export interface KeyResult {
  /** `undefined`: the whole store, because its keys cannot be judged one by one. */
  readonly key: string | undefined;
  /** Whether its operations are linearizable. */
  readonly verdict: Verdict;
  /** Which limit was met if the verdict is unknown. */
  readonly exhausted: Exhausted | undefined;
  /** All of its operations, by invocation, also those that failed. */
  readonly operations: readonly Operation[];
  /**
   * A linearization. For an illegal key: that of its longest linearizable prefix. If unknown: the
   * longest partial one that the search has found.
   */
  readonly linearization: readonly Operation[];
  /**
   * Operations that cannot follow; empty if linearizable. The history goes wrong with the first
   * one: everything could be explained until it returned.
   */
  readonly stuck: readonly Operation[];
  /** Why the first one cannot follow, if that is known. */
  readonly reason: string | undefined;
}

/** The result for a history. */
export interface HistoryResult {
  /** `illegal` if any key is; else `unknown` if any key is, or if there was nothing to check. */
  readonly verdict: Verdict;
  /** In the order of their first invocations. */
  readonly keys: readonly KeyResult[];
  /** Present if there was nothing to check: no operation is known to have had an effect. */
  readonly reason?: string;
}

/** Most keys need far fewer steps. A part that needs more is checked on a thread of a pool. */
const stepsHereMax = 20_000;

/**
 * Checks the history of a store that is empty at first. Without revisions, each key that has only
 * get, set, cas and delete is judged by itself.
 *
 * Rejects with `RAFT_INVALID_HISTORY` for a value that is nested too deeply, with
 * `RAFT_INVALID_OPTION` for an option out of its range.
 */
export async function checkHistory(
  operations: readonly Operation[],
  options: HistoryCheckOptions = {},
): Promise<HistoryResult> {
  const { timeoutMs, cacheMax, threads, signal } = checkOptions(historyCheckOptions, options);
  const list = checkOption(anyList<Operation>('operations'), 'operations', operations);
  const deadlineMs = systemClock.nowMs() + timeoutMs;
  const keys: (KeyResult | undefined)[] = [];
  const hard: (CheckTask & { readonly at: number })[] = [];
  const parts = partsOf(list);
  for (const [at, part] of parts.entries()) {
    signal?.throwIfAborted();
    const { length } = part.operations;
    const problem = problemOf(part);
    const stepsMax = part.key === undefined ? stepsHereMax : stepsHereMax + 2 * length;
    // Each operation needs a step at least.
    const result =
      length > stepsMax
        ? undefined
        : checkPart(problem, { clock: systemClock, deadlineMs, cacheMax, stepsMax });
    if (result === undefined || result.exhausted === 'steps') {
      hard.push({ at, problem, deadlineMs, cacheMax });
    } else keys[at] = keyResult(part, result);
  }
  for (const { at, result } of await checkInThreads(hard, { threads, signal })) {
    keys[at] = keyResult(parts[at] as Part, result);
  }
  const results = keys as KeyResult[];
  const verdict = worst(results.map(({ verdict }) => verdict));
  if (verdict !== 'linearizable' || list.some(hasKnownOutcome)) return { verdict, keys: results };
  const why = list.length === 0 ? 'it has no operations' : 'no operation has succeeded';
  return { verdict: 'unknown', keys: results, reason: `nothing to check: ${why}` };
}

/** `illegal` if any is, else `unknown` if any is. */
export function worst(verdicts: readonly Verdict[]): Verdict {
  if (verdicts.includes('illegal')) return 'illegal';
  return verdicts.includes('unknown') ? 'unknown' : 'linearizable';
}

function keyResult({ key, operations }: Part, result: PartResult): KeyResult {
  const operationAt = (index: number): Operation => operations[index] as Operation;
  return {
    key,
    verdict: result.verdict,
    exhausted: result.exhausted,
    operations,
    linearization: Array.from(result.order, operationAt),
    stuck: result.stuck.map(operationAt),
    reason: result.reason,
  };
}
