/** Checks the disk faults that a caller asks for. */
import {
  checkOptions,
  decimal,
  invalidOption,
  type OptionTable,
  optional,
  whole,
} from '../../base/options/options.js';
import type { DiskFaults } from '../../storage/file-system/faulty.js';

export type { DiskFaults };

const chance = optional(decimal({ min: 0, max: 1 }));

export const diskFaultOptions: OptionTable<DiskFaults> = {
  // Each disk has its own seed, counted from this one.
  seed: optional(whole({ min: 0, max: 2 ** 32 - 1 })),
  errorChance: chance,
  fullChance: chance,
  freeBytes: optional(whole({ min: 0 })),
  flipChance: chance,
  misdirectChance: chance,
  silentMax: optional(whole({ min: 0 })),
  stallChance: chance,
  stallMs: optional(decimal({ min: 0, max: 86_400_000 })),
};

/** Options that have no effect without one of some others. */
const companions: readonly (readonly [keyof DiskFaults, readonly (keyof DiskFaults)[]])[] = [
  ['stallChance', ['stallMs']],
  ['stallMs', ['stallChance']],
  ['silentMax', ['flipChance', 'misdirectChance']],
];

/** Returns valid faults. Throws `RAFT_INVALID_OPTION` for others. */
export function checkFaults(faults: DiskFaults): DiskFaults {
  const checked = checkOptions(diskFaultOptions, faults, 'faults');
  const { seed: _, ...effects } = checked;
  const [named] = Object.keys(faults).filter((name) => name !== 'seed');
  if (named !== undefined && Object.values(effects).every((value) => value === undefined)) {
    throw invalidOption(`faults.${named}`, 'is undefined', 'a number, or {} to repair the disk');
  }
  for (const [name, partners] of companions) {
    if (!checked[name] || partners.some((partner) => checked[partner] !== undefined)) continue;
    throw invalidOption(`faults.${name}`, 'does nothing alone', `also ${partners.join(' or ')}`);
  }
  return checked;
}
