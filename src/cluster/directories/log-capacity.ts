/**
 * What the logs and links of a run must be able to hold. Options may be lower than those under
 * which the stored entries were written, and a node that lags must still get these entries.
 */

import { orNothing } from '../../base/errors.js';
import type { Identity } from '../../storage/descriptions.js';
import { readOnlyFileSystem as fs } from '../../storage/file-system/file-system.js';
import { recoverWal } from '../../storage/wal/wal-recovery.js';
import type { ResolvedOptions } from '../options.js';

export type LogCapacity = Pick<ResolvedOptions, 'entryBytesMax' | 'logBytesMax'>;

/** That of a directory which records nothing else. */
const standard: LogCapacity = { entryBytesMax: 2 ** 20, logBytesMax: 2 ** 28 };
/** Entries of the largest size for which a log has room, as the options require. */
const entriesMin = 16;

/** It only looks, and reads the logs only if the capacity is not that of the last start. */
export function logCapacityOf(options: ResolvedOptions): LogCapacity {
  const directories = Object.values(options.dataDir ?? {});
  let { entryBytesMax, logBytesMax } = options;
  const known = options.layout?.known ?? [];
  if (known.every(({ identity }) => hadCapacity(identity, options))) {
    return { entryBytesMax, logBytesMax };
  }
  for (const directory of directories) {
    const wal = orNothing(() => recoverWal(fs, directory));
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

function hadCapacity(identity: Identity, { entryBytesMax, logBytesMax }: LogCapacity): boolean {
  const { capacity, limits } = identity;
  const last = { ...standard, ...limits, ...capacity };
  return last.entryBytesMax === entryBytesMax && last.logBytesMax <= logBytesMax;
}
