/**
 * Creates the simulated disk of one node, of the kind that the scenario's options select: a
 * `FileDisk` if they have `disk`, a `BlockingDisk` if they have `hasBlockingDisk`, and otherwise a
 * `MemoryDisk`.
 */

import type { Prng } from '../../../base/prng.ts';
import { boundsOf } from '../bounds.ts';
import type { Report } from '../checks/cluster-history.ts';
import { diskSizesOf, type ScenarioOptions } from '../scenario.ts';
import type { VirtualTime } from '../virtual-time.ts';
import { BlockingDisk } from './blocking-disk.ts';
import { type Disk, MemoryDisk } from './disk.ts';
import { FileDisk } from './file-disk.ts';
import type { StorageObserver } from './storage-incarnation.ts';

export interface DiskParts {
  readonly nodeId: string;
  readonly time: VirtualTime;
  /** The source of this disk's random delays and faults. */
  readonly prng: Prng;
  readonly watch: StorageObserver;
  /** Reports an invariant violation. */
  readonly report: Report;
}

export function createDisk(options: ScenarioOptions, parts: DiskParts): Disk {
  const { nodeId, time, prng, watch, report } = parts;
  const { minMs, maxMs } = options.syncMs ?? { minMs: 0, maxMs: 0 };
  const sizes = diskSizesOf(options);
  if (options.disk !== undefined) {
    const bounds = boundsOf(options);
    return new FileDisk({ nodeId, sizes, bounds, ...options.disk, watch, prng, report });
  }
  const DiskClass = options.hasBlockingDisk ? BlockingDisk : MemoryDisk;
  return new DiskClass({
    sizes,
    time,
    watch,
    isDelayed: options.syncMs !== undefined,
    drawSyncMs: () => minMs + (maxMs - minMs) * prng.next(),
    drawKept: (writes) => prng.int(0, writes),
  });
}
