/**
 * Serves the live web dashboard for a CLI command's cluster: starts the server, prints its URL,
 * optionally opens a browser, and waits for Ctrl-C.
 */
import { type PageOptions, servePage } from '../../lab/live/dashboard.ts';
import type { LiveCluster } from '../../lab/live/live-cluster.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { openBrowser } from './browser.ts';

export interface LivePageOptions {
  /** The port to listen on, or 0 for any free port. */
  readonly port: number;
  /** Whether to open the page in a browser. */
  readonly open: boolean;
  /** Whether to start demo clients that generate load when the page opens. Default: false. */
  readonly hasClients?: boolean;
  /** What the page may do: read, also write data, or also inject faults. Default: `control`. */
  readonly access?: PageOptions['access'];
  /**
   * For an existing data directory: the access that applies once an application runs the cluster,
   * and the signal that announces this.
   */
  readonly handover?: PageOptions['handover'];
  /** Whether the page opens on the store's data rather than on the cluster view. Default: false. */
  readonly isStoreFirst?: boolean;
}

/** Starts serving the dashboard and prints its URL. Dispose of the result to stop the server. */
export async function showLivePage(
  cluster: LiveCluster,
  { port, open, hasClients = false, access = 'control', ...rest }: LivePageOptions,
  { stdout }: Pick<Terminal, 'stdout'>,
): Promise<AsyncDisposable> {
  const options = { ...rest, port, hasClients, access, isAlwaysRecording: true };
  const page = await servePage(cluster, {
    ...options,
    isDemonstration: rest.handover === undefined,
  });
  stdout.write(`See the cluster at ${stdout.colours.bold(page.url)}\n`);
  if (!open) return page;
  const redirect = openBrowser(page.url, () => {
    stdout.write('Could not start a browser. Open the URL above manually.\n');
  });
  return {
    [Symbol.asyncDispose]: async () => {
      using _redirect = redirect;
      await page.close();
    },
  };
}

/** Prints a hint about Ctrl-C, and resolves when the command is interrupted. */
export function untilInterrupted({
  stdout,
  signal,
}: Pick<Terminal, 'stdout' | 'signal'>): Promise<void> {
  stdout.write('Press Ctrl-C to stop.\n');
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener('abort', () => resolve(), { once: true });
  });
}
