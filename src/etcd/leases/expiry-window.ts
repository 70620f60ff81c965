/**
 * Stores the expiry time of keys with a TTL in the id of their etcd lease, which the client may
 * choose. Every key carries its lease id, so any client can tell that a key has expired, however
 * late etcd deletes it. The values stay as they are, and a write that keeps a key's lease also
 * keeps its expiry time, even if it comes from an earlier release or another program.
 *
 * Keys share leases, so an id holds a short _window_ that contains the expiry times of all its
 * keys. A key is _due_ once its window has begun, and has certainly expired once it has ended.
 *
 *     | 0 | 15 bits, all 1 | 01 | 40 bits: ms from the window's start to 2058 | 2: width | 4: serial |
 *
 * An earlier window has a higher id, and practically all ids without a window are lower than those
 * with one. One comparison in a transaction can therefore require that a key is not due
 * (`firstDueId`).
 *
 * etcd builds its own ids from 15 bits of the member id and 40 bits of the member's start time.
 * Those 40 bits don't begin with 01 from April 2022 to 2048, so the ids can't be confused.
 */
import type { LeaseId } from '../../api/store.js';

/** A period of wall clock time, in milliseconds since 1970. */
export interface ExpiryWindow {
  readonly fromMs: number;
  readonly toMs: number;
}

/** The widths that a window can have. Their indexes are stored in lease ids. */
export const widthsMs: readonly [number, ...number[]] = [4, 16, 64, 256];
/** A window is at most this fraction of a TTL, unless it is at most `busyWidthMsMin` wide. */
const widthPart = 1 / 15;
/**
 * The minimum width under load. With narrower windows, four busy stores would grant leases faster
 * than etcd expires them.
 */
const busyWidthMsMin = 16;

const firstMs = 1_704_067_200_000; // 2024-01-01
const lastMs = firstMs + 2 ** 40 - 1;
const marker = { text: '7fff', bit: 2 ** 46, pattern: /^7fff[4-7][\da-f]{11}$/ } as const;
const serials = 16;
const idsPerMs = serials * widthsMs.length;

/** Returns the width of the widest window that a key with this TTL may share. */
export function widthFor(ttlMs: number): number {
  const widthMs = widthsMs.findLast((one) => one <= ttlMs * widthPart) ?? 0;
  return Math.max(busyWidthMsMin, widthMs);
}

/**
 * Returns one of the lease ids for a window, or `undefined` if the window is outside the years that
 * an id can hold. `serial` distinguishes leases with the same window.
 */
export function leaseIdOf({ fromMs, toMs }: ExpiryWindow, serial: number): LeaseId | undefined {
  if (fromMs < firstMs || fromMs > lastMs) return undefined;
  return idAt(fromMs, widthsMs.indexOf(toMs - fromMs) * serials + (serial % serials));
}

/** Returns the window in a lease id, or `undefined` if only etcd knows when that lease expires. */
export function windowOf(id: LeaseId): ExpiryWindow | undefined {
  if (!marker.pattern.test(id)) return undefined;
  const bits = Number.parseInt(id.slice(marker.text.length), 16) - marker.bit;
  const fromMs = lastMs - Math.floor(bits / idsPerMs);
  return { fromMs, toMs: fromMs + (widthsMs[Math.floor((bits % idsPerMs) / serials)] as number) };
}

/** Returns the lowest id of a lease whose keys are due at a wall clock time. */
export function firstDueId(wallMs: number): LeaseId {
  return idAt(Math.min(lastMs, Math.max(firstMs - 1, Math.floor(wallMs))), 0);
}

function idAt(fromMs: number, lowBits: number): LeaseId {
  return marker.text + (marker.bit + (lastMs - fromMs) * idsPerMs + lowBits).toString(16);
}
