/** Opens the browser of the person who typed the command. */
import { spawn } from 'node:child_process';
import { platform } from '../../base/runtime/platform.js';

/** Resolves to whether there was a browser to open. It may still be starting then. */
export function openBrowser(url: string): Promise<boolean> {
  const [program, ...args] = platform.opener;
  return new Promise((resolve) => {
    // A browser that is started this way must outlive this process.
    const opener = spawn(program, [...args, url], { stdio: 'ignore', detached: true });
    opener.unref();
    opener.once('error', () => resolve(false));
    opener.once('exit', (exitCode) => resolve(exitCode === 0));
  });
}
