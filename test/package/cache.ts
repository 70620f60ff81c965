/**
 * Caches directories that are expensive to create, so that all tests in all processes can share
 * them.
 */
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

/** A lock that is older than this was probably left by a killed process. */
const lockMaxMs = 120_000;

function isHeld(lock: string): boolean {
  const made = statSync(lock, { throwIfNoEntry: false });
  return made !== undefined && Date.now() - made.mtimeMs < lockMaxMs;
}

/**
 * Fills a directory, unless another call already has. It is filled under a temporary name, so it
 * appears atomically. The lock only saves work, because two concurrent calls do no harm.
 */
export async function cached(
  folder: string,
  fill: (draft: string) => Promise<unknown>,
): Promise<string> {
  const lock = `${folder}-lock`;
  while (!existsSync(folder) && isHeld(lock)) await sleep(50);
  if (existsSync(folder)) return folder;

  rmSync(lock, { recursive: true, force: true });
  mkdirSync(lock, { recursive: true });
  const draft = mkdtempSync(`${folder}-draft-`);
  try {
    await fill(draft);
    renameSync(draft, folder);
  } catch (error) {
    // Another call may have been faster.
    if (!existsSync(folder)) throw error;
  } finally {
    for (const path of [draft, lock]) rmSync(path, { recursive: true, force: true });
  }
  return folder;
}
