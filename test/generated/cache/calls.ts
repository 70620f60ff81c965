/** Generates random cache calls and their options. */
import type { Dice, Table } from '../dice.ts';
import { type ValueSpec, valueKinds } from './values.ts';

export interface Context {
  /** The size limit that most cache handles use in this seed. */
  readonly bytesMax: number;
  readonly valueBytesMax: number;
  /**
   * Whether the store has tiny internal limits, so large values and many tags would be too slow.
   */
  readonly isSlow: boolean;
  /** Whether the store is small enough to be filled, and whether it is full now. */
  readonly canFill: boolean;
  readonly isFull: boolean;
  readonly hasHangingLoads: boolean;
}

/** Describes a load function. Without `ms`, it returns synchronously. */
export interface LoadSpec extends ValueSpec {
  readonly ms?: number | 'hangs';
  readonly throws?: boolean;
}

/** Unusual keys and tags. Some would collide under a careless hash, prefix or encoding. */
const oddTexts = [
  ...['', '/', 'k0/', 'state', '"\n\u0000', '\ud800', '\udc00', '\ufffd', '😀'],
  ...['€'.repeat(200), 'x'.repeat(200), 'x'.repeat(201), `${'x'.repeat(3_000)}y`],
];

function textOf(dice: Dice, what: 'k' | 't', counts: readonly number[]): string {
  if (dice.chance(dice.taste(`odd ${what}`, [0, 0.05, 0.4]))) return dice.pick(oddTexts);
  const count = dice.taste(`count of ${what}`, counts);
  return what + Math.floor(count * dice.next() ** 2);
}

const key = (dice: Dice) => textOf(dice, 'k', [1, 2, 4, 4, 12, 60]);
const tag = (dice: Dice) => textOf(dice, 't', [1, 2, 5]);

function value(dice: Dice, { bytesMax, valueBytesMax, isSlow }: Context): ValueSpec {
  const lengthMax = isSlow ? 6_000 : 10 * valueBytesMax;
  const usual = [0, 10, 100, Math.min(bytesMax / 12, 3_000), Math.min(bytesMax / 6, 6_000)];
  const edges = [bytesMax / 4, bytesMax, valueBytesMax, valueBytesMax, 2.5 * valueBytesMax];
  const edge = dice.pick(edges) - dice.pick([0, 100, 200, 300]) * dice.next();
  const rate = dice.taste('large values', [0, 0.1, 0.4]) / (edge > 100_000 ? 10 : 1);
  const length = dice.chance(rate) && edge <= lengthMax ? edge : dice.pick(usual);
  const kind = dice.chance(0.4) ? 'text' : dice.pick(valueKinds);
  return { kind, serial: dice.serial(), length: Math.max(0, Math.floor(length)) };
}

function load(dice: Dice, context: Context): LoadSpec {
  const slow = dice.chance(dice.taste('slow loads', [0, 0.1, 0.4]));
  const ms = dice.pick(slow ? [300, 2_500, 'hangs'] : [undefined, 0, 1, 5, 30, 30]);
  const odd = dice.chance(0.15) && dice.pick([{ throws: true }, { kind: 'undefined' }]);
  return { ...value(dice, context), ...(ms !== undefined && { ms }), ...odd };
}

const ttlMs = (dice: Dice) => dice.pick([1, 20, 400, 3_000, 600_000, Infinity]);

function entryOptions(dice: Dice, { isSlow }: Context): Record<string, unknown> {
  const many = () => Array.from({ length: 128 }, (_, at) => `t${at}`);
  const hasMany = !isSlow && dice.chance(dice.taste('many tags', [0, 0, 0.02]));
  const tags = hasMany ? many() : dice.times([0, 1, 1, 1, 2, 3], () => tag(dice));
  const hasTags = dice.chance(dice.taste('tags', [0, 0.3, 0.9, 0.9]));
  return { ...dice.some({ ttlMs: () => ttlMs(dice) }), ...(hasTags && { tags }) };
}

/** Picks options for a removal. `tx` selects how its transaction continues after the call. */
function changeOptions(dice: Dice): Record<string, unknown> {
  const tx = () => dice.pick(['commits', 'waits', 'repeats', 'throws']);
  return { ...dice.bounds(), ...dice.some({ tx }) };
}

export const cacheCalls: Table<Context> = {
  'cache.get': {
    member: 'Cache.get',
    types: ['CacheCallOptions'],
    weight: 8,
    isVital: true,
    draw: (dice) => ({ args: [key(dice)], options: dice.bounds() }),
  },
  'cache.set': {
    member: 'Cache.set',
    types: ['CacheSetOptions', 'CacheEntryOptions'],
    weight: 8,
    draw: (dice, context) => ({
      args: [key(dice), value(dice, context)],
      options: { ...entryOptions(dice, context), ...dice.bounds() },
    }),
  },
  'cache.getOrLoad': {
    member: 'Cache.getOrLoad',
    types: ['CacheLoadOptions'],
    weight: 12,
    isVital: true,
    draw: (dice, context) => {
      const { signal } = dice.bounds();
      const options = { ...entryOptions(dice, context), ...(signal !== undefined && { signal }) };
      return { args: [key(dice), load(dice, context)], options };
    },
  },
  'cache.delete': {
    member: 'Cache.delete',
    types: ['CacheChangeOptions'],
    weight: 3,
    draw: (dice) => ({ args: [key(dice)], options: changeOptions(dice) }),
  },
  'cache.invalidate': {
    member: 'Cache.invalidate',
    types: ['CacheChangeOptions'],
    weight: 3,
    draw: (dice) => ({
      args: [dice.chance(0.7) ? tag(dice) : dice.times([0, 1, 3], () => tag(dice))],
      options: changeOptions(dice),
    }),
  },
  'cache.clear': {
    member: 'Cache.clear',
    types: ['CacheCallOptions'],
    weight: 0.3,
    draw: (dice) => ({ args: [], options: dice.bounds() }),
  },
  'cache.stats': {
    member: 'Cache.stats',
    types: ['CacheCallOptions'],
    draw: (dice) => ({ args: [], options: dice.bounds() }),
  },
  openCache: {
    member: 'openCache',
    types: ['CacheOptions'],
    weight: 0.6,
    draw: (dice, { bytesMax }) => {
      const factor = dice.chance(dice.taste('bounds', [0, 0.6])) ? dice.pick([0.2, 0.5, 2]) : 1;
      const hasOptions = dice.chance(0.85);
      const options = dice.some({
        ttlMs: () => ttlMs(dice),
        timeoutMs: () => dice.pick([5, 5_000, 12_000]),
        storeWaitMs: () => dice.pick([2, 20, 500, 4_000]),
        loadWaitMs: () => dice.pick([10, 200, 2_000]),
      });
      return {
        // `bytesMax` is required, so it is generated as an argument.
        args: [Math.max(1_024, Math.floor(factor * bytesMax))],
        options: hasOptions ? { ...options, onError: true } : {},
      };
    },
  },
  'cache.endLoads': {
    weight: 3,
    isVital: true,
    draw: (_, { hasHangingLoads }) => (hasHangingLoads ? { args: [] } : undefined),
  },
  'cache.fillStore': {
    draw: (dice, { canFill, isFull }) =>
      canFill && !isFull ? { args: [dice.pick([0, 0, 500, 5_000])] } : undefined,
  },
  'cache.emptyStore': {
    isVital: true,
    draw: (_, { isFull }) => (isFull ? { args: [] } : undefined),
  },
  close: { weight: 0.05, draw: () => ({ args: [] }) },
};
