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
 * This file also rejects a `getOrLoad` call from inside the `load` function for the same key, which
 * would deadlock.
 */

import type { Load, RunningTransaction } from '../../../api/activity.js';
import { enclosing, runAs, running, thread } from '../../../api/nesting.js';
import type { Value } from '../../../api/store.js';
import { describe, optionError } from '../../../base/options/options.js';
import type { CacheSpace } from '../format/space.js';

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

export class LoadContext {
  readonly #client: object;
  readonly #storeKey: string;
  /** The number of running loads of the client, by cache key. */
  readonly #loadKeys: Map<string, number>;
  /** The value of `thread.loads` at the time of the call. */
  readonly #earlierLoads = thread.loads;
  /** The enclosing transactions, of any store. */
  readonly #runs: RunningTransaction[] = [];
  /** The enclosing loads that are inside those transactions, if a stack trace was taken. */
  readonly #loads: Load[] | undefined;

  /**
   * Finds the enclosing transactions and loads in the async stack trace. The caller of `getOrLoad`
   * appears there only once it awaits the call, so this must not run earlier.
   */
  constructor({ traits: { client }, keys }: CacheSpace, key: string) {
    this.#client = client;
    this.#storeKey = keys.entry(key);
    this.#loadKeys = loadKeysOf(client);
    // A stack trace costs more than the rest of a miss, so take one only if it could find a
    // transaction or a load of this key.
    if (thread.transactions === 0 && !this.#loadKeys.has(key)) return;
    this.#loads = [];
    for (const one of enclosing()) {
      if (one.kind === 'transaction') this.#runs.push(one.run);
      if (one.kind !== 'load') continue;
      if (one.client === client && one.key === this.#storeKey) throw nestedLoad(key);
      if (this.#runs.length === 0) this.#loads.push(one);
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
    thread.loads += 1;
    const own: Load = {
      kind: 'load',
      client: this.#client,
      key: this.#storeKey,
      serial: thread.loads,
      hasUsedTransaction: false,
    };
    const reads = this.#reads;
    let value: Value;
    let failure: LoadOutcome['failure'];
    this.#countLoad(key, 1);
    try {
      value = await runAs(own, load, key);
    } catch (reason) {
      failure = { reason };
    }
    this.#countLoad(key, -1);
    let isPrivate = own.hasUsedTransaction || this.#reads !== reads;
    const validated = isPrivate || failure ? undefined : this.#validatedByCommit();
    for (const run of this.#runs) isPrivate ||= !(await run.isCurrent().catch(() => false));
    if (isPrivate) for (const outer of this.#outerLoads()) outer.hasUsedTransaction = true;
    return { value, failure, isPrivate, validated };
  }

  #countLoad(key: string, change: number): void {
    const count = (this.#loadKeys.get(key) ?? 0) + change;
    if (count === 0) this.#loadKeys.delete(key);
    else this.#loadKeys.set(key, count);
  }

  /**
   * Returns the enclosing loads, whose results become private if this one is. If no stack trace was
   * taken, any running load that began before this call may enclose it, so all of those are
   * returned. That case arises only if `load` read through a transaction that began after the call.
   */
  #outerLoads(): Load[] {
    if (this.#loads) return this.#loads;
    const loads = running().filter((one) => one.kind === 'load');
    return loads.filter(({ serial }) => serial <= this.#earlierLoads);
  }

  /**
   * Returns a promise of whether the transaction commits the writes that it has made so far,
   * without having overwritten any. The commit also verifies the transaction's reads, so everything
   * that `load` could have seen is then committed data. Returns `undefined` unless there is exactly
   * one enclosing transaction and it has writes.
   */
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

function loadKeysOf(client: object): Map<string, number> {
  let keys = thread.loadKeys.get(client);
  if (keys === undefined) {
    keys = new Map();
    thread.loadKeys.set(client, keys);
  }
  return keys;
}

function nestedLoad(key: string): Error {
  return optionError(
    'key',
    `getOrLoad() was called for the key ${describe(key)} from inside the function that is loading ` +
      'that key, so it would wait for itself. Use a different key for each kind of value.',
  );
}
