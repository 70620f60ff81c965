/** Makes internal bounds tiny, so that a short run meets them. FoundationDB does so with its knobs. */
import type { Prng } from '../../../prng.js';

/** For each bound, the tiny values that a seed may give it. */
export type SmallValues<Limits> = { readonly [Name in keyof Limits]: readonly number[] };

/** A seed takes one of these as the chance of each bound. With all tiny, some hide the others. */
const chances = [0, 0.2, 0.5, 0.5, 0.9];

/**
 * `defaults`, of which a random subset is tiny, or none. It forks `prng` by the name of each bound
 * and draws nothing from it, so a new bound changes no other.
 */
export function drawLimits<Limits extends { readonly [Name in keyof Limits]: number }>(
  prng: Prng,
  defaults: Limits,
  small: SmallValues<Limits>,
): Limits {
  const chance = prng.fork('share of small limits').pick(chances);
  const drawn = (Object.keys(defaults) as (keyof Limits & string)[]).map((name) => {
    const values: readonly number[] | undefined = small[name];
    if (!values?.length) throw new RangeError(`the limit ${name} has no small values`);
    const own = prng.fork(`limit ${name}`);
    return [name, own.chance(chance) ? own.pick(values) : defaults[name]];
  });
  return Object.fromEntries(drawn) as Limits;
}
