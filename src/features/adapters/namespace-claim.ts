/**
 * Keeps two adapters from sharing the default namespace by accident.
 *
 * An adapter without a `namespace` option _claims_ the default namespace of its store, and a second
 * such adapter in the same thread is rejected. The claim exists only in memory, so it does not
 * affect key names or other processes of the application.
 *
 * Applications also create the same adapter again on purpose, and that must not be rejected. A new
 * adapter therefore takes over the claim in two cases: if it comes from a hot reload (`origin.ts`),
 * or if it _repeats_ the current holder. To repeat the holder is to be created by the same code
 * after the holder has been used, as in a request handler or a test hook. A loop that creates and
 * uses several different adapters looks like a repetition too, so that mistake is detected only
 * when an earlier adapter is used again.
 */
import type { BasicStore } from '../../api/store.js';
import { infoOf } from '../../api/write-limits.js';
import type { RaftError } from '../../base/errors.js';
import { optionError } from '../../base/options/options.js';
import { isThenable } from '../../base/runtime/promises.js';
import type { OpenedStore } from './namespace.js';
import { isReload, type Origin, originOf, placeOf } from './origin.js';

/** How to recognize an adapter that is created again. */
export interface Repetition {
  /** A new adapter repeats an earlier one if both have the same signature. */
  readonly signature: string;
  /** Whether the earlier adapter may still be in use, for a request that has not finished. */
  readonly mayOverlap: boolean;
}

interface Holder extends Repetition {
  readonly origin: Origin;
  /** Whether this adapter, or one that it repeats, has been used. */
  isUsed: boolean;
  /** The origin of the adapter that has repeated this one, unless the two may overlap. */
  successor?: Origin;
}

/** The holder of each name, by scope. A scope is usually a store's client. */
type Holders = WeakMap<object, Map<string, Holder>>;

/** The holders are kept on `globalThis`, because a reload may evaluate balsa's own modules again. */
const holdersKey = Symbol.for('balsa.namespace-claims');

export class NamespaceClaim {
  readonly #own: Holder;
  readonly #what: string;
  readonly #taken: [Map<string, Holder>, string][] = [];

  /** `what` describes the adapters that would share their keys, such as `Level database`. */
  constructor(origin: Origin, what: string, repetition: Repetition = sameStackAs(origin)) {
    this.#own = { origin, isUsed: false, ...repetition };
    this.#what = what;
  }

  /**
   * Claims the default namespace of a store, and returns a promise to use in place of `opening`.
   * Two different promises may resolve to the same store, so the claim is made again once the store
   * is open. If that claim fails, the returned promise rejects.
   */
  takeIn(
    store: BasicStore | PromiseLike<BasicStore>,
    opening: Promise<OpenedStore>,
  ): Promise<OpenedStore> {
    const clientOf = (one: BasicStore): object => infoOf(one)?.client ?? one;
    if (!isThenable(store)) {
      this.take(clientOf(store as BasicStore));
      return opening;
    }
    this.take(store);
    const claiming = opening.then((opened) => {
      if (this.#taken.length > 0) this.take(clientOf(opened.store));
      return opened;
    });
    claiming.catch(() => undefined);
    return claiming;
  }

  /** Claims a name among the adapters that are created without an `await` in between. */
  takeAmongSiblings(name: string): void {
    this.take(this.#own.origin.run, name);
  }

  /** Claims a name within a scope. Throws `RAFT_INVALID_OPTION` if another adapter holds it. */
  take(scope: object, name = ''): void {
    const shared = globalThis as { [holdersKey]?: Holders };
    shared[holdersKey] ??= new WeakMap();
    const holders = shared[holdersKey].get(scope) ?? new Map<string, Holder>();
    shared[holdersKey].set(scope, holders);
    const key = `${this.#what}/${name}`;
    const holder = holders.get(key);
    if (holder === this.#own) return;
    if (holder && !isReload(holder.origin, this.#own.origin)) this.#repeat(holder);
    holders.set(key, this.#own);
    this.#taken.push([holders, key]);
  }

  /** Records a call of the adapter. Throws `RAFT_INVALID_OPTION` if another has replaced it. */
  use(): void {
    if (this.#own.successor) throw this.#sharedError(this.#own.successor);
    this.#own.isUsed = true;
  }

  /** Releases all names that this adapter has claimed and still holds. */
  release(): void {
    for (const [holders, key] of this.#taken.splice(0)) {
      if (holders.get(key) === this.#own) holders.delete(key);
    }
  }

  #repeat(holder: Holder): void {
    const { origin, signature } = this.#own;
    if (!holder.isUsed || holder.signature !== signature || holder.origin.run === origin.run) {
      throw this.#sharedError(holder.origin);
    }
    this.#own.isUsed = true;
    if (!holder.mayOverlap) holder.successor = origin;
  }

  #sharedError(holder: Origin): RaftError {
    const place = placeOf(holder);
    return optionError(
      'namespace',
      `Another ${this.#what}${place ? `, created at ${place},` : ''} already uses the default ` +
        "namespace of this store, so the two would share their data. Give each its own 'namespace' " +
        "option. Existing data is in the namespace 'default'. To share it on purpose, pass " +
        "namespace: 'default' to both.",
    );
  }
}

/**
 * Returns a claim for an adapter with these options, or `undefined` if they name a namespace.
 * `entry` is the function that the application has called.
 */
export function claimFor(
  options: unknown,
  entry: object,
  what: string,
): NamespaceClaim | undefined {
  return hasNamespace(options) ? undefined : new NamespaceClaim(originOf(entry), what);
}

export function hasNamespace(options: unknown): boolean {
  return Object(options).namespace !== undefined;
}

/**
 * Counts a new adapter as a repetition only if its whole call stack is the same, so that two
 * callers of one helper function don't share their data.
 */
function sameStackAs({ callers, isStartup }: Origin): Repetition {
  return { signature: callers.join('\n'), mayOverlap: !isStartup };
}
