/** Makes internal bounds tiny, so that a short run meets them. FoundationDB does so with its knobs. */
import type { Prng } from '../../../base/prng.js';

/** For each bound, the tiny values that a seed may give it. */
export type SmallValues<Limits> = { readonly [Name in keyof Limits]: readonly number[] };

/** A seed takes one of these as the chance of each bound. With all tiny, some hide the others. */
const chances = [0, 0.2, 0.5, 0.5, 0.9];

/**
 * Returns the defaults with some bounds made tiny. Some seeds change none. Each bound has its own
 * fork of `prng`, so a new bound does not change the values of the others.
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
