/** Generates random calls of custom state machines. */
import type { Dice, Table } from '../dice.ts';

export const machineNames = ['money', 'points'];
export const valueBytesMax = 2 ** 15;

export interface MachineContext {
  readonly nodes: readonly string[];
}

function argumentOf(dice: Dice) {
  const long = [5_000, valueBytesMax - 200, valueBytesMax];
  return {
    id: dice.serial(),
    chars: 0,
    ...dice.some({ chars: () => dice.pick(long) }),
    throws: dice.chance(0.08),
  };
}

function onceOf(dice: Dice, id: number, machine: string) {
  // Most idempotency keys recur for a while, and a few recur forever.
  const number = dice.pick([1, 2 + (id >> 3), 2 + (id >> 2), 2 + (id >> 4)]);
  if (dice.chance(0.15)) return { session: machine, serial: number };
  const key = `order/${number}`;
  const options = dice.some({
    ttlMs: () => dice.pick([50, 2_000, 600_000]),
    onRepeat: () => true,
  });
  // Commands are unique, so most calls need the same fingerprint in order to count as retries.
  const fingerprint = dice.pick(['one', 'one', 'one', 'one', 'other', undefined]);
  return dice.chance(0.15) ? key : { key, ...options, ...(fingerprint && { fingerprint }) };
}

export const machineCalls: Table<MachineContext> = {
  'machine.submit': {
    member: 'MachineClient.submit',
    types: ['WriteOptions'],
    weight: 4,
    isVital: true,
    draw: (dice, context) => {
      const [command, handle] = [argumentOf(dice), dice.pick(machineNames)];
      const once =
        dice.chance(dice.taste('keyed', [0.2, 0.5, 0.9])) && onceOf(dice, command.id, handle);
      const options = {
        ...dice.bounds(),
        ...dice.some({ node: () => dice.any(context.nodes) }),
        ...(once && { once }),
        ...(dice.chance(0.02) && { lock: [] }),
      };
      return { handle, args: [command], options };
    },
  },
  'machine.query': {
    member: 'MachineClient.query',
    types: ['ReadOptions'],
    isVital: true,
    draw: (dice, context) => ({
      handle: dice.pick(machineNames),
      args: [argumentOf(dice)],
      options: {
        ...dice.bounds(),
        ...dice.some({
          node: () => dice.any(context.nodes),
          consistency: () => dice.pick(['linearizable', 'lease', 'stale']),
          revision: () => 1,
        }),
      },
    }),
  },
};
