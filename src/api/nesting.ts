/**
 * Finds out whether a call comes from within some code, also after that code has waited.
 *
 * The stack of an error names all async functions that wait for the current one. So each piece of
 * code runs in a function with a name of its own, and the name is looked for in the stack. An
 * `AsyncLocalStorage` would make every promise of the thread slower on Node.js 20.
 */
import { tracesComputedNames } from '../runtime/engine.js';
import type { CallDeadline } from '../time/call-deadline.js';

export class Nesting {
  readonly #names = new Set<string>();
  /** Functions whose code has ended. A function with a new name is slow to make. */
  readonly #spare: Runner[] = [];

  /**
   * Runs the code until its promise settles, or until the deadline. Meanwhile `isInside` finds the
   * calls that come from it.
   */
  async run<T>(code: () => Promise<T> | T, deadline: CallDeadline): Promise<T> {
    const runner = this.#spare.pop() ?? namedRunner();
    this.#names.add(runner.name);
    try {
      const result = await deadline.race(runner.run(code));
      // Not after an error: if the deadline came first, the code still runs under this name.
      if (this.#spare.length < sparesMax) this.#spare.push(runner);
      return result;
    } finally {
      this.#names.delete(runner.name);
    }
  }

  /** Whether code that still runs has made this call. */
  isInside(): boolean {
    return this.#names.size > 0 && functionNames().some((name) => this.#names.has(name));
  }
}

interface Runner {
  readonly name: string;
  readonly run: <T>(code: () => Promise<T> | T) => Promise<T>;
}

const sparesMax = 1_024;

let count = 0;

function namedRunner(): Runner {
  count += 1;
  const name = `balsa_code_${count}`;
  if (!tracesComputedNames) {
    const source = `return async function ${name}(code) { return await code(); }`;
    return { name, run: new Function(source)() };
  }
  const named: Record<string, Runner['run']> = { [name]: async (code) => await code() };
  return { name, run: named[name] as Runner['run'] };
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
