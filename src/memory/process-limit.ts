/** The memory limit of the process, as in a container. The kernel kills a process that exceeds it. */

/** What the calls in flight may have of the limit, by default. */
const shareOfCalls = 1 / 8;

/** `undefined` if the process has no limit. */
export function memoryLimitBytes(): number | undefined {
  // Without a limit the result is `undefined`, 0, or near 2 ** 63. Some runtimes lack the function.
  const bytes = process.constrainedMemory?.() ?? 0;
  return Number.isSafeInteger(bytes) && bytes > 0 ? bytes : undefined;
}

/** What the limit leaves beside the resident memory of the process. */
export function memoryLeft(): number {
  return Math.max(0, (memoryLimitBytes() ?? Number.POSITIVE_INFINITY) - process.memoryUsage.rss());
}

/** The bytes that all calls in flight of the process may have under a limit. */
export function callBytesFor(limitBytes: number): number {
  return Math.ceil(shareOfCalls * limitBytes);
}
