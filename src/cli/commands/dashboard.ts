/**
 * Implements `balsa dashboard`, which serves a live web page that shows a store and its Raft
 * cluster, and that can inject faults.
 *
 * Without `--data-dir`, the command creates an in-memory demo cluster, and the page has full
 * control over it. With `--data-dir`, it shows the cluster in that directory, which another process
 * may be running. While an application runs that cluster, the page is read-only unless `--write`
 * (change data) or `--control` (also inject faults) is given.
 */

import { isRaftError } from '../../base/errors.ts';
import { flag, optional, text } from '../../base/options/options.ts';
import { setting, type ValuesOf } from '../../base/options/setting.ts';
import { printable } from '../../base/runtime/printable.ts';
import { createCluster } from '../../cluster/create-cluster.ts';
import { clusterIn } from '../../cluster/directories/stored-cluster.ts';
import { clusterSeed, clusterSize } from '../../cluster/options.ts';
import type { ClusterOptions } from '../../cluster/public-options.ts';
import { portOption } from '../../lab/live/dashboard.ts';
import { checkPort } from '../../lab/live/server.ts';
import type { Access } from '../../lab/recording/store-view.ts';
import type { CommandMaker } from '../command.ts';
import { define } from '../define-command.ts';
import { rejectAddress } from '../open-directory.ts';
import { showLivePage, untilInterrupted } from '../pages/live-page.ts';
import { attach, controlFlag } from '../running-cluster.ts';
import type { Terminal } from '../terminal/terminal.ts';

const options = {
  nodes: setting(
    'number of nodes (default: 3, or the number stored in --data-dir)',
    optional(clusterSize),
  ),
  port: setting('port to listen on; 0 picks a free port', portOption),
  dataDir: setting(
    'data directory of the cluster to show; without it, an in-memory demo cluster is started',
    optional(text('a directory')),
  ),
  seed: setting('random seed that makes election timeouts repeatable', optional(clusterSeed)),
  open: setting('open the dashboard in a browser', flag(false)),
  write: setting('allow changing the data in --data-dir, but not injecting faults', flag(false)),
  control: controlFlag,
};

export const dashboardCommand: CommandMaker = define({
  name: 'dashboard',
  summary: 'view a store and its cluster in the browser, and inject faults',
  description:
    'Serves a web page that shows a cluster: its leader, its logs and, in slow motion, every ' +
    'message. Without --data-dir, the command starts a demo cluster with three clients, where ' +
    'you can crash, pause and isolate nodes, and read and write keys. With --data-dir, it ' +
    'attaches to the application that uses the directory, and also shows its processes, ' +
    'capacity, queues, caches, locks and keys. The page is then read-only, unless you pass ' +
    '--write to change data or --control to also inject faults, each after a confirmation. If ' +
    'no application is running, the command runs the cluster itself until one starts. The page ' +
    'is reachable only from this machine, and only with the printed URL. Ctrl-C stops the ' +
    'dashboard and any cluster that the command started.',
  options,
  examples: `
Examples:
  balsa dashboard --open                     open a demo cluster in the browser
  balsa dashboard --nodes 5 --port 4000      use five nodes and a fixed port
  balsa dashboard --data-dir data            view your application's store
  balsa dashboard --data-dir data --write    also retry jobs and delete keys
  balsa dashboard --data-dir data --control  also inject faults`,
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
  read: 'is read-only (use --write to allow data changes)',
  write: 'can change data, but cannot inject faults',
  control: 'can change data and inject faults',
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
    other: `Attached to the process that runs this cluster. The dashboard ${may}.`,
    own: 'This command runs the cluster until an application opens the data directory.',
    copy: `This command cannot run the cluster in ${dataDir} directly, so the dashboard shows a read-only copy.`,
  };
  stdout.write(`${printable(introductions[source])}\n`);
  const reportHandover = (): void => {
    if (source === 'other' || signal.aborted) return;
    stdout.write(
      `Switching to the application that now runs this cluster. The dashboard ${may}.\n`,
    );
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
