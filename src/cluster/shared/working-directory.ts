/**
 * Works around the fact that Node.js cannot start a worker thread if the process's working
 * directory has been deleted. A process that uses a shared store may have to start the nodes'
 * threads long after its own start, when it takes over as the host.
 */
import { chmodSync, mkdtempSync, realpathSync, rmdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isMainThread } from 'node:worker_threads';
import { atExit } from '../../base/runtime/exit.ts';
import { codeOf } from '../../base/system/system.ts';

/**
 * If the working directory was deleted, changes to an empty, read-only temporary directory and
 * emits a warning. Relative paths then keep failing instead of resolving to other files.
 */
export function ensureWorkingDirectory(): void {
  if (!isMainThread || !isRemoved()) return;
  const empty = mkdtempSync(join(tmpdir(), 'balsa-cwd-'));
  chmodSync(empty, 0o500);
  process.chdir(empty);
  atExit('last', () => rmdirSync(empty));
  process.emitWarning(
    'The working directory of this process was deleted. Worker threads cannot start without ' +
      `one, so balsa changed it to the empty directory ${empty}.`,
    { code: 'BALSA_NO_WORKING_DIRECTORY' },
  );
}

/**
 * Whether the working directory was deleted. `process.cwd()` cannot tell, because it may return a
 * cached value.
 */
function isRemoved(): boolean {
  try {
    realpathSync.native('.');
    return false;
  } catch (error) {
    return codeOf(error) === 'ENOENT';
  }
}
