/**
 * Finds the callbacks that enclose the current call, even after they have awaited: those of
 * transactions, of `withLock` and of a cache's `getOrLoad`.
 *
 * An async stack trace lists all async functions that are awaiting the current one. Each callback
 * therefore runs inside a uniquely named wrapper function (a `Runner`), and `enclosing` searches the
 * stack for those names. `AsyncLocalStorage` is not used because background work that a
 * callback starts would inherit it.
 *
 * A trace lists the callbacks that made the call or are awaiting it, even if other code started the
 * call. A trace can also miss a callback, because it ends at a timer, at an event and at a promise
 * with several consumers.
 *
 * A stack trace costs more than a short transaction, so one is captured only if a callback could be
 * on the stack. Microtasks run in FIFO order, so a callback's continuations come after all
 * microtasks that were queued when it started. A marker microtask is queued just before the
 * callback starts. Until that mark has run, the callback is _fresh_, and the current microtask
 * cannot belong to it:
 *
 *     caller 1, caller 2, caller 3 | mark | callback 1 resumes, callback 2 resumes, …
 */
import { tracesComputedNames } from '../base/runtime/engine.js';
import { inMicrotask } from '../base/runtime/promises.js';
import type { Activity, WriteGate } from './activity.js';

/** A uniquely named async function that runs the callbacks of one activity at a time. */
export interface Runner {
  readonly name: string;
  readonly call: <Given, T>(code: (given: Given) => Promise<T> | T, given: Given) => Promise<T>;
  /** `undefined` while the runner is idle. */
  activity: Activity | undefined;
  /** The number of the mark that was queued before a transaction's callback. */
  mark: number;
}

interface ThreadState {
  /** The references are weak, so that a callback that never finishes can be garbage collected. */
  readonly runners: Map<string, WeakRef<Runner>>;
  readonly collected: FinalizationRegistry<string>;
  /** Idle runners, kept for reuse because a function with a new name is slow to create. */
  readonly spare: Runner[];
  /** The `WriteGate` of each client, by `store.info().client`. */
  readonly clients: WeakMap<object, WriteGate>;
  names: number;
  /** The number of loads that have begun. */
  loads: number;
  /** For each client, the number of running loads by cache key. */
  readonly loadKeys: WeakMap<object, Map<string, number>>;
  /** The number of transaction callbacks that are running. */
  transactions: number;
}

/** The store, the queue and the cache are bundled separately, so each has a copy of this module. */
const stateKey = Symbol.for('balsa.nesting.1');

export const thread: ThreadState = Reflect.get(globalThis, stateKey) ?? newThreadState();

function newThreadState(): ThreadState {
  const runners = new Map<string, WeakRef<Runner>>();
  const collected = new FinalizationRegistry<string>((name) => runners.delete(name));
  const value: ThreadState = {
    runners,
    collected,
    spare: [],
    clients: new WeakMap(),
    names: 0,
    loads: 0,
    loadKeys: new WeakMap(),
    transactions: 0,
  };
  Reflect.defineProperty(globalThis, stateKey, { value });
  return value;
}

/**
 * Returns the running callbacks that made the current call or await it, innermost first. The list
 * ends at a framework adapter's call, which hides the callbacks around it.
 */
export function enclosing(): Activity[] {
  const found: Activity[] = [];
  for (const name of functionNames()) {
    const activity = thread.runners.get(name)?.deref()?.activity;
    if (activity) found.push(activity);
    if (activity?.kind === 'adapter') break;
  }
  return found;
}

/** Returns all callbacks that are running in the thread. */
export function running(): Activity[] {
  return [...thread.runners.values()].flatMap((runner) => runner.deref()?.activity ?? []);
}

/**
 * Resolves to the running callbacks that await the calling function, innermost first. A callback
 * that has only started that function in the background is not among them.
 */
export async function awaiting(trace: () => Activity[] = enclosing): Promise<Activity[]> {
  // An async function that returns a promise takes another microtask to subscribe to it.
  await undefined;
  await undefined;
  return trace();
}

/** Runs a callback, and lets `enclosing` find `activity` until it has finished. */
export async function runAs<Given, T>(
  activity: Activity,
  code: (given: Given) => Promise<T> | T,
  given: Given,
): Promise<T> {
  const runner = runnerFor(activity);
  try {
    return await runner.call(code, given);
  } finally {
    recycle(runner);
  }
}

/** Runs the transaction callbacks of one client, and knows when none can be on the stack. */
export class Nesting {
  /** The number of `run` calls on the synchronous stack. */
  depth = 0;
  /** The number of the next mark to run. */
  #mark = 1;
  #isMarkQueued = false;
  #running = 0;
  /** How many of the `#running` callbacks are fresh, that is, their mark has not run yet. */
  #fresh = 0;

  /** Whether the current call could come from one of the callbacks. */
  get mayBeInside(): boolean {
    return this.#fresh !== this.#running || this.depth > 0;
  }

  /** Reserves a runner. Until `release` or `abandon`, `enclosing` finds `activity`. */
  take(activity: Activity): Runner {
    const runner = runnerFor(activity);
    if (!this.#isMarkQueued) void inMicrotask(this.#runMark);
    this.#isMarkQueued = true;
    runner.mark = this.#mark;
    thread.transactions += 1;
    this.#running += 1;
    this.#fresh += 1;
    return runner;
  }

  run<Given, T>(runner: Runner, code: (given: Given) => Promise<T> | T, given: Given): Promise<T> {
    this.depth += 1;
    try {
      return runner.call(code, given);
    } finally {
      this.depth -= 1;
    }
  }

  /** Returns a runner to the pool after its callback has finished. */
  release(runner: Runner): void {
    if (runner.activity === undefined) return;
    this.abandon(runner);
    recycle(runner);
  }

  /**
   * Discards a runner whose callback is no longer awaited. The callback may still be running, so
   * the name is never reused.
   */
  abandon(runner: Runner): void {
    if (runner.activity === undefined) return;
    if (runner.mark === this.#mark) this.#fresh -= 1;
    thread.transactions -= 1;
    this.#running -= 1;
    runner.activity = undefined;
  }

  readonly #runMark = (): void => {
    this.#isMarkQueued = false;
    this.#mark += 1;
    this.#fresh = 0;
  };
}

const sparesMax = 1_024;

/** Returns a runner under which `enclosing` finds `activity`. */
export function runnerFor(activity: Activity): Runner {
  const runner = thread.spare.pop() ?? newRunner();
  runner.activity = activity;
  return runner;
}

function recycle(runner: Runner): void {
  runner.activity = undefined;
  if (thread.spare.length < sparesMax) thread.spare.push(runner);
}

function newRunner(): Runner {
  thread.names += 1;
  const name = `balsa_callback_${thread.names}`;
  const runner: Runner = { name, call: functionNamed(name), activity: undefined, mark: 0 };
  thread.runners.set(name, new WeakRef(runner));
  thread.collected.register(runner, name);
  return runner;
}

function functionNamed(name: string): Runner['call'] {
  if (!tracesComputedNames) {
    const source = `return async function ${name}(code, given) { return await code(given); }`;
    return new Function(source)();
  }
  const named: Record<string, Runner['call']> = {
    [name]: async (code, given) => await code(given),
  };
  return named[name] as Runner['call'];
}

const framesMax = 200;

/**
 * Returns the names of the functions on the stack, including the async functions that await them.
 */
function functionNames(): string[] {
  const { stackTraceLimit, prepareStackTrace } = Error;
  try {
    // `Error` may be frozen. The trace is then the usual text, with fewer frames.
    Reflect.set(Error, 'stackTraceLimit', framesMax);
    Reflect.set(Error, 'prepareStackTrace', namesOfCalls);
    const stack: unknown = new Error().stack;
    return Array.isArray(stack) ? stack : String(stack).split(/\W+/);
  } finally {
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
    Reflect.set(Error, 'prepareStackTrace', prepareStackTrace);
  }
}

function namesOfCalls(_: Error, calls: readonly NodeJS.CallSite[]): string[] {
  return calls.map((call) => call.getFunctionName() ?? '');
}
