/**
 * Lowers the defaults of a cluster until it fits into its process. `reservation.ts` says what fits
 * into the address space, and `memory-limit.ts` what fits into the memory.
 */
import { memoryLimitBytes } from '../base/memory/process-limit.js';
import { callBytesOf, type Limits, partBytesOf, type Sizes, storeBytesOf } from './memory-limit.js';
import { withinAddressSpace } from './reservation.js';

/** The most that a default may be. */
interface Ceilings {
  readonly storeBytes?: number;
  readonly logBytes?: number;
  readonly historyBytes?: number;
  readonly callBytes?: number;
}

/** The `given` options stay. Throws `RAFT_OVERLOADED` if the address space is too small for them. */
export function withinProcess<Options extends Sizes>(
  defaults: Options,
  given: Partial<Limits>,
): Options {
  const reserved = withinAddressSpace(defaults, (bytes) =>
    lowered(defaults, given, { storeBytes: bytes, logBytes: bytes, historyBytes: bytes }),
  );
  const bytes = memoryLimitBytes();
  if (bytes === undefined) return reserved;
  const partBytes = partBytesOf(reserved, bytes);
  const logBytes = reserved.dataDir ? Number.POSITIVE_INFINITY : partBytes;
  const nodes = lowered(reserved, given, { logBytes, historyBytes: partBytes });
  if ((given.storeBytesMax ?? given.snapshotBytesMax ?? undefined) !== undefined) {
    return lowered(nodes, given, { callBytes: callBytesOf(nodes, bytes, nodes.storeBytesMax) });
  }
  const ceilings = { storeBytes: storeBytesOf(nodes, bytes), callBytes: callBytesOf(nodes, bytes) };
  const memoryLimit = { bytes, storeBytesMax: nodes.storeBytesMax };
  return { ...lowered(nodes, given, ceilings), memoryLimit };
}

function lowered<Options extends Sizes>(
  options: Options,
  given: Partial<Limits>,
  ceilings: Ceilings,
): Options {
  const { storeBytes = Infinity, logBytes = Infinity } = ceilings;
  const { historyBytes = Infinity, callBytes = Infinity } = ceilings;
  const limit = (name: keyof Limits, bytesMax: number): number =>
    given[name] ?? Math.min(options[name], bytesMax);
  const storeBytesMax = limit('storeBytesMax', storeBytes);
  const logBytesMin = Math.max(16 * options.entryBytesMax, 2 * (given.checkpointBytes ?? 0));
  const logBytesMax = limit('logBytesMax', Math.max(logBytesMin, logBytes));
  return {
    ...options,
    storeBytesMax,
    snapshotBytesMax: storeBytesMax,
    logBytesMax,
    checkpointBytes: limit('checkpointBytes', Math.floor(logBytesMax / 4)),
    historyBytesMax: limit('historyBytesMax', Math.max(options.historyBytes, historyBytes)),
    outstandingBytesMax: limit('outstandingBytesMax', callBytes),
  };
}
