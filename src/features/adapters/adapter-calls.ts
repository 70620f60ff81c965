/**
 * Runs the calls of a framework adapter under its timeout, and hides them from the callbacks of
 * transactions and of `withLock` that await them.
 *
 * The store normally rejects or fences a write that such a callback makes on the store itself, and
 * adds its reads to the transaction (`api/outside-calls.ts`). None of that suits an adapter, which
 * cannot be given a `tx` or a `lock`. Keyv swallows errors, so a rejected `delete` would silently
 * leave a stale entry. And if an adapter read a key and then wrote it, the transaction would
 * conflict with that write on every run.
 */
import type { Call } from '../../api/bounds/bounded-call.js';
import { CallLimit, type CallLimitOptions } from '../../api/bounds/call-limit.js';
import { type Runner, runnerFor } from '../../api/nesting.js';

/**
 * Every adapter call runs under this runner, even if no callback is running yet, because one that
 * starts later can still await the call.
 */
export const adapterRunner: Runner = runnerFor({ kind: 'adapter' });

export class AdapterCalls extends CallLimit {
  override run<T>(work: (call: Call) => Promise<T>, options?: CallLimitOptions): Promise<T> {
    return super.run((call) => adapterRunner.call(work, call), options);
  }

  override steps<T>(items: AsyncGenerator<T, void>): AsyncGenerator<T, void> {
    // With a timeout, each step already goes through `run`.
    return this.timeoutMs === undefined ? this.#runSteps(items) : super.steps(items);
  }

  async *#runSteps<T>(items: AsyncGenerator<T, void>): AsyncGenerator<T, void> {
    try {
      for (;;) {
        const step = await this.run(() => items.next());
        if (step.done) return;
        yield step.value;
      }
    } finally {
      await items.return();
    }
  }
}
