/**
 * Waits for a file that another program holds. On Windows, virus scanners, indexers, backups and
 * plain readers do that, mostly for a moment. Nothing reports the end, so a call is repeated.
 */

import { readdirSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { platform } from '../runtime/platform.js';
import { sleep, systemClock } from '../time/clock.js';
import { codeOf } from './system.js';

/** After pauses of this sum, the error stands. A missing right looks like a held file. */
const heldMsMax = 30_000;
const pauseMsMax = 100;

/** Whether a renaming or a removal may have failed because somebody has the file open. */
export function isHeld(error: unknown): boolean {
  return platform.openFilesHoldNames && ['EBUSY', 'EPERM', 'EACCES'].includes(codeOf(error) ?? '');
}

/** The same for a call that opens a file. There the other codes mean a missing right. */
export function isHeldExclusively(error: unknown): boolean {
  return platform.openFilesHoldNames && codeOf(error) === 'EBUSY';
}

/** Repeats a call while its file is held, and blocks the thread meanwhile. */
export function whenFreeSync<T>(call: () => T, passes: (error: unknown) => boolean = isHeld): T {
  for (let waitedMs = 0; ; waitedMs += pauseAfter(waitedMs)) {
    try {
      return call();
    } catch (error) {
      if (!passes(error) || waitedMs >= heldMsMax) throw error;
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, pauseAfter(waitedMs));
  }
}

/** The same for a thread that has other work. */
export async function whenFree<T>(
  call: () => T | Promise<T>,
  passes: (error: unknown) => boolean = isHeld,
): Promise<T> {
  for (let waitedMs = 0; ; waitedMs += pauseAfter(waitedMs)) {
    try {
      return await call();
    } catch (error) {
      if (!passes(error) || waitedMs >= heldMsMax) throw error;
    }
    await sleep(systemClock, pauseAfter(waitedMs));
  }
}

/** As `whenFreeSync`, for a call that makes a file. A removed one may still have the name. */
export function createWhenFree<T>(path: string, create: () => T): T {
  let refusals = 0;
  // The name may have gone between the first refusal and the look.
  return whenFreeSync(create, (error) => isHeld(error) && (isListed(path) || ++refusals === 1));
}

/** Unlike `existsSync`, it also finds the name that a removed file keeps while it is open. */
export function isListed(path: string): boolean {
  return readdirSync(dirname(path)).includes(basename(path));
}

function pauseAfter(waitedMs: number): number {
  return Math.min(waitedMs + 1, pauseMsMax);
}
