/**
 * Detects nested transactions: whether the current call comes from inside a transaction callback
 * that is still running, even after that callback has awaited.
 *
 * An async stack trace lists all async functions that are awaiting the current one. Each callback
 * therefore runs inside a uniquely named wrapper function (a `Runner`), and `isInside` searches the
 * stack for those names. `AsyncLocalStorage` is not used because on Node.js 20 it slows down every
 * promise in the thread.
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

/** A uniquely named async function that runs one callback at a time. */
export interface Runner {
  readonly name: string;
  readonly call: <Given, T>(code: (given: Given) => Promise<T> | T, given: Given) => Promise<T>;
  /** The number of the mark that was queued before the callback, or 0 while the runner is idle. */
  mark: number;
}

export class Nesting {
  /** All runners by name, both busy and spare. */
  readonly #byName = new Map<string, Runner>();
  /** Idle runners, kept for reuse because a function with a new name is slow to create. */
  readonly #spare: Runner[] = [];
  /** The number of the next mark to run. */
  #mark = 1;
  #isMarkQueued = false;
  #running = 0;
  /** How many of the `#running` callbacks are fresh, that is, their mark has not run yet. */
  #fresh = 0;
  /** The number of `run` calls on the synchronous stack. */
  #depth = 0;

  /**
   * Reserves a runner. Until `release` or `abandon`, `isInside` detects calls from its callback.
   */
  take(): Runner {
    const runner = this.#spare.pop() ?? this.#add();
    if (!this.#isMarkQueued) void inMicrotask(this.#runMark);
    this.#isMarkQueued = true;
    runner.mark = this.#mark;
    this.#running += 1;
    this.#fresh += 1;
    return runner;
  }

  run<Given, T>(runner: Runner, code: (given: Given) => Promise<T> | T, given: Given): Promise<T> {
    this.#depth += 1;
    try {
      return runner.call(code, given);
    } finally {
      this.#depth -= 1;
    }
  }

  /** Returns a runner to the pool after its callback has finished. */
  release(runner: Runner): void {
    if (runner.mark === 0) return;
    this.#stop(runner);
    if (this.#spare.length < sparesMax) this.#spare.push(runner);
    else this.#byName.delete(runner.name);
  }

  /**
   * Discards a runner whose callback is no longer awaited. The callback may still be running, so
   * the name is never reused.
   */
  abandon(runner: Runner): void {
    if (runner.mark === 0) return;
    this.#stop(runner);
    this.#byName.delete(runner.name);
  }

  /** Whether the current call was made from a callback that is still running. */
  isInside(): boolean {
    if (this.#depth === 0 && this.#fresh === this.#running) return false;
    return functionNames().some((name) => this.#byName.get(name)?.mark);
  }

  #add(): Runner {
    const runner = namedRunner();
    this.#byName.set(runner.name, runner);
    return runner;
  }

  #stop(runner: Runner): void {
    if (runner.mark === this.#mark) this.#fresh -= 1;
    this.#running -= 1;
    runner.mark = 0;
  }

  readonly #runMark = (): void => {
    this.#isMarkQueued = false;
    this.#mark += 1;
    this.#fresh = 0;
  };
}

const sparesMax = 1_024;

let count = 0;

function namedRunner(): Runner {
  count += 1;
  const name = `balsa_code_${count}`;
  if (!tracesComputedNames) {
    const source = `return async function ${name}(code, given) { return await code(given); }`;
    return { name, call: new Function(source)(), mark: 0 };
  }
  const named: Record<string, Runner['call']> = {
    [name]: async (code, given) => await code(given),
  };
  return { name, call: named[name] as Runner['call'], mark: 0 };
}

const framesMax = 200;

/**
 * Returns the names of the functions on the stack, including the async functions that await them.
 */
function functionNames(): string[] {
  const { stackTraceLimit, prepareStackTrace } = Error;
  try {
    Error.stackTraceLimit = framesMax;
    Error.prepareStackTrace = (_, calls) => calls.map((call) => call.getFunctionName() ?? '');
    return new Error().stack as unknown as string[];
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
    Error.prepareStackTrace = prepareStackTrace;
  }
}
