/**
 * A general-purpose linearizability checker, exported from `balsa/chaos`. It checks the concurrent
 * calls of any object against a sequential `Model` that the user supplies.
 *
 * Calls are linearizable if they can be put in one order that respects real time and in which the
 * model produces every observed output. A call with the outcome `ok` must appear in that order, one
 * with `info` (outcome unknown) may appear, and one with `fail` is ignored.
 *
 * This checker runs the plain backtracking search of `search.ts` on the calling thread. For
 * histories of a key-value store, `checkHistory` also applies store-specific rules that prune the
 * search.
 */

import { RaftError } from '../../base/errors.ts';
import {
  anyList,
  checkOption,
  checkOptions,
  decimal,
  describe,
  type Filled,
  type Option,
  type OptionTable,
} from '../../base/options/options.ts';
import { type Clock, systemClock } from '../../base/time/clock.ts';
import { EntryList, type Positions, positionsOf, stuckAfter } from './entry-list.ts';
import type { Nanoseconds } from './event.ts';
import { memoryGauge, searchBytesMax } from './memory-limit.ts';
import { type Call, inputFormats, type Model } from './model.ts';
import { compareTimes } from './operation.ts';
import { annotations, findOther, unknownFieldAdvice } from './operation-fields.ts';
import { type Exhausted, type SearchSpace, search, type Verdict } from './search.ts';

/** Limits on the time and memory that a linearizability check may use. */
export interface CheckOptions {
  /**
   * The time limit of the linearizability check, in milliseconds. When it expires, the verdict is
   * `unknown`. Must be greater than 0. Default: 60,000.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * The maximum number of search states that the checker caches. The check gives up with the
   * verdict `unknown` when the cache is full, or when the search has used a quarter of Node.js's
   * heap limit. Must not be negative. Default: 4,000,000.
   */
  readonly cacheMax?: number | undefined;
  /** The clock that measures `timeoutMs`. Default: the system clock. */
  readonly clock?: (Pick<Clock, 'nowMs'> & Partial<Clock>) | undefined;
}

/** The limits shared by `checkCalls` and `checkHistory`, with defaults filled in. */
export type CheckLimits = Filled<Omit<CheckOptions, 'clock'>>;

export const checkLimitOptions: OptionTable<CheckLimits> = {
  timeoutMs: decimal({ min: Number.MIN_VALUE, default: 60_000 }),
  cacheMax: decimal({ min: 0, default: 4_000_000 }),
};

const clockOption: Option<Pick<Clock, 'nowMs'>> = {
  expected: 'an object with a nowMs() method',
  default: systemClock,
  accept: (clock) => (typeof Object(clock).nowMs === 'function' ? (clock as Clock) : undefined),
};

/** The result of `checkCalls`. Calls are identified by their index in the input. */
export interface CallsResult {
  /** The outcome of the check: `linearizable`, `illegal` (not linearizable) or `unknown`. */
  readonly verdict: Verdict;
  /**
   * The limit that made the linearizability check give up: time, memory or search steps. The value
   * is `undefined` if no limit was reached. Reaching a limit gives the verdict `unknown`. A history
   * without any successful call also gets that verdict, but reaches no limit.
   */
  readonly exhausted: Exhausted | undefined;
  /**
   * The order that the linearizability check found, as indexes into the calls that you passed.
   * Running the calls one at a time in this order gives their recorded outputs. If the check could
   * not order all calls, this is the longest valid sequence that it found.
   */
  readonly order: readonly number[];
  /**
   * The indexes of the calls that the linearizability check could not put in order. The check
   * searches for a valid sequence of all calls, and `order` holds the longest one that it found.
   * None of the calls listed here can extend that sequence. The call that returned earliest is
   * listed first. Empty if the history is linearizable.
   */
  readonly stuck: readonly number[];
}

/**
 * Checks whether the recorded calls to one object, such as a register, are linearizable. `model`
 * describes how the object behaves when calls run one at a time.
 *
 * If no call has the outcome `ok`, there is nothing to check, and the verdict is `unknown`.
 *
 * Throws `RAFT_INVALID_HISTORY` if a call lacks an outcome or a time, has an unknown field, or
 * returned before it was invoked. Throws `RAFT_INVALID_OPTION` if an option is out of range.
 *
 * @example
 * const { verdict } = checkCalls(appendModel, [
 *   { input: { kind: 'append', value: 1 }, outcome: 'ok', invokedAt: 0, completedAt: 1 },
 *   { input: { kind: 'read' }, output: [1], outcome: 'ok', invokedAt: 2, completedAt: 3 },
 * ]);
 */
export function checkCalls<State, Input, Output>(
  model: Model<State, Input, Output>,
  calls: readonly Call<Input, Output>[],
  options: CheckOptions = {},
): CallsResult {
  const table = { ...checkLimitOptions, clock: clockOption };
  const { timeoutMs, cacheMax, clock } = checkOptions<Filled<CheckOptions>>(table, options);
  const list = checkOption(anyList<Call<Input, Output>>('calls'), 'calls', calls);
  for (const [number, call] of list.entries()) {
    checkCall(call ?? {}, number);
    checkInput(model.step, call.input, number);
  }
  const numbered = list.map((call, number) => ({ call, number }));
  const ordered = numbered.toSorted((a, b) => compareTimes(a.call.invokedAt, b.call.invokedAt));
  const required = ordered.filter(({ call }) => call.outcome === 'ok');
  if (required.length === 0)
    return { verdict: 'unknown', exhausted: undefined, order: [], stuck: [] };
  const optional = ordered.filter(({ call }) => call.outcome === 'info');
  const all = [...required, ...optional];
  const positions = positionsOf(
    all.map(({ call: { invokedAt, completedAt, outcome } }) => ({
      invokedAt,
      returnedAt: outcome === 'ok' ? completedAt : undefined,
    })),
  );
  const sorted = all.map(({ call }) => call);
  const space = new ModelSpace(model, sorted, positions);
  const deadlineMs = clock.nowMs() + timeoutMs;
  const isMemoryFull = memoryGauge(searchBytesMax());
  const limits = { clock, deadlineMs, cacheMax, stepsMax: Number.POSITIVE_INFINITY, isMemoryFull };
  const { verdict, exhausted, order } = search(space, limits);
  const numberOf = (operation: number): number => all[operation]?.number ?? -1;
  const stuck = verdict === 'linearizable' ? [] : stuckAfter(positions, required.length, order);
  return { verdict, exhausted, order: Array.from(order, numberOf), stuck: stuck.map(numberOf) };
}

const callFields = [
  ...['input', 'output', 'outcome', 'invokedAt', 'completedAt'],
  ...['process', 'error', ...annotations],
];

/** Throws if a call is malformed. Ignoring such a call could make an incorrect history pass. */
function checkCall(call: Partial<Call<unknown, unknown>>, at: number): void {
  const { outcome, invokedAt, completedAt } = call;
  const invalid = (problem: string): RaftError => invalidCall(at, problem);
  const stray = findOther(call, callFields)?.name;
  if (stray !== undefined) {
    const advice = unknownFieldAdvice(stray, callFields);
    throw invalid(`has the unsupported field ${describe(stray)}. ${advice}`);
  }
  if (outcome !== 'ok' && outcome !== 'fail' && outcome !== 'info') {
    throw invalid(`has an invalid 'outcome' (${describe(outcome)}). Expected ok, fail or info.`);
  }
  if (!isTime(invokedAt)) {
    const found = `has an invalid 'invokedAt' (${describe(invokedAt)}).`;
    throw invalid(`${found} Expected a timestamp as a finite number or a bigint.`);
  }
  if (outcome !== 'ok') return;
  if (isTime(completedAt) && completedAt >= invokedAt) return;
  throw invalid(
    `has an invalid 'completedAt' (${describe(completedAt)}). A successful call needs a ` +
      `timestamp that is not earlier than its 'invokedAt' (${invokedAt}).`,
  );
}

/** Throws if a built-in model would skip part of an input. */
function checkInput(step: object, input: unknown, at: number): void {
  const format = inputFormats.get(step);
  if (format === undefined) return;
  const { tag, kinds } = format;
  const fields = Object(input);
  const names = Object.hasOwn(kinds, fields[tag]) ? kinds[fields[tag]] : undefined;
  if (names === undefined) {
    const expected = `Expected one of ${Object.keys(kinds).join(', ')}.`;
    throw invalidCall(at, `has an invalid 'input.${tag}' (${describe(fields[tag])}). ${expected}`);
  }
  for (const name in fields) {
    if (name === tag || names.includes(name) || fields[name] == null) continue;
    const advice = `Expected only ${[tag, ...names].join(', ')}.`;
    throw invalidCall(at, `has the unsupported field ${describe(`input.${name}`)}. ${advice}`);
  }
}

function invalidCall(at: number, problem: string): RaftError {
  return new RaftError('RAFT_INVALID_HISTORY', `calls[${at}] ${problem}`);
}

function isTime(time: unknown): time is Nanoseconds {
  return typeof time === 'bigint' || Number.isFinite(time);
}

/**
 * Adapts a user's model to the search. Each distinct model state gets a number, and every call that
 * real-time order allows is a candidate move.
 */
class ModelSpace<State, Input, Output> implements SearchSpace {
  readonly count: number;
  readonly required: number;
  readonly initial: number;
  readonly #model: Model<State, Input, Output>;
  readonly #calls: readonly Call<Input, Output>[];
  readonly #numbers = new Map<string, number>();
  readonly #states: State[] = [];
  readonly #list: EntryList;

  constructor(
    model: Model<State, Input, Output>,
    calls: readonly Call<Input, Output>[],
    positions: Positions,
  ) {
    this.#model = model;
    this.#calls = calls;
    this.count = calls.length;
    this.required = calls.filter(({ outcome }) => outcome === 'ok').length;
    this.#list = new EntryList(positions, this.count);
    this.initial = this.#numberOf(model.initial);
  }

  moves(): readonly number[] {
    this.#list.gather();
    return [...this.#list.open];
  }

  step(state: number, operation: number): number {
    const { input, output, outcome } = this.#calls[operation] as Call<Input, Output>;
    const seen = outcome === 'ok' ? output : undefined;
    const next = this.#model.step(this.#states[state] as State, input, seen);
    return next === undefined ? -1 : this.#numberOf(next);
  }

  lift(operation: number): void {
    this.#list.lift(operation);
  }

  unlift(operation: number): void {
    this.#list.unlift(operation);
  }

  #numberOf(state: State): number {
    const key = this.#model.keyOf(state);
    const known = this.#numbers.get(key);
    if (known !== undefined) return known;
    this.#states.push(state);
    this.#numbers.set(key, this.#states.length - 1);
    return this.#states.length - 1;
  }
}
