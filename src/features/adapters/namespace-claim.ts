/**
 * Keeps two adapters from sharing the default namespace by accident.
 *
 * An adapter without a `namespace` option _claims_ the default namespace of its store, and a second
 * such adapter in the same thread is refused. The claim passes to a new adapter only if that one
 * comes from a hot reload (`origin.ts`). Nothing is written to the store, so the keys keep their
 * names, and other processes of the application share them.
 */
import type { Store } from '../../api/store.js';
import { infoOf } from '../../api/write-limits.js';
import type { RaftError } from '../../base/errors.js';
import { optionError } from '../../base/options/options.js';
import { isThenable } from '../../base/runtime/promises.js';
import type { OpenedStore } from './namespace.js';
import { isReload, type Origin, originOf, placeOf } from './origin.js';

/** The holder of each name, by scope. A scope is usually a store's client. */
type Holders = WeakMap<object, Map<string, Origin>>;

/** The holders are kept on `globalThis`, because a reload may evaluate balsa's own modules again. */
const holdersKey = Symbol.for('balsa.namespace-claims');

export class NamespaceClaim {
  readonly #origin: Origin;
  readonly #what: string;
  readonly #taken: [Map<string, Origin>, string][] = [];

  /** `what` describes the adapters that would share their keys, such as `Level database`. */
  constructor(origin: Origin, what: string) {
    this.#origin = origin;
    this.#what = what;
  }

  /**
   * Claims the default namespace of a store, and returns `opening`. Two different promises may be
   * for one store, so the claim is repeated when the store is open, and `opening` may then reject.
   */
  takeIn(store: Store | PromiseLike<Store>, opening: Promise<OpenedStore>): Promise<OpenedStore> {
    const clientOf = (one: Store): object => infoOf(one)?.client ?? one;
    if (!isThenable(store)) {
      this.take(clientOf(store as Store));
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

  /** Claims a name among the adapters that are created together with this one. */
  takeAmongSiblings(name: string): void {
    this.take(this.#origin.run, name);
  }

  /** Claims a name within a scope. Throws `RAFT_INVALID_OPTION` if another adapter holds it. */
  take(scope: object, name = ''): void {
    const shared = globalThis as { [holdersKey]?: Holders };
    shared[holdersKey] ??= new WeakMap();
    const holders = shared[holdersKey].get(scope) ?? new Map<string, Origin>();
    shared[holdersKey].set(scope, holders);
    const key = `${this.#what}/${name}`;
    const holder = holders.get(key);
    if (holder === this.#origin) return;
    if (holder && !isReload(holder, this.#origin)) throw this.#sharedError(holder);
    holders.set(key, this.#origin);
    this.#taken.push([holders, key]);
  }

  /** Gives up everything that this adapter has claimed and still holds. */
  release(): void {
    for (const [holders, key] of this.#taken.splice(0)) {
      if (holders.get(key) === this.#origin) holders.delete(key);
    }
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
