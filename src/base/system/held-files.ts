/**
 * Retries file operations that fail on Windows because another program holds the file open.
 *
 * Virus scanners, indexers, backup tools and ordinary readers do this, usually only briefly. There
 * is no notification when the file is released, so the operation is retried with backoff. On other
 * systems, errors are thrown immediately.
 */

import { readdirSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { platform } from '../runtime/platform.ts';
import { sleep, systemClock } from '../time/clock.ts';
import { codeOf } from './system.ts';

/**
 * The total time to keep retrying. A limit is needed because a permission error is
 * indistinguishable from a held file.
 */
const heldMsMax = 30_000;
const pauseMsMax = 100;

/** Whether a rename or delete may have failed because another program has the file open. */
export function isHeld(error: unknown): boolean {
  return platform.openFilesHoldNames && ['EBUSY', 'EPERM', 'EACCES'].includes(codeOf(error) ?? '');
}

/**
 * Like `isHeld`, but for a call that opens a file. For such a call, the other error codes mean that
 * permission is denied.
 */
export function isHeldExclusively(error: unknown): boolean {
  return platform.openFilesHoldNames && codeOf(error) === 'EBUSY';
}

/**
 * Retries `call` while its file is held, blocking the thread between attempts. `isTransient`
 * decides which errors are transient.
 */
export function whenFreeSync<T>(
  call: () => T,
  isTransient: (error: unknown) => boolean = isHeld,
): T {
  for (let waitedMs = 0; ; waitedMs += pauseAfter(waitedMs)) {
    try {
      return call();
    } catch (error) {
      if (!isTransient(error) || waitedMs >= heldMsMax) throw error;
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, pauseAfter(waitedMs));
  }
}

/** Like `whenFreeSync`, but waits without blocking the thread. */
export async function whenFree<T>(
  call: () => T | Promise<T>,
  isTransient: (error: unknown) => boolean = isHeld,
): Promise<T> {
  for (let waitedMs = 0; ; waitedMs += pauseAfter(waitedMs)) {
    try {
      return await call();
    } catch (error) {
      if (!isTransient(error) || waitedMs >= heldMsMax) throw error;
    }
    await sleep(systemClock, pauseAfter(waitedMs));
  }
}

/**
 * Like `whenFreeSync`, for a call that creates a file. A deleted file may still occupy the name.
 */
export function createWhenFree<T>(path: string, create: () => T): T {
  let failures = 0;
  // Always retry once, because the name may have been freed between the first failure and the
  // check.
  return whenFreeSync(create, (error) => isHeld(error) && (isListed(path) || ++failures === 1));
}

/**
 * Whether the path appears in its directory's listing. Unlike `existsSync`, this also finds a
 * deleted file that keeps its name while it is open.
 */
export function isListed(path: string): boolean {
  return readdirSync(dirname(path)).includes(basename(path));
}

function pauseAfter(waitedMs: number): number {
  return Math.min(waitedMs + 1, pauseMsMax);
}
