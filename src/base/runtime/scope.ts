/**
 * Tracks which of the application's callbacks the running code belongs to, across `await`, timers
 * and streams. A `Scope` is one call of such a callback. It knows the scope in which it began, so
 * nested callbacks form a chain. `api/call-context.ts` has the rules that depend on this chain.
 *
 * A scope ends with its callback. Work that the callback leaves behind still refers to the scope,
 * but no longer sees it.
 */

import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';
import { threadState } from '../copies.ts';
import { keepContextInGlobalPromise, NativePromise } from './promises.ts';

interface ThreadState {
  readonly storage: AsyncLocalStorage<Scope | undefined>;
  /** The number of scopes that have not ended. While it is 0, a call need not ask `storage`. */
  open: number;
}

/** Each bundle of balsa has its own copy of this module, and they must see each other's scopes. */
const thread = threadState<ThreadState>('scopes', () => ({
  storage: new AsyncLocalStorage(),
  open: 0,
}));

export class Scope<Activity extends object = object> {
  /** What the callback is for, or `undefined` once it has ended. */
  activity: Activity | undefined;
  parent: Scope | undefined;

  /** The caller must call `end`. */
  constructor(activity: Activity, parent: Scope | undefined) {
    this.activity = activity;
    this.parent = parent;
    thread.open += 1;
    keepContextInGlobalPromise();
  }

  /** If `code` returns a lazy query, which starts when it is awaited, that runs in the scope too. */
  run<Given, T>(code: (given: Given) => T, given: Given): Promise<Awaited<T>> {
    // `storage.run` copies the async context twice, to enter and to leave. This copies it once.
    return new AsyncResource('balsa').runInAsyncScope(this.#enter<Given, T>, this, code, given);
  }

  end(): void {
    if (this.activity) thread.open -= 1;
    this.activity = undefined;
    // A callback that starts its own successor would otherwise build an endless chain.
    this.parent = firstOpen(this.parent);
  }

  #enter<Given, T>(code: (given: Given) => T, given: Given): Promise<Awaited<T>> {
    thread.storage.enterWith(this);
    // bluebird's promise would report the result a turn of the event loop late.
    return NativePromise.resolve(code(given));
  }
}

/** Returns the innermost scope of the running code that has not ended. */
export function currentScope(): Scope | undefined {
  return thread.open === 0 ? undefined : firstOpen(thread.storage.getStore());
}

/** Returns the activities of a scope and of those around it, innermost first. */
export function activitiesIn<Activity>(scope: Scope | undefined): Activity[] {
  const found: Activity[] = [];
  for (let one = firstOpen(scope); one; one = firstOpen(one.parent))
    found.push(one.activity as Activity);
  return found;
}

/** Runs `code`, and all work that it starts, in the given scope instead of the current one. */
export function runInScope<T>(scope: Scope | undefined, code: () => T): T {
  return scope === currentScope() ? code() : thread.storage.run(scope, code);
}

/** Runs `code`, and all work that it starts, outside every scope. */
export function unscoped<T>(code: () => T): T {
  return runInScope(undefined, code);
}

/** Runs `code` in a scope that has no parent, and ends the scope when its result has settled. */
export async function inNewScope<Activity extends object, T>(
  activity: Activity,
  code: () => Promise<T> | T,
): Promise<T> {
  const scope = new Scope(activity, undefined);
  try {
    return await scope.run(code, undefined);
  } finally {
    scope.end();
  }
}

function firstOpen(scope: Scope | undefined): Scope | undefined {
  let open = scope;
  while (open !== undefined && open.activity === undefined) open = open.parent;
  return open;
}
