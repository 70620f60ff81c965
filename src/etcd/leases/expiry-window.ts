/**
 * Stores the expiry time of keys with a TTL in the id of their etcd lease, which the client may
 * choose. Every key carries its lease id, so any client can tell that a key has expired, however
 * late etcd deletes it. The values stay as they are, and a write that keeps a key's lease also
 * keeps its expiry time, even if it comes from an earlier release or another program.
 *
 * Keys share leases, so an id holds a short _window_ that contains the expiry times of all its
 * keys. A key is _due_ once its window has begun, and has certainly expired once it has ended.
 *
 * Time is divided into _blocks_ of 256 ms. Half of a block's ids belong to the window that is the
 * whole block, so that any realistic number of leases can have one deadline. The other half belong
 * to the narrower windows that begin in the block.
 *
 *     | 0 | 7 bits, all 1 | 8: block, high | 01 | 24: block, low | 1 | 21: serial                   |
 *     | 0 | 7 bits, all 1 | 8: block, high | 01 | 24: block, low | 0 | 8: ms | 2: width | 11: serial |
 *
 * Blocks and milliseconds count backwards, so an earlier window has a higher id, and practically
 * all ids without a window are lower than those that are due. One comparison in a transaction can
 * therefore require that a key is not due (`firstDueId`). A higher id without a due window, such as
 * any id of layout version 1, fails that comparison too, and only costs further requests.
 *
 * etcd builds its own ids from 15 bits of the member id and 40 bits of the member's start time.
 * Those 40 bits don't begin with 01 from April 2022 to 2048, so the ids can't be confused.
 */
import type { LeaseId } from '../../api/store.ts';

/** A period of wall clock time, in milliseconds since 1970. */
export interface ExpiryWindow {
  readonly fromMs: number;
  readonly toMs: number;
}

const blockMs = 256;
/** The widths that a window can have. Their indexes are stored in lease ids. */
export const widthsMs: readonly [number, ...number[]] = [4, 16, 64, blockMs];
/** A window is at most this fraction of a TTL, unless it is at most `busyWidthMsMin` wide. */
const widthPart = 1 / 15;
/**
 * The minimum width under load. With narrower windows, four busy stores would grant leases faster
 * than etcd expires them.
 */
const busyWidthMsMin = 16;

/** Ids count the time that is left until this millisecond, in November 2058. */
const lastMs = Date.UTC(2024, 0) + 2 ** 40 - 1;
/** An earlier window, before February 20, 2024, would have an id of layout version 1. */
const firstMs = Date.UTC(2024, 0) + 2 ** 32;
const pattern = /^7f[\da-f]{2}[4-7][\da-f]{11}$/;
const markerBit = 2 ** 46;
const idsPerBlock = 2 ** 22;
const blocksPerPrefix = markerBit / idsPerBlock;
/** The number of ids for a whole block, which is also the bit that marks them. */
export const serials: number = idsPerBlock / 2;
const idsPerMs = serials / blockMs;
const narrowSerials = idsPerMs / widthsMs.length;

/** Returns the width of the widest window that a key with this TTL may share. */
export function widthFor(ttlMs: number): number {
  const widthMs = widthsMs.findLast((one) => one <= ttlMs * widthPart) ?? 0;
  return Math.max(busyWidthMsMin, widthMs);
}

/** Returns the latest window of a given width that contains a wall clock time. */
export function windowAround(wallMs: number, widthMs: number): ExpiryWindow {
  const stepMs = widthMs === blockMs ? blockMs : 1;
  const fromMs = Math.floor(wallMs / stepMs) * stepMs;
  return { fromMs, toMs: fromMs + widthMs };
}

/**
 * Returns one of the lease ids for a window from `windowAround`, or `undefined` if the window is
 * outside the years that an id can hold. `serial` is below `serials`, and distinguishes leases with
 * the same window.
 */
export function leaseIdOf({ fromMs, toMs }: ExpiryWindow, serial: number): LeaseId | undefined {
  if (fromMs < firstMs || fromMs > lastMs) return undefined;
  // The ids of a whole block come right after those of its first millisecond.
  if (toMs - fromMs === blockMs) return idAt(fromMs, idsPerMs + serial);
  return idAt(fromMs, widthsMs.indexOf(toMs - fromMs) * narrowSerials + (serial % narrowSerials));
}

/** Returns the window in a lease id, or `undefined` if only etcd knows when that lease expires. */
export function windowOf(id: LeaseId): ExpiryWindow | undefined {
  if (!pattern.test(id)) return undefined;
  const high = Number.parseInt(id.slice(2, 4), 16);
  const low = Number.parseInt(id.slice(4), 16) - markerBit;
  // Layout version 1 has 40 bits for the milliseconds, 2 for the width and 4 for the serial.
  if (high === 0xff) return windowAt(Math.floor(low / 64), Math.floor(low / 16));
  const blocksMs = (high * blocksPerPrefix + Math.floor(low / idsPerBlock)) * blockMs;
  const rest = low % idsPerBlock;
  if (rest >= serials) return windowAt(blocksMs + blockMs - 1, widthsMs.indexOf(blockMs));
  return windowAt(blocksMs + Math.floor(rest / idsPerMs), Math.floor(rest / narrowSerials));
}

/** Returns the lowest id of a lease whose keys are due at a wall clock time. */
export function firstDueId(wallMs: number): LeaseId {
  return idAt(Math.min(lastMs, Math.max(firstMs - 1, Math.floor(wallMs))), 0);
}

/** Returns the window that begins `leftMs` before `lastMs`. The low bits of `width` are an index. */
function windowAt(leftMs: number, width: number): ExpiryWindow {
  const fromMs = lastMs - leftMs;
  return { fromMs, toMs: fromMs + (widthsMs[width % widthsMs.length] as number) };
}

/** Returns the id that is `offset` above the lowest id of the windows that begin at `fromMs`. */
function idAt(fromMs: number, offset: number): LeaseId {
  const leftMs = lastMs - fromMs;
  const blocks = Math.floor(leftMs / blockMs);
  const high = 0x7f00 + Math.floor(blocks / blocksPerPrefix);
  const low = (blocks % blocksPerPrefix) * idsPerBlock + (leftMs % blockMs) * idsPerMs + offset;
  return high.toString(16) + (markerBit + low).toString(16);
}
