/**
 * Validates the argument of `Cluster.disk`, which injects faults such as I/O errors, flipped bits
 * and stalls into the disks of nodes. Besides checking ranges, it rejects combinations that would
 * have no effect.
 */
import {
  checkOptions,
  decimal,
  integer,
  type OptionTable,
  optional,
  optionError,
} from '../../base/options/options.ts';
import type { DiskFaults } from '../../storage/file-system/faulty.ts';

export type { DiskFaults };

const probability = optional(decimal({ min: 0, max: 1 }));

export const diskFaultOptions: OptionTable<DiskFaults> = {
  // Each disk gets its own seed, counting up from this one.
  seed: optional(integer({ min: 0, max: 2 ** 32 - 1 })),
  errorChance: probability,
  fullChance: probability,
  freeBytes: optional(integer({ min: 0 })),
  flipChance: probability,
  misdirectChance: probability,
  // The maximum number of silent faults, which are flipped bits and misdirected writes.
  silentMax: optional(integer({ min: 0 })),
  stallChance: probability,
  stallMs: optional(decimal({ min: 0, max: 86_400_000 })),
};

/**
 * Pairs of an option and its partners. The option has no effect unless one of the partners is set.
 */
const companions: readonly (readonly [keyof DiskFaults, readonly (keyof DiskFaults)[]])[] = [
  ['stallChance', ['stallMs']],
  ['stallMs', ['stallChance']],
  ['silentMax', ['flipChance', 'misdirectChance']],
];

/** Returns the validated faults. Throws `RAFT_INVALID_OPTION`. */
export function checkFaults(faults: DiskFaults): DiskFaults {
  const checked = checkOptions(diskFaultOptions, faults, 'faults');
  const { seed: _, ...effects } = checked;
  const [named] = Object.keys(faults).filter((name) => name !== 'seed');
  if (named !== undefined && Object.values(effects).every((value) => value === undefined)) {
    throw optionError(
      `faults.${named}`,
      `'faults.${named}' is undefined, so no fault would be injected. Set it to a number, or ` +
        'pass {} to repair the disk.',
    );
  }
  for (const [name, partners] of companions) {
    if (!checked[name] || partners.some((partner) => checked[partner] !== undefined)) continue;
    const needed = partners.map((partner) => `'${partner}'`).join(' or ');
    throw optionError(
      `faults.${name}`,
      `The disk fault '${name}' has no effect unless you also set ${needed}.`,
    );
  }
  return checked;
}
