/**
 * Generates races between a running load and a change to its key, which independent random calls
 * seldom produce. Each round runs the next step of the race in addition to its other calls.
 */
import type { Call, Dice } from '../dice.ts';
import { names } from '../rounds.ts';

/** Calls that start at the same time, each with the name of its client. */
export type Step = readonly (readonly [string, Call])[];

export function drawRace(dice: Dice, bytesMax: number): Step[] {
  const [loader, changer] = [dice.pick(names), dice.pick(names)];
  const key = `r${dice.serial()}`;
  const options = { tags: [key] };
  const value = (more = {}) => ({ kind: 'text', serial: dice.serial(), length: 10, ...more });
  const call = (method: string, args: unknown[], own = {}) => ({ method, args, options: own });
  const load = (ms: number | 'hangs') => call('cache.getOrLoad', [key, value({ ms })], options);
  const impatient = call('openCache', [bytesMax], {
    storeWaitMs: 40,
    loadWaitMs: 10,
    onError: true,
  });
  const change = dice.pick([
    call('cache.delete', [key], dice.pick([{}, { tx: 'repeats' }])),
    call('cache.invalidate', [key], dice.pick([{}, { tx: 'waits' }])),
    call('cache.invalidate', [key]),
    call('cache.set', [key, value()]),
  ]);
  const rivals = dice.pick([[], [loader], names]).map((name) => [name, load('hangs')]);
  const next = dice.pick([load(1), call('cache.set', [`${key}/`, value()], options)]);
  return [
    [...(dice.chance(0.15) ? [[loader, impatient]] : []), [loader, load('hangs')], ...rivals],
    [[changer, change]],
    [[loader, next]],
    names.map((name) => [name, call('cache.endLoads', [])]),
    [[dice.pick(names), call('cache.get', [key])]],
  ];
}
