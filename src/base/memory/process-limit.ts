/**
 * Determines the memory limit of the process, such as a container's limit. The kernel kills a
 * process that exceeds it, so balsa sizes the store and its budget for in-flight calls to fit.
 *
 * The limit comes from `process.constrainedMemory`. On Node.js, that value is corrected by reading
 * the cgroup files directly.
 */
import { totalmem } from 'node:os';
import { tryOrUndefined } from '../errors.ts';
import { isNodeJs } from '../runtime/engine.ts';
import { systemClock } from '../time/clock.ts';
import { type CgroupLimits, cgroupLimits } from './cgroup.ts';

/** The fraction of the memory limit that in-flight store calls may use by default. */
const shareOfCalls = 1 / 8;

/**
 * How long to cache the cgroup limits. A burst of calls queries the limit often, but an operator
 * can change it while the process runs.
 */
const rereadMs = 1_000;

let lastRead: { readonly atMs: number; readonly limits: CgroupLimits } | undefined;

/** Returns the memory limit of the process in bytes, or `undefined` if it has none. */
export function memoryLimitBytes(): number | undefined {
  // Without a limit the result is 0, or near 2 ** 63.
  const given = process.constrainedMemory();
  const reported = Number.isSafeInteger(given) && given > 0 ? given : Infinity;
  const bytes = isFromLibuv() ? corrected(reported, recentLimits()) : reported;
  return bytes === Infinity ? undefined : bytes;
}

/** Returns the most memory that the process can have: its limit, or else the computer's memory. */
export function usableMemoryBytes(): number | undefined {
  // Deno throws without the `sys` permission, and libuv returns 0 if it cannot tell.
  const bytes = Math.min(memoryLimitBytes() ?? Infinity, tryOrUndefined(totalmem) || Infinity);
  return bytes === Infinity ? undefined : bytes;
}

/**
 * Combines the limit that libuv reports with the limits read from the cgroup files.
 *
 * libuv reports the lowest limit of the process's own cgroup, even a soft limit, and ignores parent
 * cgroups. Its value is discarded if it equals the soft limit. Otherwise it still counts, because
 * it may come from another source: files that only libuv is allowed to read or, since libuv 1.52,
 * `ulimit -d` and `ulimit -v`.
 */
export function corrected(reportedBytes: number, { bytes, softBytes }: CgroupLimits): number {
  return reportedBytes === softBytes ? bytes : Math.min(reportedBytes, bytes);
}

/**
 * Whether `process.constrainedMemory` is the native Node.js function. If an application or test has
 * replaced it, the replacement's result is taken as the limit without correction.
 */
function isFromLibuv(): boolean {
  const native = 'function constrainedMemory() { [native code] }';
  return isNodeJs && String(process.constrainedMemory) === native;
}

function recentLimits(): CgroupLimits {
  const atMs = systemClock.nowMs();
  if (lastRead === undefined || atMs - lastRead.atMs >= rereadMs) {
    lastRead = { atMs, limits: cgroupLimits() };
  }
  return lastRead.limits;
}

/**
 * Returns the usable memory minus the resident set size, in bytes. `process.availableMemory` is
 * unsuitable because it inherits the flaws of libuv's limit and counts the page cache as used.
 */
export function memoryLeft(): number {
  return Math.max(0, (usableMemoryBytes() ?? Number.POSITIVE_INFINITY) - process.memoryUsage.rss());
}

/**
 * Returns the number of bytes that all in-flight calls in the process may use under the given
 * memory limit.
 */
export function callBytesFor(limitBytes: number): number {
  return Math.ceil(shareOfCalls * limitBytes);
}
