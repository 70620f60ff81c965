/**
 * Installs and removes proxies over global functions such as `Date.now` and `setTimeout`, so that
 * code running inside `simulate` gets simulated results.
 *
 * A proxy wraps whichever function it finds, whether that is the real one or a test's fake. It
 * redirects only calls from simulated code, and passes all others through. It is therefore harmless
 * if someone saves a proxy, or puts one back after the simulation has ended.
 */

import { promisify } from 'node:util';
import { coveredKey } from '../../../base/copies.ts';
import { simulations } from '../../../base/time/real-timers.ts';
import { current, type SimulationContext } from './context.ts';
import type { Callback } from './timers.ts';

/** A function to proxy: the property that holds it, and what simulated code calls instead. */
export interface ProxyTarget {
  /**
   * Returns the object that holds the function. It is looked up each time, because fake timers
   * replace some of these objects too.
   */
  readonly owner: () => object | undefined;
  readonly name: string;
  /** The replacement for simulated code. `unwrapped` is the function behind the proxy. */
  readonly call: (
    simulationContext: SimulationContext,
    args: unknown[],
    unwrapped: Callback,
  ) => unknown;
  /** For a class: returns the arguments to pass to the real constructor. */
  readonly construct?: (simulationContext: SimulationContext, args: unknown[]) => unknown[];
  /** The replacement for the function's `util.promisify` variant. */
  readonly promisified?: ProxyTarget['call'];
  /** Whether the function that was found needs no proxy. */
  readonly needsNoProxy?: (found: Callback) => boolean;
}

type Owner = Record<string | symbol, Callback | undefined>;

interface InstalledProxy {
  readonly owner: Owner;
  readonly name: string;
  /** Whether the function was an own property of `owner`, and not inherited. */
  readonly isOwn: boolean;
}

const proxies = new WeakMap<Callback, Callback>();

/** A group of proxies that are installed and removed together. */
export class ProxySet {
  readonly #places: readonly ProxyTarget[];
  /** The value of each property when it was last checked. */
  #seen: unknown[] = [];
  #placed: InstalledProxy[] = [];

  constructor(places: readonly ProxyTarget[]) {
    this.#places = places;
  }

  /**
   * Wraps every function that has no proxy, or has lost it. This is cheap if nothing has changed.
   */
  install(): void {
    for (let index = 0; index < this.#places.length; index += 1) {
      const place = this.#places[index] as ProxyTarget;
      const owner = place.owner() as Owner | undefined;
      const found = owner?.[place.name];
      if (found === this.#seen[index] || owner === undefined) continue;
      if (typeof found === 'function' && !place.needsNoProxy?.(found)) {
        this.#placed.push({ owner, name: place.name, isOwn: Object.hasOwn(owner, place.name) });
        if (!unwrapped(found)) Reflect.set(owner, place.name, createProxy(found, place));
      }
      this.#seen[index] = owner[place.name];
    }
  }

  /** Removes the proxies. A function that a test has installed in the meantime is left in place. */
  remove(): void {
    if (this.#placed.length === 0) return;
    for (const { owner, name, isOwn } of this.#placed) {
      const original = unwrapped(owner[name]);
      if (original === undefined) continue;
      if (!isOwn) Reflect.deleteProperty(owner, name);
      if (owner[name] !== original) Reflect.set(owner, name, original);
    }
    this.#placed = [];
    this.#seen = [];
  }
}

/**
 * Wraps these functions permanently. Replaces any proxies from other copies of balsa, which under
 * Jest belong to an earlier test file.
 */
export function proxyPermanently(places: readonly ProxyTarget[]): void {
  for (const place of places) {
    const owner = place.owner() as Owner | undefined;
    const found = owner?.[place.name];
    if (owner === undefined || typeof found !== 'function') continue;
    Reflect.set(owner, place.name, createProxy(unwrapped(found) ?? found, place));
  }
}

/**
 * Adapts a permanently proxied function for a `ProxySet`, which then leaves the existing proxy
 * alone and wraps only a function that has replaced it.
 */
export function unlessProxied(place: ProxyTarget): ProxyTarget {
  return { ...place, needsNoProxy: (found) => unwrapped(found) !== undefined };
}

/** Returns the wrapped function if `found` is one of these proxies, and otherwise `undefined`. */
function unwrapped(found: Callback | undefined): Callback | undefined {
  return (found as Owner | undefined)?.[coveredKey];
}

function createProxy(found: Callback, { call, construct, promisified }: ProxyTarget): Callback {
  const known = proxies.get(found);
  if (known !== undefined) return known;
  const proxy: Callback = new Proxy(found, {
    get(target, key, receiver): unknown {
      // A subclass of a proxied class inherits this property, but is not itself a proxy.
      if (key === coveredKey) return receiver === proxy ? target : undefined;
      const simulationContext = key === promisify.custom && simulations() && current();
      if (!simulationContext || !promisified) return Reflect.get(target, key);
      return (...args: unknown[]) => promisified(simulationContext, args, target);
    },
    apply(target, self, args): unknown {
      const simulationContext = simulations() && current();
      return simulationContext
        ? call(simulationContext, args, target)
        : Reflect.apply(target, self, args);
    },
    construct(target, args, subclass): object {
      const simulationContext = simulations() && current();
      const given = simulationContext && construct ? construct(simulationContext, args) : args;
      return Reflect.construct(target, given, subclass === proxy ? target : subclass);
    },
  });
  proxies.set(found, proxy);
  return proxy;
}
