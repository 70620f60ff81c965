/**
 * Describes the callbacks around a `getOrLoad` call that missed, and runs its `load` function.
 *
 * A call inside a `load` function for the same entry is refused, because it would wait for itself.
 * Inside a transaction, the result of a load is _private_ if the function read through `tx`, or if
 * it could have captured data that the transaction has written or that is no longer current. If
 * the transaction then commits those writes, the result is valid after all, and can be cached.
 */

import type { Load, RunningTransaction } from '../../../api/activity.js';
import { enclosing, runAs, thread } from '../../../api/nesting.js';
import type { Value } from '../../../api/store.js';
import { describe, optionError } from '../../../base/options/options.js';
import type { CacheSpace } from '../format/space.js';

interface LoadOutcome {
  readonly value: Value;
  readonly failure: { readonly reason: unknown } | undefined;
  readonly isPrivate: boolean;
  /** Present if a commit may still make a private result valid. Resolves to whether it has. */
  readonly validated?: Promise<boolean> | undefined;
}

export class LoadContext {
  readonly #entry: Pick<Load, 'client' | 'key'>;
  /** The enclosing transactions, of any store. */
  readonly #runs: RunningTransaction[] = [];
  /** The enclosing loads that are inside those transactions. */
  readonly #loads: Load[] = [];

  /** Must be called once the caller of `getOrLoad` has had the chance to await it. */
  constructor({ traits: { client }, keys }: CacheSpace, key: string) {
    this.#entry = { client, key: keys.entry(key) };
    for (const one of enclosing()) {
      if (one.kind === 'transaction') this.#runs.push(one.run);
      if (one.kind !== 'load') continue;
      if (one.client === client && one.key === this.#entry.key) throw nestedLoad(key);
      if (this.#runs.length === 0) this.#loads.push(one);
    }
  }

  get isInTransaction(): boolean {
    return this.#runs.length > 0;
  }

  /** Called before a wait for another load, which might need the transactions' key locks. */
  shareKeys(): void {
    for (const run of this.#runs) run.shareKeys();
  }

  async run(load: (key: string) => Value, key: string): Promise<LoadOutcome> {
    thread.loads += 1;
    const own: Load = {
      kind: 'load',
      ...this.#entry,
      serial: thread.loads,
      hasUsedTransaction: false,
    };
    const reads = this.#reads;
    let value: Value;
    let failure: LoadOutcome['failure'];
    try {
      value = await runAs(own, load, key);
    } catch (reason) {
      failure = { reason };
    }
    let isPrivate = own.hasUsedTransaction || this.#reads !== reads;
    const validated = isPrivate || failure ? undefined : this.#validatedByCommit();
    for (const run of this.#runs) isPrivate ||= !(await run.isCurrent().catch(() => false));
    if (isPrivate) for (const outer of this.#loads) outer.hasUsedTransaction = true;
    return { value, failure, isPrivate, validated };
  }

  /** A commit checks all reads of the run, and publishes the writes that it has not replaced. */
  #validatedByCommit(): Promise<boolean> | undefined {
    const [run, ...others] = this.#runs;
    if (run === undefined || others.length > 0 || run.writes.size === 0) return undefined;
    const written = [...run.writes];
    const areKept = (): boolean => written.every(([key, write]) => run.writes.get(key) === write);
    return run.work.committed().then((isCommitted) => isCommitted && areKept());
  }

  get #reads(): number {
    return this.#runs.reduce((sum, { work }) => sum + work.reads, 0);
  }
}

function nestedLoad(key: string): Error {
  return optionError(
    'key',
    `getOrLoad() was called for the key ${describe(key)} from inside the function that is loading ` +
      'that key, so it would wait for itself. Use a different key for each kind of value.',
  );
}
