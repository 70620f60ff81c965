/**
 * How the sizes of a node follow from the limit of its store.
 *
 *     limit      keys with their values, leases, locks, custom machines, an import under way
 *     reserve    what calls with `reserveBytes` add to a full store
 *     snapshot   both with padding, and what has limits of its own: sessions, recent changes
 *     memory     the same in slots, the table of the keys, the history, and a reserve for deletes
 */
import { memoryBytesMax } from './memory/memory.js';

const mebi = 2 ** 20;

/** The default limit, and the most that keys and values ever have: 1.75 GiB. */
export const storeBytesDefault: number = 7 * 2 ** 28;
/** Two groups of kept answers, and the evicted names of sessions, at their largest. */
const sessionBytesMax = 384 * mebi;
const keysMax = 2 ** 23;
/** What a key may take in a snapshot beyond what it counts: its padding. */
export const keyPaddingBytes = 14;

/**
 * What a key takes in memory beyond what it counts: its head, its slot in the table, its place in
 * the order, and a reserve for the change that deletes it.
 */
export const keyMemoryBytes = 84;

/** The limit on the bytes of keys and values. */
export interface Quota {
  readonly bytesMax: number;
  /** Each key lowers the limit by so much, and half as much again if it has a lease or a TTL. */
  readonly keyBytes: number;
  /** The keys do not lower it below this. */
  readonly bytesMin: number;
  /** The records of commands have used up their own room, and that of the store. */
  readonly isOverdrawn?: boolean;
}

export const noQuota: Quota = { bytesMax: Number.POSITIVE_INFINITY, keyBytes: 0, bytesMin: 0 };

/** By how much these keys lower a limit. */
export function costOfKeys(
  keyBytes: number,
  keys: { readonly size: number; readonly leased: { readonly size: number } },
): number {
  return keyBytes * (keys.size + keys.leased.size / 2);
}

/** Where each part of the reserve ends, in a store that is full at this size (`commands/reserve.ts`). */
export function reserveOf(
  fullBytes: number,
): Record<'commonBytes' | 'smallBytes' | 'totalBytes', number> {
  const partBytes = Math.floor(fullBytes / 64);
  // The largest `reserveBytes` fits into the reserve of any store.
  const commonBytes = Math.max(mebi, partBytes);
  const restBytes = Math.max(mebi / 8, partBytes);
  return {
    commonBytes,
    smallBytes: commonBytes + Math.floor(restBytes / 2),
    totalBytes: commonBytes + restBytes,
  };
}

/** The bytes of a full store whose reserve is used up. */
export function withReserve(storeBytesMax: number): number {
  return storeBytesMax + reserveOf(storeBytesMax).totalBytes;
}

/**
 * The room that the records of commands have beside a store. It `isTight` under a limit on memory
 * or address space.
 */
export function commandCapacityOf(
  storeBytesMax: number,
  { isTight }: { readonly isTight: boolean },
): number {
  return Math.min(64 * mebi, isTight ? Math.floor(storeBytesMax / 8) : Infinity);
}

/** The room for a snapshot of a full store whose sessions take at most `sessionBytes`. */
export function snapshotBytesFor(
  storeBytesMax: number,
  { sessionBytes = sessionBytesMax }: { readonly sessionBytes?: number } = {},
): number {
  const paddingBytes = Math.min(storeBytesMax, keyPaddingBytes * keysMax);
  // The snapshot of a full store has 1 MiB of changes at most (`snapshot/contents-snapshot.ts`).
  const changesBytes = Math.min(2 * mebi, storeBytesMax);
  return storeBytesMax + paddingBytes + sessionBytes + changesBytes;
}

/** The memory of a full store. */
export function memoryBytesFor(limits: {
  readonly storeBytesMax: number;
  readonly historyBytesMax: number;
}): number {
  const wanted = 4 * limits.storeBytesMax + 2 * limits.historyBytesMax + 32 * mebi;
  return Math.min(memoryBytesMax, mebi * Math.ceil(wanted / mebi));
}
