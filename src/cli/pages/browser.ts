/**
 * Opens a secret URL in the user's default browser, for CLI commands that serve a web page.
 *
 * Every user of the machine can read a program's arguments, so the browser gets only the path of a
 * private file that redirects to the URL, as in Jupyter. A one-time URL would not be enough,
 * because another user could request it before the browser does.
 */
import { spawn } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { platform } from '../../base/runtime/platform.ts';
import { ScratchDirectory } from '../../lab/measure/scratch-directory.ts';

/**
 * Runs the platform's opener, and calls `onFailure` if that fails. Dispose of the result to remove
 * the redirect file, which must exist until the browser has started.
 */
export function openBrowser(url: string, onFailure: () => void): Disposable | undefined {
  let directory: ScratchDirectory | undefined;
  try {
    directory = new ScratchDirectory(redirectParent());
    const file = join(directory.path, 'dashboard.html');
    const page = `<!doctype html><meta http-equiv="refresh" content="0;url=${url}">\n`;
    writeFileSync(file, page, { mode: 0o600 });
    const [program, ...args] = platform.opener;
    // Detach the opener, because a browser that it launches must outlive this process.
    const opener = spawn(program, [...args, file], { stdio: 'ignore', detached: true });
    opener.unref();
    opener.once('error', onFailure);
    opener.once('exit', (exitCode) => exitCode === 0 || onFailure());
  } catch {
    onFailure();
  }
  return directory;
}

/**
 * Returns where to put the redirect file, or `undefined` for the temporary directory. A browser
 * that is installed as a snap has its own /tmp, and cannot read hidden files in the home directory.
 */
function redirectParent(): string | undefined {
  return existsSync(join(homedir(), 'snap')) ? homedir() : undefined;
}
