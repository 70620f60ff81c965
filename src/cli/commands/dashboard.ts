/** `balsa dashboard`: a cluster to look at and to hurt, on a page in the browser. */

import { createCluster } from '../../cluster/cluster.js';
import { clusterSeed, clusterSize } from '../../cluster/options.js';
import { portOption } from '../../lab/live/dashboard.js';
import { checkPort } from '../../lab/live/server.js';
import { flag, optional, text } from '../../options.js';
import { setting } from '../../setting.js';
import type { CommandMaker } from '../command.js';
import { define } from '../define-command.js';
import { showLivePage, untilEnded } from '../pages/live-page.js';

const options = {
  nodes: setting(
    'nodes of the cluster, by default 3 or those of --data-dir',
    optional(clusterSize),
  ),
  port: setting('port of the page, 0 for a free one', portOption),
  dataDir: setting(
    'where the nodes keep their data; without it they have no disks that could fail',
    optional(text('a directory')),
  ),
  seed: setting('makes election timeouts repeatable', optional(clusterSeed)),
  open: setting('open the page in a browser', flag(false)),
};

export const dashboardCommand: CommandMaker = define({
  name: 'dashboard',
  summary: 'see a cluster live in the browser, and hurt it there',
  description:
    'Runs a cluster and serves a page that shows it: who leads, the logs, and in slow motion ' +
    'every message. On the page you can crash, pause and cut off nodes, and read and write. ' +
    'A few clients are at work when the page opens; with --data-dir they wait for a button. ' +
    'Only programs on this machine reach the page, and only with the address that is printed. ' +
    'Ctrl-C ends the cluster.',
  options,
  examples: `
Examples:
  balsa dashboard --open
  balsa dashboard --nodes 5 --port 4000
  balsa dashboard --data-dir data`,
  run: async ({ nodes: size, port, dataDir, seed, open }, terminal) => {
    // A refused start must not found the directory.
    await checkPort(port);
    await using cluster = await createCluster({
      ...(size === undefined ? {} : { size }),
      ...(dataDir === undefined ? {} : { dataDir }),
      ...(seed === undefined ? {} : { seed }),
    });
    // A directory may hold somebody's data. Nothing is written to it unless the person asks.
    const hasClients = dataDir === undefined;
    await using _page = await showLivePage(cluster, { port, open, hasClients }, terminal);
    await untilEnded(terminal);
    return undefined;
  },
});
