/** The live page of a cluster that a command shows: where it is, and how it ends. */
import { type Dashboard, type PageOptions, servePage } from '../../lab/live/dashboard.js';
import type { LiveCluster } from '../../lab/live/live-cluster.js';
import type { Terminal } from '../terminal/terminal.js';
import { openBrowser } from './browser.js';

export interface LivePageOptions {
  /** 0: a free one. */
  readonly port: number;
  /** Whether a browser is to show it. */
  readonly open: boolean;
  /** Whether clients start when the page opens. Default: false. */
  readonly hasClients?: boolean;
  /** Default: `control`. */
  readonly access?: PageOptions['access'];
  readonly handover?: PageOptions['handover'];
  /** Whether it opens on the data. Default: false. */
  readonly isStoreFirst?: boolean;
}

/** Serves the page from now on, and says where. */
export async function showLivePage(
  cluster: LiveCluster,
  { port, open, hasClients = false, access = 'control', ...rest }: LivePageOptions,
  { stdout }: Pick<Terminal, 'stdout'>,
): Promise<Dashboard> {
  const options = { ...rest, port, hasClients, access, isAlwaysRecording: true };
  const page = await servePage(cluster, {
    ...options,
    isDemonstration: rest.handover === undefined,
  });
  stdout.write(`See the cluster at ${stdout.colours.bold(page.url)}\n`);
  if (open) {
    void openBrowser(page.url).then((isOpen) => {
      if (!isOpen) stdout.write('No browser could be started. Open the address yourself.\n');
    });
  }
  return page;
}

/** Resolves when the command is told to end. */
export function untilEnded({ stdout, signal }: Pick<Terminal, 'stdout' | 'signal'>): Promise<void> {
  stdout.write('Ctrl-C ends it.\n');
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener('abort', () => resolve(), { once: true });
  });
}
