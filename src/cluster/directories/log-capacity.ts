/**
 * Computes how large the nodes' logs, and the ring buffers between them, must be for this run.
 *
 * The options `entryBytesMax` and `logBytesMax` may be lower than when the stored entries were
 * written. Those entries must still be loaded and sent to lagging nodes, so the capacity is raised
 * to fit them.
 */

import { tryOrUndefined } from '../../base/errors.ts';
import type { Identity } from '../../storage/descriptions.ts';
import { readOnlyFileSystem as fs } from '../../storage/file-system/file-system.ts';
import { recoverWal } from '../../storage/wal/wal-recovery.ts';
import type { ResolvedOptions } from '../options.ts';

export type LogCapacity = Pick<ResolvedOptions, 'entryBytesMax' | 'logBytesMax'>;

/** The capacity assumed for a directory that records none. */
const standard: LogCapacity = { entryBytesMax: 2 ** 20, logBytesMax: 2 ** 28 };
/**
 * The number of maximum-size entries that a log must have space for, as option validation also
 * requires.
 */
const entriesMin = 16;

/**
 * Returns the required capacity. Writes nothing, and scans the logs only if the options may not
 * cover the capacity of the last start.
 */
export function logCapacityOf(options: ResolvedOptions): LogCapacity {
  const directories = Object.values(options.dataDir ?? {});
  let { entryBytesMax, logBytesMax } = options;
  const known = options.layout?.known ?? [];
  if (known.every(({ identity }) => hadCapacity(identity, options))) {
    return { entryBytesMax, logBytesMax };
  }
  for (const directory of directories) {
    const wal = tryOrUndefined(() => recoverWal(fs, directory));
    if (wal === undefined) continue;
    let heldBytes = 0;
    for (const { index, byteLength } of wal.rows) {
      if (index < wal.bounds.firstIndex) continue;
      entryBytesMax = Math.max(entryBytesMax, byteLength);
      heldBytes += byteLength;
    }
    logBytesMax = Math.max(logBytesMax, heldBytes + entriesMin * entryBytesMax);
  }
  return { entryBytesMax, logBytesMax };
}

/** Whether a node's last start used the same maximum entry size and a log no larger than now. */
function hadCapacity(identity: Identity, { entryBytesMax, logBytesMax }: LogCapacity): boolean {
  const { capacity, limits } = identity;
  const last = { ...standard, ...limits, ...capacity };
  return last.entryBytesMax === entryBytesMax && last.logBytesMax <= logBytesMax;
}
