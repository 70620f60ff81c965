/** Opens the browser of the person who typed the command. */
import { spawn } from 'node:child_process';

/** The program that opens an address, by platform. */
const openers: { readonly [platform in NodeJS.Platform]?: readonly [string, ...string[]] } = {
  darwin: ['open'],
  win32: ['rundll32', 'url.dll,FileProtocolHandler'],
};

/** Resolves to whether there was a browser to open. It may still be starting then. */
export function openBrowser(url: string): Promise<boolean> {
  const [program, ...args] = openers[process.platform] ?? ['xdg-open'];
  return new Promise((resolve) => {
    // A browser that is started this way must outlive this process.
    const opener = spawn(program, [...args, url], { stdio: 'ignore', detached: true });
    opener.unref();
    opener.once('error', () => resolve(false));
    opener.once('exit', (exitCode) => resolve(exitCode === 0));
  });
}
