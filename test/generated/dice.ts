/**
 * Makes the random choices of a generated program. Each seed favors some methods and options and
 * omits others, so that rare ones are used together (swarm testing).
 */
import { Prng } from '../../src/base/prng.ts';

/** A call as plain data, so that it can be printed, and sent to a process of another release. */
export interface Call {
  readonly method: string;
  readonly args: readonly unknown[];
  readonly options?: Record<string, unknown>;
  /** The calls on the `tx` of a transaction, or on an atomic write. */
  readonly steps?: readonly Call[];
  /** The lock, lease, watch, worker, job or cache that the call opens or works on. */
  readonly handle?: string;
  /** Whether a write with a `withLock` handle is made from within the callback, without `locked`. */
  readonly isInCallback?: boolean;
  /** Identifies the call in its client's events. Later calls have higher numbers. */
  readonly serial?: number;
}

/** Describes how to generate the calls of one method. */
export interface Row<Context> {
  /**
   * The method's name in test/releases/surface.txt. Absent for calls that are internal to the test.
   */
  readonly member?: string;
  /** The public types of its options. */
  readonly types?: readonly string[];
  /** The method's relative frequency. Default 1. */
  readonly weight?: number;
  /** Whether every seed must include the method, because other calls depend on it. */
  readonly isVital?: boolean;
  /** Generates a call, or returns `undefined` if the method makes no sense right now. */
  readonly draw: (dice: Dice, context: Context) => Omit<Call, 'method'> | undefined;
}

export type Table<Context> = Readonly<Record<string, Row<Context>>>;

const optionRates = [0, 0.05, 0.15, 0.3, 0.7];
const methodFactors = [0, 1, 1, 1, 1, 4];

export class Dice extends Prng {
  readonly #tastes = new Map<string, number>();
  readonly #pairs = new Set<string>();
  #serial = 0;

  /** Returns a number that it has not returned before. */
  serial(): number {
    return ++this.#serial;
  }

  /** Picks from the list once, and returns the same choice for this name throughout the seed. */
  taste(name: string, list: readonly number[]): number {
    if (!this.#tastes.has(name)) this.#tastes.set(name, this.pick(list));
    return this.#tastes.get(name);
  }

  /** Picks an item, or returns `undefined` for an empty list. */
  any<T>(list: readonly T[]): T | undefined {
    return list.length > 0 ? this.pick(list) : undefined;
  }

  times<T>(counts: readonly number[], draw: () => T): T[] {
    return Array.from({ length: this.pick(counts) }, draw);
  }

  /** Picks a random subset of these options. The others keep their defaults. */
  some(options: Record<string, () => unknown>): Record<string, unknown> {
    const drawn = Object.entries(options)
      .filter(([name]) => this.chance(this.taste(name, optionRates)))
      .map(([name, draw]) => [name, draw()]);
    return Object.fromEntries(drawn.filter(([, value]) => value !== undefined));
  }

  /** Picks at most one of these mutually exclusive options. */
  one(options: Record<string, () => unknown>): Record<string, unknown> {
    const drawn = this.any(Object.entries(this.some(options)));
    return Object.fromEntries(drawn ? [drawn] : []);
  }

  /**
   * Picks a timeout and a signal. `signal` is the time of the abort, and 0 means before the call.
   */
  bounds(timeout = 'timeoutMs'): Record<string, unknown> {
    return this.some({
      [timeout]: () => this.pick([1, 5, 5_000, 5_000, 12_000]),
      signal: () => this.pick([0, 1, 5, 'never', 'never', 'never']),
    });
  }

  call<Context>(table: Table<Context>, context: Context): Call {
    const rows = Object.entries(table);
    const weights = rows.map(([method, { weight = 1, isVital }]) => {
      const factor = this.taste(`${method}()`, methodFactors);
      return weight * Math.max(factor, isVital ? 1 : 0.02);
    });
    for (;;) {
      let left = this.next() * weights.reduce((sum, weight) => sum + weight);
      let at = 0;
      for (; left > weights[at] && at < rows.length - 1; at += 1) left -= weights[at];
      const [method, row] = rows[at];
      const drawn = row.draw(this, context);
      if (drawn) return { method, ...drawn };
    }
  }

  /**
   * Generates several calls with different preferences, and returns the one with the most pairs of
   * features that no earlier call had (pairwise testing). This combines rare steps and options in
   * one call.
   */
  newestCall<Context>(table: Table<Context>, context: Context): Call {
    const candidates = Array.from({ length: 12 }, () => {
      this.#tastes.clear();
      const call = this.call(table, context);
      return { call, pairs: pairsOf(call).filter((pair) => !this.#pairs.has(pair)) };
    });
    const best = candidates.reduce((one, other) =>
      other.pairs.length > one.pairs.length ? other : one,
    );
    for (const pair of best.pairs) this.#pairs.add(pair);
    return best.call;
  }
}

/** Returns the options' names in the form of test/releases/surface.txt, such as `once.key`. */
export function pathsOf(options: object = {}): string[] {
  return Object.entries(options).flatMap(([name, value]) => [
    name,
    ...(name === 'once' && typeof value === 'object'
      ? pathsOf(value).map((own) => `once.${own}`)
      : []),
  ]);
}

function pairsOf({ method, options, steps = [] }: Call): string[] {
  const ofSteps = steps.flatMap((step) =>
    ['', ...pathsOf(step.options)].map((path) => `${step.method}.${path}`),
  );
  const features = [...new Set(['', ...pathsOf(options), ...ofSteps])].sort();
  return features.flatMap((one, at) =>
    features.slice(at).map((other) => `${method} ${one} ${other}`),
  );
}
