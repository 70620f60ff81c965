/** The memory limit of the process, as in a container. The kernel kills a process that exceeds it. */
import { isNodeJs } from '../runtime/engine.js';
import { systemClock } from '../time/clock.js';
import { type CgroupLimits, cgroupLimits } from './cgroup.js';

/** What the calls in flight may have of the limit, by default. */
const shareOfCalls = 1 / 8;

/** A burst of calls asks for the limit often. An operator can change it while the process runs. */
const rereadMs = 1_000;

let lastRead: { readonly atMs: number; readonly limits: CgroupLimits } | undefined;

/** `undefined` if the process has no limit. */
export function memoryLimitBytes(): number | undefined {
  // Without a limit the result is `undefined`, 0, or near 2 ** 63. Some runtimes lack the function.
  const given = process.constrainedMemory?.() ?? 0;
  const reported = Number.isSafeInteger(given) && given > 0 ? given : Infinity;
  const bytes = isFromLibuv() ? corrected(reported, recentLimits()) : reported;
  return bytes === Infinity ? undefined : bytes;
}

/**
 * libuv reports the lowest limit of the process's own cgroup, even if that is a soft one, and never
 * that of a parent. Its figure still counts if it has another source: files that only libuv may
 * read, or, from libuv 1.52, `ulimit -d` and `ulimit -v`.
 */
export function corrected(reportedBytes: number, { bytes, softBytes }: CgroupLimits): number {
  return reportedBytes === softBytes ? bytes : Math.min(reportedBytes, bytes);
}

/** A program or its test may replace the function, and thereby states the limit. */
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
 * What the limit leaves beside the resident memory of the process. `process.availableMemory` has the
 * faults of libuv's limit, and counts the page cache as used.
 */
export function memoryLeft(): number {
  return Math.max(0, (memoryLimitBytes() ?? Number.POSITIVE_INFINITY) - process.memoryUsage.rss());
}

/** The bytes that all calls in flight of the process may have under a limit. */
export function callBytesFor(limitBytes: number): number {
  return Math.ceil(shareOfCalls * limitBytes);
}
