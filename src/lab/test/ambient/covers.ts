/**
 * Puts covers over global functions, and takes them off again.
 *
 * A cover is a proxy of the function that it finds, be it real or the fake of a test. Only a call
 * from simulated code goes elsewhere. So a cover that somebody keeps, or puts back, does no harm.
 */
import { promisify } from 'node:util';
import { coveredKey, simulations } from '../../../base/time/real-timers.js';
import { current, type SimulationContext } from './context.js';
import type { Callback } from './timers.js';

/** Where a function is, and what simulated code gets instead. */
export interface Place {
  /** Fake timers replace some owners, too. */
  readonly owner: () => object | undefined;
  readonly name: string;
  readonly call: (
    simulationContext: SimulationContext,
    args: unknown[],
    covered: Callback,
  ) => unknown;
  /** For a class: the arguments that its constructor gets. */
  readonly construct?: (simulationContext: SimulationContext, args: unknown[]) => unknown[];
  /** What `util.promisify` makes of it. */
  readonly promisified?: Place['call'];
  /** Whether this function can stay as it is. */
  readonly isFine?: (found: Callback) => boolean;
}

type Owner = Record<string | symbol, Callback | undefined>;

interface Placed {
  readonly owner: Owner;
  readonly name: string;
  readonly isOwn: boolean;
}

const coverOf = new WeakMap<Callback, Callback>();

export class CoverSet {
  readonly #places: readonly Place[];
  /** What each place had at the last look. */
  #seen: unknown[] = [];
  #placed: Placed[] = [];

  constructor(places: readonly Place[]) {
    this.#places = places;
  }

  /** Covers what has none, or has lost it. Cheap if nothing has changed. */
  put(): void {
    for (let index = 0; index < this.#places.length; index += 1) {
      const place = this.#places[index] as Place;
      const owner = place.owner() as Owner | undefined;
      const found = owner?.[place.name];
      if (found === this.#seen[index] || owner === undefined) continue;
      if (typeof found === 'function' && !place.isFine?.(found)) {
        this.#placed.push({ owner, name: place.name, isOwn: Object.hasOwn(owner, place.name) });
        if (!covered(found)) Reflect.set(owner, place.name, cover(found, place));
      }
      this.#seen[index] = owner[place.name];
    }
  }

  /** What a test has put there meanwhile stays. */
  remove(): void {
    if (this.#placed.length === 0) return;
    for (const { owner, name, isOwn } of this.#placed) {
      const original = covered(owner[name]);
      if (original === undefined) continue;
      if (!isOwn) Reflect.deleteProperty(owner, name);
      if (owner[name] !== original) Reflect.set(owner, name, original);
    }
    this.#placed = [];
    this.#seen = [];
  }
}

/** Replaces the covers of other copies of balsa. Under Jest, they belong to an earlier test file. */
export function coverForGood(places: readonly Place[]): void {
  for (const place of places) {
    const owner = place.owner() as Owner | undefined;
    const found = owner?.[place.name];
    if (owner === undefined || typeof found !== 'function') continue;
    Reflect.set(owner, place.name, cover(covered(found) ?? found, place));
  }
}

/** For a set that is to leave such a cover alone, and to cover only what has replaced it. */
export function unlessCovered(place: Place): Place {
  return { ...place, isFine: (found) => covered(found) !== undefined };
}

/** What is under `found`, if that is a cover. */
function covered(found: Callback | undefined): Callback | undefined {
  return (found as Owner | undefined)?.[coveredKey];
}

function cover(found: Callback, { call, construct, promisified }: Place): Callback {
  const known = coverOf.get(found);
  if (known !== undefined) return known;
  const proxy: Callback = new Proxy(found, {
    get(target, key, receiver): unknown {
      // A subclass inherits from the cover, but is none.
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
  coverOf.set(found, proxy);
  return proxy;
}
