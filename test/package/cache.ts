/** Folders that are made once, for all tests in all processes. */
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

/** The owner of an older lock was probably killed. */
const lockMaxMs = 120_000;

function isHeld(lock: string): boolean {
  const made = statSync(lock, { throwIfNoEntry: false });
  return made !== undefined && Date.now() - made.mtimeMs < lockMaxMs;
}

/**
 * Fills a folder, unless another call has. It is filled as a draft, so it appears whole or not at
 * all. The lock only saves work: two calls that fill at once do no harm.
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
