/**
 * The instrumented store that application code gets inside `simulate`. It is a real
 * `EmbeddedClient` whose methods are wrapped, as are those of the objects it returns: transactions,
 * atomic writes, iterators, locks, leases and state machine clients.
 *
 * Each wrapper describes the call as a `Call` (`call.ts`), finds the line that made it
 * (`call-site.ts`), and passes it to `CallTracker`. That lets the simulation inject faults into the
 * call, show it on the replay page, and report what a stuck application is waiting for. The
 * wrappers also record TTLs, so that faults can outlast them.
 *
 * Calls that the store makes to its own methods are not tracked.
 */

import { methodsWhere } from '../../../api/method-table.ts';
import { tryGet } from '../../../api/store-errors.ts';
import { isPlain } from '../../../base/options/fields.ts';
import { bindMethods } from '../../../client/bound-methods.ts';
import type { Client } from '../../../client/client.ts';
import { EmbeddedClient } from '../../../client/embedded-client.ts';
import { EtcdLikeClient, removeEmbeddedMethods } from '../stores/etcd-client.ts';
import type { TestBed } from '../test-bed.ts';
import type { SimThread, StoreSettings } from '../thread.ts';
import { type Call, isWrite, type Step } from './call.ts';
import { type CallSite, callSiteOf } from './call-site.ts';
import { argumentOf, machineCalls, positionOf, rowOf, valuesOf } from './call-table.ts';
import { CallTracker } from './call-tracker.ts';
import { CallerContext } from './caller-context.ts';

type Method = (...args: unknown[]) => unknown;
type Methods = Record<string, Method>;

/**
 * The store methods that return a promise. `withLock` needs no wrapper, because it is built from
 * them.
 */
const storeCalls = [
  ...methodsWhere(({ effect, returns }) => effect !== 'none' && returns === 'promise'),
  'readIndex',
].filter((name) => name !== 'transaction');

/** The methods that return an object, each with the methods of that object to track. */
const objectCalls: readonly (readonly [method: string, inner: readonly string[]])[] = [
  ['machine', machineCalls],
  ...methodsWhere(({ returns }) => returns === 'iterator').map((name) => [name, ['next']] as const),
];

/** The methods that resolve to an object, each with the method of that object to track. */
const resultCalls: Readonly<Record<string, string>> = { lock: 'release', lease: 'close' };

/** The methods that can be a step. Atomic writes and transactions each have a subset of them. */
const stepCalls = ['check', 'move', ...methodsWhere(({ on }) => on === 'keys')];

/**
 * Creates a separate, instrumented handle to the thread's client with these settings. Closing it
 * leaves the thread's other handles open.
 */
export function trackedStore(
  bed: TestBed,
  thread: SimThread,
  settings: StoreSettings = thread.settings,
): Client {
  return new TrackedStore(bed, thread, settings).store;
}

class TrackedStore {
  readonly store: EmbeddedClient;
  /** The shared state of the current run. */
  readonly #bed: TestBed;
  /** The simulated application process that owns this store. */
  readonly #thread: SimThread;
  readonly #tracker: CallTracker;
  /**
   * Whether a store method is running. Any methods that it calls are internal, and are not tracked
   * as application calls.
   */
  #isInside = false;

  constructor(bed: TestBed, thread: SimThread, settings: StoreSettings) {
    const { etcd, cluster = bed } = settings;
    const client = thread.storeWith(settings);
    const store = etcd ? new EtcdLikeClient(client, etcd) : new EmbeddedClient(client);
    const methods = store as unknown as Methods;
    this.store = store;
    this.#bed = bed;
    this.#thread = thread;
    this.#tracker = new CallTracker(bed, thread, settings, store.info().client);
    for (const name of storeCalls) this.#wrap(methods, name, (args) => ({ method: name, args }));
    for (const name of machineCalls) {
      const unnamed = (args: unknown[]): Call => ({ method: name, args: ['', ...args] });
      this.#wrap(methods, name, unnamed, { hasOwnArguments: true });
    }
    for (const [method, inner] of objectCalls) {
      this.#wrapResult(methods, method, (made, first) => {
        for (const name of inner) {
          const named = (args: unknown[]): Call =>
            name === 'next' ? { method, args: first } : { method: name, args: [...first, ...args] };
          this.#wrap(made, name, named, { hasOwnArguments: true });
        }
      });
    }
    this.#wrapResult(methods, 'atomic', (write) => {
      const steps: Step[] = [];
      this.#recordSteps(write, steps);
      this.#wrap(write, 'commit', (args) => ({ method: 'commit', args, steps: [...steps] }));
    });
    this.#wrap(methods, 'transaction', (args) => this.#transaction(args));
    replace(methods, 'close', (close) => () => {
      thread.heldCalls.flush();
      return close();
    });
    // Only `peek` reads shared memory. All other reads are messages, as on etcd, so that a fault
    // can occur between any two calls.
    replace(methods, 'peek', (peek) => (key) => {
      bed.assertRunning();
      if (store.isClosed || etcd) return peek(key);
      this.#tracker.countPeek();
      if (thread.isSilent) throw tryGet('a fault has cut this client off from the nodes');
      return cluster.operator.store.peek(key as string);
    });
    bindMethods(store);
    if (etcd) removeEmbeddedMethods(store);
  }

  /**
   * Wraps a method so that its calls are tracked. `callOf` describes a call. With
   * `hasOwnArguments`, the arguments in that description are only for display, and the method
   * receives the caller's original ones. If balsa makes the call, as `withLock` does to release its
   * lock, the call is attributed to `origin`.
   */
  #wrap(
    object: Methods,
    name: string,
    callOf: (args: unknown[]) => Call,
    { hasOwnArguments = false, origin }: { hasOwnArguments?: boolean; origin?: CallSite } = {},
  ): void {
    replace(object, name, (original) => {
      const entry: Method = (...given) => {
        if (this.#isInside) return original(...given);
        const made = this.#bed.features.mark(callOf(given));
        const call = hasOwnArguments ? made : this.#withTtl(made);
        const caller = callSiteOf(entry);
        const site = caller.isDirect ? caller : (origin ?? caller);
        const isFenced = isWrite(call) && Object(argumentOf(call, 'options')).lock === undefined;
        const context = new CallerContext(isFenced ? this.store.info().client : undefined);
        const tracked = this.#tracker.track(call, site, (args) => {
          const result = this.#as({ isInside: true }, () =>
            context.send(() => original(...(hasOwnArguments ? given : args))),
          );
          return this.#finish(call, site, result as Promise<unknown>);
        });
        context.holdLocksFor(tracked);
        // A watch normally has a pending `next`, so that does not count as forgotten work.
        if (call.method === 'watch') return tracked;
        return this.#bed.work.watch(this.#thread, site, tracked, call);
      };
      return entry;
    });
  }

  /** Wraps the release method of a lock or lease that a call returns. */
  #finish(
    { method, args, feature }: Call,
    origin: CallSite,
    result: Promise<unknown>,
  ): Promise<unknown> {
    const name = resultCalls[method];
    if (name === undefined) return result;
    return result.then((holding) => {
      const call = { method: name, args: method === 'lock' ? args.slice(0, 1) : [], feature };
      this.#wrap(holding as Methods, name, () => call, { hasOwnArguments: true, origin });
      return holding;
    });
  }

  /**
   * Passes each object that a method returns to `wrap`. The call of the method itself is not
   * tracked.
   */
  #wrapResult(object: Methods, name: string, wrap: (made: Methods, args: unknown[]) => void): void {
    replace(object, name, (original) => (...args) => {
      const made = original(...args) as Methods;
      if (!this.#isInside) wrap(made, args);
      return made;
    });
  }

  #transaction([code, ...others]: unknown[]): Call {
    const method = 'transaction';
    if (typeof code !== 'function') return { method, args: [code, ...others] };
    const steps: Step[] = [];
    const run = (own: Methods): unknown => {
      steps.length = 0;
      // Give the callback a wrapped copy, so that the store's own calls on the transaction, such as
      // those for `once`, are not recorded.
      const tx: Methods = Object.defineProperty({}, 'pending', { value: own['pending'] });
      for (const name of [...stepCalls, 'info']) if (own[name]) tx[name] = own[name].bind(own);
      this.#recordSteps(tx, steps);
      return this.#as({ isInside: false }, () => code(tx));
    };
    return { method, args: [run, ...others], steps };
  }

  /**
   * Wraps the methods of an atomic write or a transaction, so that each call is appended to
   * `steps`.
   */
  #recordSteps(object: Methods, steps: Step[]): void {
    for (const method of stepCalls) {
      replace(object, method, (original) => (...args) => {
        if (this.#isInside) return original(...args);
        // If a fault is delaying this write's commit, send it now, so that it does not include
        // later steps.
        if ('commit' in object && this.#isCommitting(steps)) this.#thread.heldCalls.flush();
        const step = this.#withTtl(this.#bed.features.mark({ method, args }));
        steps.push(step);
        return this.#as({ isInside: true }, () => original(...step.args));
      });
    }
  }

  /** Whether some calls are being held back while the commit of these steps is pending. */
  #isCommitting([first]: readonly Step[]): boolean {
    if (first === undefined || this.#thread.heldCalls.isEmpty) return false;
    return [...this.#thread.calls].some(({ steps }) => steps?.[0] === first);
  }

  /**
   * Records the call's TTL and any deadlines in its values. Returns the call with the TTL that the
   * store should get, which the `late-expiry` fault may have lengthened.
   */
  #withTtl(call: Call): Call {
    const { limits } = this.#bed;
    const { method, args } = call;
    if (this.#bed.isOver) return call;
    const at = positionOf(method, 'options');
    const ttlAt = positionOf(method, 'ttlMs');
    const options = Object(args[at]) as { readonly ttlMs?: unknown };
    const stated = ttlAt < 0 ? options.ttlMs : args[ttlAt];
    const isOfKey = rowOf(method).on === 'keys';
    const hasDeadline = valuesOf(call).filter((value) => limits.recordDeadlines(value)).length > 0;
    const isClaim = hasDeadline || (isOfKey && stated !== undefined);
    if (stated === undefined) return { ...call, isClaim };
    const ttlMs = limits.ttlOf(stated, { isOfKey });
    const isSame = ttlMs === stated || !isPlain(options);
    return { ...call, isClaim, args: isSame ? args : args.with(at, { ...options, ttlMs }) };
  }

  #as<T>({ isInside }: { readonly isInside: boolean }, run: () => T): T {
    const before = this.#isInside;
    this.#isInside = isInside;
    try {
      return run();
    } finally {
      this.#isInside = before;
    }
  }
}

/**
 * Shadows the object's method with a wrapper, as an own property. Does nothing if the method does
 * not exist.
 */
function replace(object: Methods, name: string, around: (original: Method) => Method): void {
  const original = object[name];
  if (original === undefined) return;
  const value = around((...args) => original.apply(object, args));
  Object.defineProperty(object, name, { value, writable: true, configurable: true });
}
