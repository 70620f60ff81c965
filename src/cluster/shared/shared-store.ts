/**
 * Implements `openStore({ shared: true })`: a store that several processes on one machine use
 * through the same `dataDir`.
 *
 * The process that locks the directory becomes the host and runs the nodes. The others connect to
 * it over a socket, and one of them takes over if it exits. `Peer` (`sharing/peer/peer.ts`)
 * implements that protocol. This file supplies its cluster-specific parts: how to become the host,
 * the check that this process could do so (`host-eligibility.ts`), the settings to compare with the
 * host's, and the client that the application gets (`shared-client.ts`).
 */
import { resolve } from 'node:path';
import { optionError } from '../../base/options/options.ts';
import type { Hosted } from '../../sharing/peer/hosted.ts';
import { Peer } from '../../sharing/peer/peer.ts';
import { Cluster } from '../cluster.ts';
import { checkNewStore } from '../directories/new-store.ts';
import { resolveStored } from '../directories/stored-nodes.ts';
import { settingsOf } from '../gateway-thread.ts';
import { openWith } from '../opening.ts';
import type { ResolvedOptions } from '../options.ts';
import { sharedWithoutDirectory } from '../other-processes.ts';
import type { ClusterOptions } from '../public-options.ts';
import { thisProcess } from '../this-process.ts';
import { checkHostEligibility, machineVersionsOf } from './host-eligibility.ts';
import { hostedOf, sharedDirectoryOf } from './hosting.ts';
import { SharedClient, type SharedStore } from './shared-client.ts';
import { ensureWorkingDirectory } from './working-directory.ts';

/** Joins the shared store in `dataDir`, or opens it as the host if no process is running it. */
export async function openShared(given: ClusterOptions): Promise<SharedStore> {
  const options = resolveStored(given);
  const { dataDir, layout, statedCodec, requestTimeoutMs, startTimeoutMs, seed } = options;
  if (layout === undefined) throw sharedWithoutDirectory();
  checkSharedOptions(options);
  await checkNewStore(options);
  // Pin the paths and the initial members now, because the working directory and the membership may
  // have changed by the time this process takes over.
  const paths = { ...layout.founders, ...dataDir };
  const own = {
    ...given,
    dataDir: typeof given.dataDir === 'string' ? resolve(given.dataDir) : paths,
    ...(layout.stored && { size: layout.stored.founders.length, nodes: layout.stored.founders }),
  };
  const { nodes, codec: _, ...settings } = settingsOf(options);
  const { retry, outstandingBytesMax, watchesMax } = options;
  const hasNodes = given.size != null || given.nodes != null;
  const directory = sharedDirectoryOf(layout.founders, () => resolveStored(own).dataDir ?? {});
  const peer = await Peer.open({
    directory,
    host: () => host(own),
    checkFit: (welcome) => {
      if (Object.keys(options.machines).length > 0) ensureWorkingDirectory();
      return checkHostEligibility(options, directory, welcome);
    },
    createStore: (setup, view) => new SharedClient(setup, view, options.name),
    isOperator: false,
    process: thisProcess(),
    settings: {
      ...settings,
      ...(hasNodes && { nodes }),
      ...(statedCodec && { codec: statedCodec }),
    },
    options: { requestTimeoutMs, retry, seed, outstandingBytesMax, watchesMax },
    budget: options.callBudget,
    requestTimeoutMs,
    startTimeoutMs,
    graceMs: 0,
  });
  return peer.store;
}

/** Makes this process the host by opening the cluster. */
async function host(given: ClusterOptions): Promise<Hosted> {
  ensureWorkingDirectory();
  const cluster = await openWith(given, async (options) => {
    const machineVersions = await machineVersionsOf(options);
    return await Cluster.open({ ...options, machineVersions }, 'shared');
  });
  return await hostedOf(cluster);
}

/**
 * Rejects options that make sense only for a single start. Any process may be the next to open the
 * directory, and does so with its own options.
 */
function checkSharedOptions({ restoreFrom, autostart }: ResolvedOptions): void {
  if (restoreFrom !== undefined) {
    throw optionError(
      'restoreFrom',
      `'restoreFrom' cannot be combined with 'shared'. Restore the backup with "balsa snapshot ` +
        'import" before you start the first process.',
    );
  }
  if (!autostart)
    throw optionError(
      'autostart',
      "'autostart' cannot be false for a shared store, because its nodes must start in whichever " +
        'process hosts them. Omit the option.',
    );
}
