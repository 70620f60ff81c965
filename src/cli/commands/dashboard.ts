/**
 * Implements `balsa dashboard`, which serves a live web page that shows a store and its Raft
 * cluster, and that can inject faults.
 *
 * Without `--data-dir`, the command creates an in-memory demo cluster, and the page has full
 * control over it. With `--data-dir`, it shows the cluster in that directory, which another process
 * may be running. While an application runs that cluster, the page is read-only unless `--write`
 * (change data) or `--control` (also inject faults) is given.
 */

import { isRaftError } from '../../base/errors.js';
import { flag, optional, text } from '../../base/options/options.js';
import { setting, type ValuesOf } from '../../base/options/setting.js';
import { printable } from '../../base/runtime/printable.js';
import { createCluster } from '../../cluster/create-cluster.js';
import { clusterIn } from '../../cluster/directories/stored-cluster.js';
import { clusterSeed, clusterSize } from '../../cluster/options.js';
import type { ClusterOptions } from '../../cluster/public-options.js';
import { portOption } from '../../lab/live/dashboard.js';
import { checkPort } from '../../lab/live/server.js';
import type { Access } from '../../lab/recording/store-view.js';
import type { CommandMaker } from '../command.js';
import { define } from '../define-command.js';
import { rejectAddress } from '../open-directory.js';
import { showLivePage, untilInterrupted } from '../pages/live-page.js';
import { attach, controlFlag } from '../running-cluster.js';
import type { Terminal } from '../terminal/terminal.js';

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
  write: setting('allow changes of the data in --data-dir, but no faults', flag(false)),
  control: controlFlag,
};

export const dashboardCommand: CommandMaker = define({
  name: 'dashboard',
  summary: 'see a store and its cluster in the browser, and inject faults',
  description:
    'Runs a cluster and serves a page that shows it: who leads, the logs, and in slow motion ' +
    'every message. On the page you can crash, pause and cut off nodes, and read and write. ' +
    'A few clients are at work when the page opens; with --data-dir they wait for a button. ' +
    'If another process runs the cluster in --data-dir, the page attaches to it and shows its ' +
    'processes, space, queues, caches, locks and keys first. It only looks, unless --write lets ' +
    'it retry jobs and change other data. --control also allows faults, and the page asks ' +
    'before each. It gives a closed directory up when a program starts. ' +
    'Only programs on this machine reach the page, and only with the address that is printed. ' +
    'Ctrl-C stops the dashboard, and a cluster that this command runs.',
  options,
  examples: `
Examples:
  balsa dashboard --open
  balsa dashboard --nodes 5 --port 4000
  balsa dashboard --data-dir data
  balsa dashboard --data-dir data --write
  balsa dashboard --data-dir data --control`,
  run: async (flags, terminal) => {
    const { port, dataDir, open } = flags;
    // Check the port first, so that a failed start does not leave a new cluster in the directory.
    await checkPort(port);
    if (dataDir !== undefined && !isAmbiguous(dataDir)) {
      return await showDirectory(dataDir, flags, terminal);
    }
    await using cluster = await createCluster(optionsOf(flags));
    const hasClients = dataDir === undefined;
    const access = accessOf(flags, 'control');
    await using _page = await showLivePage(cluster, { port, open, hasClients, access }, terminal);
    await untilInterrupted(terminal);
    return undefined;
  },
});

type Flags = ValuesOf<typeof options>;

const abilities: Readonly<Record<Access, string>> = {
  read: 'only looks; --write allows changes of the data',
  write: 'can change its data, but injects no faults',
  control: 'can change it and inject faults',
};

function accessOf({ write, control }: Flags, otherwise: Access): Access {
  return control ? 'control' : write ? 'write' : otherwise;
}

function optionsOf({ nodes: size, seed, dataDir }: Flags): ClusterOptions {
  return {
    ...(size === undefined ? {} : { size }),
    ...(seed === undefined ? {} : { seed }),
    ...(dataDir === undefined ? {} : { dataDir }),
  };
}

/**
 * Whether the directory cannot be identified as one cluster, because it holds several clusters or
 * unrelated files. In that case it is left to `createCluster` to choose one or to throw.
 */
function isAmbiguous(dataDir: string): boolean {
  try {
    clusterIn(dataDir);
    return false;
  } catch (error) {
    if (isRaftError(error, 'RAFT_INVALID_OPTION')) return true;
    throw error;
  }
}

/**
 * Shows the cluster in a data directory until the command is interrupted, and creates the cluster
 * first if there is none. The directory may hold real data, so the page writes nothing unless the
 * user requests it.
 *
 * The page shows the nodes of another process, nodes that this command runs, or a read-only copy of
 * the directory. In the last two cases it switches over when an application starts the cluster.
 */
async function showDirectory(
  dataDir: string,
  flags: Flags,
  terminal: Terminal,
): Promise<undefined> {
  const { port, open } = flags;
  const { stdout, signal } = terminal;
  const isStoreFirst = !(await bootstrapIfNew(dataDir, flags));
  const { cluster, source, left, attached } = await attach(dataDir, flags, signal);
  await using _cluster = cluster;
  const handover = { signal: attached, access: accessOf(flags, 'read') };
  const access = source === 'copy' ? 'read' : accessOf(flags, 'control');
  const page = { port, open, isStoreFirst, access, handover };
  await using _page = await showLivePage(cluster, page, terminal);
  const may = abilities[handover.access];
  const introductions = {
    other: `Another process runs this cluster. The page ${may}.`,
    own: 'This command runs the cluster, until a program wants the directory.',
    copy: `This command cannot run ${dataDir} as it is. The page only looks, at a copy.`,
  };
  stdout.write(`${printable(introductions[source])}\n`);
  const reportHandover = (): void => {
    if (source === 'other' || signal.aborted) return;
    stdout.write(`From now on the page follows the process that runs this cluster. It ${may}.\n`);
  };
  if (left.aborted) reportHandover();
  else left.addEventListener('abort', reportHandover);
  await untilInterrupted(terminal);
}

/** Bootstraps a cluster if the directory has none yet, and resolves to whether it did. */
async function bootstrapIfNew(dataDir: string, flags: Flags): Promise<boolean> {
  rejectAddress(dataDir);
  if (clusterIn(dataDir) !== undefined) return false;
  await using _bootstrapped = await createCluster(optionsOf(flags));
  return true;
}
