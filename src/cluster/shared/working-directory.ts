/** Node.js starts no thread in a process whose working directory was removed. */
import { chmodSync, mkdtempSync, realpathSync, rmdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isMainThread } from 'node:worker_threads';
import { atExit } from '../../base/runtime/exit.js';
import { codeOf } from '../../base/system/system.js';

/**
 * Moves such a process to an empty directory that cannot be written to. So relative paths keep
 * failing, and never come to mean other files.
 */
export function ensureWorkingDirectory(): void {
  if (!isMainThread || !isRemoved()) return;
  const empty = mkdtempSync(join(tmpdir(), 'balsa-cwd-'));
  chmodSync(empty, 0o500);
  process.chdir(empty);
  atExit('last', () => rmdirSync(empty));
  process.emitWarning(
    `the working directory was removed, so balsa has moved this process to ${empty} to start threads`,
    { code: 'BALSA_NO_WORKING_DIRECTORY' },
  );
}

/** `process.cwd()` may answer from its cache. */
function isRemoved(): boolean {
  try {
    realpathSync.native('.');
    return false;
  } catch (error) {
    return codeOf(error) === 'ENOENT';
  }
}
