/**
 * The injection points of `simulate`: the events at which a random fault may begin. Every store
 * call is one. So are a client's first look at the wall clock and the application's first TTL.
 *
 * Points are grouped into kinds. Two calls are of the same kind if they come from the same place in
 * the source and use similar keys. Faults are aimed at kinds, so that a line that runs once, after
 * a thousand writes, gets as much attention as the loop before it.
 */
import { type BegunCall, keyPrefixOf } from '../calls/call.js';
import type { CallTraits } from '../calls/call-traits.js';

/** An event at which a random fault may begin. */
export interface InjectionPoint {
  /** An id that stays the same when the seed is rerun with fewer faults. */
  readonly id: string;
  readonly client: string;
  readonly kind: string;
  /** 1 for the first point of its kind in the run, 2 for the second, and so on. */
  readonly rank: number;
  readonly subject: CallTraits | 'wall clock' | 'first TTL';
}

/** The number of key prefixes that are told apart for one place in the source. */
const prefixesMax = 8;

export class InjectionPoints {
  /** The number of points so far, by kind, and by client and kind. */
  readonly #counts = new Map<string, number>();
  /** The key prefixes that each place in the source has used. */
  readonly #prefixes = new Map<string, Set<string>>();

  /** Counts an injection point of a client, and returns it. */
  next(client: string, kind: string, subject: InjectionPoint['subject']): InjectionPoint {
    const own = `${client}\n${kind}`;
    return { id: `${own} ${this.#count(own)}`, client, kind, rank: this.#count(kind), subject };
  }

  /**
   * Returns the kind of a call. An application may make all its calls through one function, so the
   * start of the key counts as well as the place.
   */
  kindOf(call: BegunCall): string {
    const place = `${call.method} ${call.site.id} ${call.outer?.site.id ?? ''}`;
    const prefixes = this.#prefixes.get(place) ?? new Set();
    this.#prefixes.set(place, prefixes);
    const prefix = keyPrefixOf(call);
    if (prefixes.size < prefixesMax) prefixes.add(prefix);
    return prefixes.has(prefix) ? `${place} ${prefix}` : place;
  }

  #count(name: string): number {
    const count = (this.#counts.get(name) ?? 0) + 1;
    this.#counts.set(name, count);
    return count;
  }
}
