/**
 * Runs the user's `load` function after a miss in `getOrLoad`, and decides whether its result may
 * be cached.
 *
 * A load inside a transaction may see uncommitted or outdated data, which other callers must not
 * receive. Such a result is _private_: it goes only to its own caller, and is not cached. A result
 * is private if `load` read through `tx`. Because `load` may also use values that the transaction
 * obtained earlier, the result is private too if the transaction has written anything, or if its
 * reads may be out of date. If `load` did not use `tx` and the transaction's writes later commit
 * unchanged, the result can still be cached.
 *
 * Inside `withLock`, an error of the store is private, because the caller's lock may be its cause.
 */

import { describe, optionError } from '../../../base/options/options.ts';
import { activitiesIn, Scope } from '../../../base/runtime/scope.ts';
import {
  type Activity,
  type EnclosingRun,
  enclosing,
  isSameStore,
  type Load,
  type Value,
} from '../../../for-features.ts';
import type { CacheSpace } from '../format/space.ts';

interface LoadOutcome {
  readonly value: Value;
  readonly failure: { readonly reason: unknown } | undefined;
  readonly isPrivate: boolean;
  /**
   * Present if the transaction's commit may still make a private result cacheable. Resolves to
   * whether it did.
   */
  readonly validated?: Promise<boolean> | undefined;
}

/** Throws if the caller belongs to a load of the same entry, because it would wait for itself. */
export function refuseNestedLoad({ traits, keys }: CacheSpace, key: string): void {
  const isSame = (one: Activity): boolean =>
    one.kind === 'load' && one.key === keys.entry(key) && isSameStore(one.client, traits.client);
  if (!enclosing().some(isSame)) return;
  throw optionError(
    'key',
    `getOrLoad() was called for the key ${describe(key)} from inside the function that is loading ` +
      'that key, so it would wait for itself. Use a different key for each kind of value. If the ' +
      'function does not await the call, write outside(() => cache.getOrLoad(…)).',
  );
}

export class LoadContext {
  readonly #space: CacheSpace;
  /** The scope of the call of `getOrLoad`. */
  readonly #caller: Scope | undefined;
  /** The enclosing transactions, of any store. */
  readonly #runs: EnclosingRun[] = [];
  /** The enclosing loads that are inside all of those transactions. */
  readonly #loads: Load[] = [];
  #isInLock = false;

  constructor(space: CacheSpace, caller: Scope | undefined) {
    this.#space = space;
    this.#caller = caller;
    for (const one of activitiesIn<Activity<EnclosingRun>>(caller)) {
      if (one.kind === 'transaction') this.#runs.push(one.run);
      if (one.kind === 'lock') this.#isInLock = true;
      if (one.kind === 'load' && this.#runs.length === 0) this.#loads.push(one);
    }
  }

  get isInTransaction(): boolean {
    return this.#runs.length > 0;
  }

  /**
   * Releases the enclosing transactions' key locks. Called before waiting for another load, which
   * might need them.
   */
  shareKeys(): void {
    for (const run of this.#runs) run.shareKeys();
  }

  async run(load: (key: string) => Value, key: string): Promise<LoadOutcome> {
    const { traits, keys } = this.#space;
    const { client } = traits;
    const own: Load = { kind: 'load', client, key: keys.entry(key), hasUsedTransaction: false };
    const scope = new Scope(own, this.#caller);
    const reads = this.#reads;
    let value: Value;
    let failure: LoadOutcome['failure'];
    try {
      value = await scope.run(load, key);
    } catch (reason) {
      failure = { reason };
    }
    scope.end();
    let isPrivate = own.hasUsedTransaction || this.#reads !== reads;
    isPrivate ||= this.#isInLock && failure !== undefined;
    const validated = isPrivate || failure ? undefined : this.#validatedByCommit();
    for (const run of this.#runs) isPrivate ||= !(await run.isCurrent().catch(() => false));
    if (isPrivate) for (const outer of this.#loads) outer.hasUsedTransaction = true;
    return { value, failure, isPrivate, validated };
  }

  /**
   * Returns a promise of whether the transaction commits the writes that it has made so far,
   * without having overwritten any. The commit also verifies the transaction's reads, so everything
   * that `load` could have seen is then committed data. Returns `undefined` unless there is exactly
   * one enclosing transaction, and it has written only single keys.
   */
  #validatedByCommit(): Promise<boolean> | undefined {
    const [run, ...others] = this.#runs;
    if (run === undefined || others.length > 0) return undefined;
    const { byKey, deletedSpans } = run.writes;
    if (byKey.size === 0 || deletedSpans.length > 0) return undefined;
    const written = [...byKey];
    const areKept = (): boolean => written.every(([key, write]) => byKey.get(key) === write);
    return run.pending.committed().then((isCommitted) => isCommitted && areKept());
  }

  get #reads(): number {
    return this.#runs.reduce((sum, { pending }) => sum + pending.reads, 0);
  }
}
