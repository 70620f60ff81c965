/**
 * Detects _floating_ promises, which nothing awaits, catches or races, so that `forgotten-work.ts`
 * can report a missing `await`. When an operation (the _cause_) finishes, this file follows its
 * result along the chain of promises that wait for it, to see whether the last one is floating.
 *
 * Async hooks report when a promise is resolved, and when a callback of a promise runs. A promise
 * that is resolved and then runs no callback is floating. `await`, `catch` and `Promise.race` also
 * create promises that nobody uses, but those are _derived_: they get their value from a callback.
 */
import {
  AsyncResource,
  createHook,
  executionAsyncId,
  executionAsyncResource,
  triggerAsyncId,
} from 'node:async_hooks';

/** A floating promise that has settled. */
export interface Floating<Cause> {
  readonly id: number;
  readonly cause: Cause;
  /** Whether it is the operation's own promise, or was derived from that with `then`. */
  readonly isDirect: boolean;
}

const directKey = Symbol('direct');
/** The marked promises on which `catch` was called, which are known not to be floating. */
export const caught: WeakSet<object> = new WeakSet();

const directPrototype: object = Object.create(Promise.prototype, {
  [directKey]: { value: true },
  // biome-ignore lint/suspicious/noThenProperty: this is the prototype of real promises
  then: {
    writable: true,
    value(this: Promise<unknown>, ...handlers: Parameters<Promise<unknown>['then']>) {
      if (!handlers[0] && handlers[1]) caught.add(this);
      const derived = Promise.prototype.then.apply(this, handlers);
      return handlers[1] ? derived : markDirect(derived);
    },
  },
});

/**
 * Marks the promise of an operation, and those that `then` derives from it with no error handler.
 */
export function markDirect<T>(promise: Promise<T>): Promise<T> {
  return Object.setPrototypeOf(promise, directPrototype);
}

/** Watches the promises that exist now, until it is disposed of. */
export class FloatingPromises<Cause> implements Disposable {
  readonly #firstNewId = new AsyncResource('balsa').asyncId();
  readonly #causes = new Map<number, Cause | undefined>();
  /** The promises that were resolved with a cause, and have not triggered a callback. */
  readonly #unused = new Map<number, Cause>();
  readonly #derived = new Map<number, object>();
  /** The promises for which a callback has run. */
  readonly #called = new Set<number>();
  readonly #hook = createHook({
    init: (id, type) => type === 'PROMISE' && this.#pass(executionAsyncId(), id),
    before: (id) => this.#onCallback(id),
    promiseResolve: (id) => this.#onResolve(id),
  }).enable();

  /** Attributes everything that follows from the running promise callback to `cause`. */
  attribute(cause: Cause | undefined): void {
    this.#causes.set(executionAsyncId(), cause);
  }

  /**
   * Returns the floating promises that have settled with a cause. Call it when no promise callback
   * is due. `unhandled` are the promises that Node.js has reported as rejected without a handler.
   */
  list(unhandled: ReadonlyMap<object, unknown>): Floating<Cause>[] {
    return [...this.#unused].flatMap(([id, cause]) => {
      const derived = this.#derived.get(id);
      const isDirect = derived !== undefined && directKey in derived;
      return !derived || isDirect || unhandled.has(derived) ? { id, cause, isDirect } : [];
    });
  }

  [Symbol.dispose](): void {
    this.#hook.disable();
  }

  #pass(from: number, to: number): void {
    const cause = this.#causes.get(from);
    if (cause !== undefined) this.#causes.set(to, cause);
  }

  #onCallback(id: number): void {
    this.#pass(triggerAsyncId(), id);
    this.#unused.delete(triggerAsyncId());
    if (id >= this.#firstNewId) return;
    // A callback also runs for a promise when it adopts the state of another promise, so one
    // callback proves nothing. A second one shows that the promise is derived.
    this.#unused.delete(id);
    if (this.#called.has(id)) this.#derived.set(id, executionAsyncResource());
    this.#called.add(id);
  }

  #onResolve(id: number): void {
    const cause = this.#causes.get(executionAsyncId());
    if (cause === undefined) return;
    this.#causes.set(id, cause);
    if (id >= this.#firstNewId) return;
    if (id === executionAsyncId()) this.#derived.set(id, executionAsyncResource());
    this.#unused.set(id, cause);
  }
}
