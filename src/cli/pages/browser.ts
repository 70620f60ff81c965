/** Opens a URL in the user's default browser, for CLI commands that serve a web page. */
import { spawn } from 'node:child_process';
import { platform } from '../../base/runtime/platform.js';

/**
 * Runs the platform's URL opener and resolves to whether it succeeded. The browser may still be
 * starting at that point.
 */
export function openBrowser(url: string): Promise<boolean> {
  const [program, ...args] = platform.opener;
  return new Promise((resolve) => {
    // Detach the opener, because a browser that it launches must outlive this process.
    const opener = spawn(program, [...args, url], { stdio: 'ignore', detached: true });
    opener.unref();
    opener.once('error', () => resolve(false));
    opener.once('exit', (exitCode) => resolve(exitCode === 0));
  });
}
