/**
 * Keeps the call context (`api/call-context.ts`) of a store call that a fault of `simulate` sends
 * late. A live store refuses or fences a call at the moment when it is made. A late call must get
 * the same verdict, even if the callback that made it has returned in the meantime.
 */
import { type Activity, enclosing, type HeldLock, locksOn } from '../../../api/call-context.ts';
import { activitiesIn, currentScope, runInScope, Scope } from '../../../base/runtime/scope.ts';

export class CallerContext {
  readonly #scope = currentScope();
  readonly #activities = enclosing();
  /** The locks that fence the call, until it has been sent. */
  #fences: readonly HeldLock[] = [];
  #late: Promise<unknown> | undefined;

  /** `fencedOn` is the client of a write that has no `lock` option. */
  constructor(fencedOn: object | undefined) {
    if (fencedOn) this.#fences = locksOn(fencedOn);
  }

  /** Keeps `withLock` from releasing its lock before a write that has not been sent yet. */
  holdLocksFor(call: Promise<unknown>): void {
    this.#late = call;
    for (const { writes } of this.#fences) writes.add(call);
  }

  /** Sends the call as if all callbacks that enclosed it were still running. */
  send<T>(send: () => T): T {
    for (const { writes } of this.#fences) if (this.#late) writes.delete(this.#late);
    this.#fences = [];
    const running = activitiesIn<Activity>(this.#scope);
    const revived: Scope[] = [];
    for (const one of this.#activities.toReversed())
      if (!running.includes(one)) revived.push(new Scope(one, revived.at(-1) ?? this.#scope));
    try {
      return runInScope(revived.at(-1) ?? this.#scope, send);
    } finally {
      for (const scope of revived) scope.end();
    }
  }
}
