/** `balsa dashboard`: a cluster to look at and to hurt, on a page in the browser. */

import type { Cluster } from '../../cluster/cluster.js';
import { createCluster } from '../../cluster/create-cluster.js';
import { clusterSeed, clusterSize } from '../../cluster/options.js';
import { AttachedCluster } from '../../lab/live/attached-cluster.js';
import { portOption } from '../../lab/live/dashboard.js';
import { checkPort } from '../../lab/live/server.js';
import { flag, optional, text } from '../../options/options.js';
import { setting, type ValuesOf } from '../../options/setting.js';
import type { CommandMaker } from '../command.js';
import { define } from '../define-command.js';
import { showLivePage, untilEnded } from '../pages/live-page.js';
import {
  attach,
  attachMsMax,
  controlFlag,
  joinRunning,
  unlessUnknown,
} from '../running-cluster.js';

const options = {
  nodes: setting(
    'nodes of the cluster, by default 3 or those of --data-dir',
    optional(clusterSize),
  ),
  port: setting('port of the dashboard, 0 for a free one', portOption),
  dataDir: setting(
    'where the nodes keep their data; without it they have no disks that could fail',
    optional(text('a directory')),
  ),
  seed: setting('makes election timeouts repeatable', optional(clusterSeed)),
  open: setting('open the dashboard in a browser', flag(false)),
  control: controlFlag,
};

export const dashboardCommand: CommandMaker = define({
  name: 'dashboard',
  summary: 'watch a cluster in the browser, and inject faults',
  description:
    'Runs a cluster and serves a page that shows it: who leads, the logs, and in slow motion ' +
    'every message. On the page you can crash, pause and cut off nodes, and read and write. ' +
    'A few clients are at work when the page opens; with --data-dir they wait for a button. ' +
    'If another process runs the cluster in --data-dir, the page attaches to it, and only ' +
    'looks unless --control is given. ' +
    'Only programs on this machine reach the page, and only with the address that is printed. ' +
    'Ctrl-C stops the dashboard, and a cluster that this command runs.',
  options,
  examples: `
Examples:
  balsa dashboard --open
  balsa dashboard --nodes 5 --port 4000
  balsa dashboard --data-dir data
  balsa dashboard --data-dir data --control`,
  run: async (flags, terminal) => {
    const { port, dataDir, open, control } = flags;
    // A refused start must not found the directory.
    await checkPort(port);
    await using cluster = await clusterOf(flags, terminal.signal);
    const isReadOnly = cluster instanceof AttachedCluster && !control;
    // A directory may hold somebody's data. Nothing is written to it unless the person asks.
    const hasClients = dataDir === undefined;
    const page = { port, open, hasClients, isReadOnly };
    await using _page = await showLivePage(cluster, page, terminal);
    if (cluster instanceof AttachedCluster) {
      const may = control ? 'can change it and inject faults' : 'only looks; --control allows more';
      terminal.stdout.write(`Another process runs this cluster. The page ${may}.\n`);
    }
    await untilEnded(terminal);
    return undefined;
  },
});

/** The cluster that runs in the directory, or else a cluster of this process. */
async function clusterOf(
  { nodes: size, dataDir, seed }: ValuesOf<typeof options>,
  signal: AbortSignal,
): Promise<Cluster | AttachedCluster> {
  const limit = { timeoutMs: attachMsMax, signal };
  const operator =
    dataDir === undefined ? undefined : await joinRunning(dataDir, limit).catch(unlessUnknown);
  if (dataDir !== undefined && operator !== undefined) {
    return await attach(dataDir, operator, { size, seed });
  }
  return await createCluster({
    ...(size === undefined ? {} : { size }),
    ...(dataDir === undefined ? {} : { dataDir }),
    ...(seed === undefined ? {} : { seed }),
  });
}
