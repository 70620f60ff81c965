/**
 * Randomly shrinks a set of internal limits to tiny values, so that a short simulator run reaches
 * them and exercises the code that handles this. FoundationDB's simulator does the same with its
 * knobs.
 */
import type { Prng } from '../../../base/prng.ts';

/** For each limit, the tiny values that a seed may choose from. */
export type SmallValues<Limits> = { readonly [Name in keyof Limits]: readonly number[] };

/**
 * Each seed picks one of these as the probability that any given limit is tiny. If all limits were
 * tiny, some would mask the others.
 */
const chances = [0, 0.2, 0.5, 0.5, 0.9];

/**
 * Returns `defaults` with a random subset of the limits made tiny; some seeds change none. Each
 * limit has its own fork of `prng`, so adding a limit does not change the values chosen for the
 * others.
 */
export function drawLimits<Limits extends { readonly [Name in keyof Limits]: number }>(
  prng: Prng,
  defaults: Limits,
  small: SmallValues<Limits>,
): Limits {
  const chance = prng.fork('share of small limits').pick(chances);
  const drawn = (Object.keys(defaults) as (keyof Limits & string)[]).map((name) => {
    const values: readonly number[] | undefined = small[name];
    if (!values?.length)
      throw new RangeError(
        `The simulator has no list of small test values for the limit '${name}'.`,
      );
    const own = prng.fork(`limit ${name}`);
    return [name, own.chance(chance) ? own.pick(values) : defaults[name]];
  });
  return Object.fromEntries(drawn) as Limits;
}
