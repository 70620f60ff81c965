/**
 * Derives the sizes that a node must provide for from the store's size limit (`storeBytesMax`).
 *
 *     limit      keys and values, leases, locks, custom state machines, an import in progress
 *     reserve    headroom above the limit, which only calls with `reserveBytes` may use
 *     snapshot   both with padding, plus data with separate limits: sessions, recent changes
 *     memory     the same in allocator slots, the hash table, the history, and space for deletes
 *
 * The file also defines `Quota`, the form in which the leader writes the limit to the log.
 */
import { memoryBytesMax } from './memory/memory.ts';

const mebi = 2 ** 20;

/** The default size limit, and the hard maximum for keys and values: 1.75 GiB. */
export const storeBytesDefault: number = 7 * 2 ** 28;
/**
 * The most that client sessions can take: the cached responses of named and of anonymous sessions,
 * and the names of evicted sessions.
 */
const sessionBytesMax = 384 * mebi;
const keysMax = 2 ** 23;
/** The most padding that a key takes in a snapshot, beyond the bytes counted against the limit. */
export const keyPaddingBytes = 14;

/**
 * The memory overhead of a key, beyond the bytes counted against the limit: its header, its hash
 * table slot, its place in the sorted index, and space for the change that deletes it.
 */
export const keyMemoryBytes = 84;

/** The limit on the bytes of keys and values. */
export interface Quota {
  readonly bytesMax: number;
  /**
   * Each key lowers the limit by this many bytes, or 1.5 times as many if it has a lease or TTL.
   */
  readonly keyBytes: number;
  /** The per-key overhead never lowers the limit below this value. */
  readonly bytesMin: number;
  /**
   * True if the idempotency records of custom state machine commands have used up both their
   * separate allowance (`commandRecordAllowanceOf`) and the store's own space.
   */
  readonly isOverdrawn?: boolean;
}

export const noQuota: Quota = { bytesMax: Number.POSITIVE_INFINITY, keyBytes: 0, bytesMin: 0 };

/** Returns the number of bytes by which these keys lower a limit. See `Quota.keyBytes`. */
export function keyOverheadOf(
  keyBytes: number,
  keys: { readonly size: number; readonly leased: { readonly size: number } },
): number {
  return keyBytes * (keys.size + keys.leased.size / 2);
}

/**
 * Returns where each of the three parts of the reserved space ends, counted from its start, for a
 * store that is full at `fullBytes`. `commands/reserve.ts` explains the parts.
 */
export function reserveOf(
  fullBytes: number,
): Record<'commonBytes' | 'smallBytes' | 'totalBytes', number> {
  const partBytes = Math.floor(fullBytes / 64);
  // The 1 MiB minimum ensures that the largest allowed `reserveBytes` fits in any store.
  const commonBytes = Math.max(mebi, partBytes);
  const restBytes = Math.max(mebi / 8, partBytes);
  return {
    commonBytes,
    smallBytes: commonBytes + Math.floor(restBytes / 2),
    totalBytes: commonBytes + restBytes,
  };
}

/** Returns the size of a full store that has also used up its reserved space. */
export function withReserve(storeBytesMax: number): number {
  return storeBytesMax + reserveOf(storeBytesMax).totalBytes;
}

/**
 * Returns the separate allowance, on top of the store's limit, for the idempotency records of
 * custom state machine commands. `isTight` means that the process has a limit on memory or address
 * space.
 */
export function commandRecordAllowanceOf(
  storeBytesMax: number,
  { isTight }: { readonly isTight: boolean },
): number {
  return Math.min(64 * mebi, isTight ? Math.floor(storeBytesMax / 8) : Infinity);
}

/**
 * Returns the space needed for a snapshot of a full store whose sessions take at most
 * `sessionBytes`.
 */
export function snapshotBytesFor(
  storeBytesMax: number,
  { sessionBytes = sessionBytesMax }: { readonly sessionBytes?: number } = {},
): number {
  const paddingBytes = Math.min(storeBytesMax, keyPaddingBytes * keysMax);
  // The snapshot of a full store includes at most 1 MiB of history
  // (`snapshot/contents-snapshot.ts`).
  const changesBytes = Math.min(2 * mebi, storeBytesMax);
  return storeBytesMax + paddingBytes + sessionBytes + changesBytes;
}

/** Returns the amount of memory to reserve so that the store can fill up to its limit. */
export function memoryBytesFor(limits: {
  readonly storeBytesMax: number;
  readonly historyBytesMax: number;
}): number {
  const wanted = 4 * limits.storeBytesMax + 2 * limits.historyBytesMax + 32 * mebi;
  return Math.min(memoryBytesMax, mebi * Math.ceil(wanted / mebi));
}
