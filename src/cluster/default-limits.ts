/**
 * Lowers a cluster's default size limits until the cluster fits within the limits of its process.
 *
 * Two process limits apply: the address space (`ulimit -v`, modeled in `address-space.ts`) and the
 * memory of the container or computer (modeled in `memory-limit.ts`). The limits on the store, the
 * log, the history and the calls in flight may be lowered. Options that the application set
 * explicitly are never changed.
 */

import { usableMemoryBytes } from '../base/memory/process-limit.ts';
import type { Omissible } from '../base/options/options.ts';
import { fitToAddressSpace } from './address-space.ts';
import { callBytesOf, type Limits, logBudgetOf, type Sizes, storeBytesOf } from './memory-limit.ts';

/** Upper limits for the defaults, in bytes. An absent field means no limit. */
interface Ceilings {
  readonly storeBytes?: number;
  readonly logBytes?: number;
  readonly historyBytes?: number;
  readonly callBytes?: number;
}

/**
 * Returns `defaults` lowered to fit this process, keeping the options set in `given`. Throws
 * `RAFT_OVERLOADED` if the address space is too small for them.
 */
export function fitToProcess<Options extends Sizes>(
  defaults: Options,
  given: Omissible<Limits>,
): Options {
  const reserved = fitToAddressSpace(defaults, (bytes) =>
    applyCeilings(defaults, given, { storeBytes: bytes, logBytes: bytes, historyBytes: bytes }),
  );
  const bytes = usableMemoryBytes();
  if (bytes === undefined) return reserved;
  const partBytes = logBudgetOf(reserved, bytes);
  const logBytes = reserved.dataDir ? Number.POSITIVE_INFINITY : partBytes;
  const nodes = applyCeilings(reserved, given, { logBytes, historyBytes: partBytes });
  if ((given.storeBytesMax ?? undefined) !== undefined) {
    return applyCeilings(nodes, given, {
      callBytes: callBytesOf(nodes, bytes, nodes.storeBytesMax),
    });
  }
  const ceilings = { storeBytes: storeBytesOf(nodes, bytes), callBytes: callBytesOf(nodes, bytes) };
  const memoryLimit = { bytes, storeBytesMax: nodes.storeBytesMax };
  return { ...applyCeilings(nodes, given, ceilings), memoryLimit };
}

/**
 * Caps each limit that is not set in `given` at its ceiling, and updates the limits derived from
 * it.
 */
function applyCeilings<Options extends Sizes>(
  options: Options,
  given: Omissible<Limits>,
  ceilings: Ceilings,
): Options {
  const { storeBytes = Infinity, logBytes = Infinity } = ceilings;
  const { historyBytes = Infinity, callBytes = Infinity } = ceilings;
  const limit = (name: keyof Limits, bytesMax: number): number =>
    given[name] ?? Math.min(options[name], bytesMax);
  const logBytesMin = Math.max(16 * options.entryBytesMax, 2 * (given.checkpointBytes ?? 0));
  const logBytesMax = limit('logBytesMax', Math.max(logBytesMin, logBytes));
  return {
    ...options,
    storeBytesMax: limit('storeBytesMax', storeBytes),
    logBytesMax,
    checkpointBytes: limit('checkpointBytes', Math.floor(logBytesMax / 4)),
    historyBytesMax: limit('historyBytesMax', Math.max(options.historyBytes, historyBytes)),
    outstandingBytesMax: limit('outstandingBytesMax', callBytes),
  };
}
