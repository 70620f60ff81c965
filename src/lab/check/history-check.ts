/**
 * The main entry of the linearizability checker for key-value histories, used by `balsa/chaos`, the
 * CLI and the dashboard.
 *
 * A history is the list of operations that concurrent clients ran against a store, with their start
 * times, end times and results. It is linearizable if the operations can be put in one order that
 * respects real time and explains every result. Data flows through the module as follows:
 *
 * 1. `history.ts` parses a file into events (`event.ts`), which `operation.ts` pairs into
 *    operations.
 * 2. `part.ts` splits the operations into independent parts: one per key if all keys are plain
 *    registers, otherwise a single part for the whole store.
 * 3. `register/` or `store/` encodes each part and runs the backtracking search of `search.ts`.
 * 4. `page/` can render the `HistoryResult` as HTML.
 *
 * `checkHistory` performs steps 2 and 3. It tries each part on the calling thread with a small step
 * budget, and checks the parts that exceed it in parallel on worker threads (`check-pool.ts`).
 */
import {
  abortSignal,
  anyList,
  checkOption,
  checkOptions,
  integer,
  type Omissible,
  type OptionTable,
  optional,
} from '../../base/options/options.ts';
import { systemClock } from '../../base/time/clock.ts';
import { type CheckLimits, checkLimitOptions } from './call-check.ts';
import { checkInThreads, type PoolOptions } from './check-pool.ts';
import type { CheckTask } from './check-task.ts';
import { memoryGauge, searchBytesMax } from './memory-limit.ts';
import { hasKnownOutcome, type Operation } from './operation.ts';
import { checkPart, type Part, type PartResult, partsOf, problemOf } from './part.ts';
import type { Exhausted, Verdict } from './search.ts';

/** Options for `checkHistory`, which limit the time, memory and threads that it may use. */
export interface HistoryCheckOptions extends Omissible<CheckLimits> {
  /**
   * The maximum number of worker threads that the linearizability check uses. Only keys that are
   * slow to check are moved to worker threads. An integer from 1. Default: 1.5 per CPU core.
   */
  readonly threads?: number | undefined;
  /** Aborts the check, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

export const historyCheckOptions: OptionTable<CheckLimits & PoolOptions> = {
  ...checkLimitOptions,
  threads: optional(integer({ min: 1 })),
  signal: optional(abortSignal),
};

/**
 * The result of `checkHistory`'s linearizability check for one key. If the keys could not be
 * checked independently, a single `KeyResult` covers the whole store.
 */
export interface KeyResult {
  /** The key that was checked, or `undefined` if the whole store was checked as one unit. */
  readonly key: string | undefined;
  /** Whether the key's operations are linearizable: `illegal` if not, `unknown` if undecided. */
  readonly verdict: Verdict;
  /**
   * The limit (time or memory) that made the linearizability check give up on this key. The value
   * is `undefined` unless the verdict is `unknown`.
   */
  readonly exhausted: Exhausted | undefined;
  /** All operations that were checked, including failed ones, in invocation order. */
  readonly operations: readonly Operation[];
  /**
   * The operations in a sequential order that explains their results. If the verdict is `illegal`,
   * the list covers only the longest linearizable prefix of the history. If the check gave up
   * (verdict `unknown`), the list is the longest valid order that the check found.
   */
  readonly linearization: readonly Operation[];
  /**
   * The operations that the linearizability check could not place in a valid order. The check
   * ordered the operations in this result's `linearization` list, but none of the operations here
   * can come next. The history was linearizable until the first operation here returned. Empty if
   * the history is linearizable.
   */
  readonly stuck: readonly Operation[];
  /**
   * Why the history is not linearizable, or `undefined` if no explanation is known. The text
   * describes the first operation whose result cannot be explained. That operation is the first
   * element of this result's `stuck` list.
   */
  readonly reason: string | undefined;
}

/** The result of `checkHistory`: an overall linearizability verdict, and details for each key. */
export interface HistoryResult {
  /**
   * Whether the whole history is linearizable. The verdict is `illegal` if any key's operations are
   * not linearizable. Otherwise it is `unknown` if the check gave up on a key or had nothing to
   * check, and `linearizable` if all keys passed.
   */
  readonly verdict: Verdict;
  /** The check result for each key, in the order in which the keys were first used. */
  readonly keys: readonly KeyResult[];
  /**
   * Why the linearizability check had nothing to check. Present only if the history is empty or
   * none of its operations succeeded.
   */
  readonly reason?: string;
}

/**
 * The step budget on the calling thread. Most keys need far fewer steps. A part that needs more is
 * checked on a worker thread.
 */
const inlineStepsMax = 20_000;

/**
 * Checks whether a history of calls to an initially empty key-value store is linearizable.
 *
 * Get the operations from `readHistory` or `operationsOf`. If the history uses only plain `get`,
 * `set`, `cas` and `delete`, without revisions, each key is checked independently. The verdict is
 * `linearizable`, `illegal`, or `unknown` if the check reached a limit or had nothing to check.
 *
 * The search uses at most a quarter of Node.js's heap limit, in all threads together.
 *
 * Rejects with `RAFT_INVALID_HISTORY` if a value is not JSON or is nested too deeply, and with
 * `RAFT_INVALID_OPTION` if an option is out of range.
 *
 * @example
 * const operations = await readHistory(createReadStream('history.jsonl'));
 * const { verdict } = await checkHistory(operations, { timeoutMs: 10_000 });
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
  const bytesMax = searchBytesMax();
  for (const [at, part] of parts.entries()) {
    signal?.throwIfAborted();
    const { length } = part.operations;
    const problem = problemOf(part);
    const stepsMax = part.key === undefined ? inlineStepsMax : inlineStepsMax + 2 * length;
    const isMemoryFull = memoryGauge(bytesMax);
    const limits = { clock: systemClock, deadlineMs, cacheMax, stepsMax, isMemoryFull };
    // Each operation takes at least one step, so a longer part goes straight to the pool.
    const result = length > stepsMax ? undefined : checkPart(problem, limits);
    // Also use the pool if memory ran out, because a worker thread has its own heap, which may have
    // more free space.
    if (result === undefined || result.exhausted === 'steps' || result.exhausted === 'memory') {
      hard.push({ at, problem, deadlineMs, cacheMax });
    } else keys[at] = keyResult(part, result);
  }
  for (const [at, result] of await checkInThreads(hard, { threads, signal })) {
    keys[at] = keyResult(parts[at] as Part, result);
  }
  const results = keys as KeyResult[];
  const verdict = worstVerdict(results.map(({ verdict }) => verdict));
  if (verdict !== 'linearizable' || list.some(hasKnownOutcome)) return { verdict, keys: results };
  const why = list.length === 0 ? 'the history is empty' : 'no operation succeeded';
  return { verdict: 'unknown', keys: results, reason: `nothing to check: ${why}` };
}

/** Combines verdicts: `illegal` takes precedence over `unknown`, and that over `linearizable`. */
export function worstVerdict(verdicts: readonly Verdict[]): Verdict {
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
