/**
 * Finds out whether a call comes from within some code, also after that code has waited.
 *
 * The stack of an error names all async functions that wait for the current one. So each piece of
 * code runs in a function with a name of its own, and the name is looked for in the stack. An
 * `AsyncLocalStorage` would make every promise of the thread slower on Node.js 20.
 *
 * A stack trace costs more than a short transaction, so it is taken only if some code can be on it.
 * Microtasks run in the order of their queue. The microtasks of a piece of code come after all that
 * were queued when it began. So a mark is queued just before the code begins. Until the mark has run,
 * the code is _fresh_, and no microtask can belong to it:
 *
 *     caller 1, caller 2, caller 3 | mark | code 1 goes on, code 2 goes on, code 3 goes on
 */
import { tracesComputedNames } from '../base/runtime/engine.js';
import { inMicrotask } from '../base/runtime/promises.js';

/** Runs one piece of code at a time, under a name of its own. */
export interface Runner {
  readonly name: string;
  readonly call: <Given, T>(code: (given: Given) => Promise<T> | T, given: Given) => Promise<T>;
  /** The number of the mark before its code; 0 while it has no code. */
  mark: number;
}

export class Nesting {
  /** Those with code, and the spare ones. */
  readonly #byName = new Map<string, Runner>();
  /** A function with a new name is slow to make. */
  readonly #spare: Runner[] = [];
  /** The number of the next mark to run. */
  #mark = 1;
  #isMarkQueued = false;
  #running = 0;
  #fresh = 0;
  /** Calls of `run` that have not returned. */
  #depth = 0;

  /** From now until `release` or `abandon`, `isInside` finds the calls of the runner's code. */
  take(): Runner {
    const runner = this.#spare.pop() ?? this.#add();
    if (!this.#isMarkQueued) void inMicrotask(this.#pass);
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

  /** Its code has ended. */
  release(runner: Runner): void {
    if (runner.mark === 0) return;
    this.#stop(runner);
    if (this.#spare.length < sparesMax) this.#spare.push(runner);
    else this.#byName.delete(runner.name);
  }

  /** Nobody waits for its code any more. The code may still run, so the name is not used again. */
  abandon(runner: Runner): void {
    if (runner.mark === 0) return;
    this.#stop(runner);
    this.#byName.delete(runner.name);
  }

  /** Whether code that still runs has made this call. */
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

  readonly #pass = (): void => {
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

/** The names of the functions on the stack, and of those that wait for them. */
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
