/** Opens a store that the processes of a machine share: `openStore({ shared: true })`. */
import { resolve } from 'node:path';
import { Cluster } from '../../cluster/cluster.js';
import { resolveStored } from '../../cluster/directories/stored-nodes.js';
import { settingsOf } from '../../cluster/gateway-thread.js';
import { openWith } from '../../cluster/opening.js';
import type { ClusterOptions, ResolvedOptions } from '../../cluster/options.js';
import { invalidOption } from '../../options/options.js';
import { Peer } from './peer.js';
import type { SharedStore } from './shared-client.js';

export async function openShared(given: ClusterOptions): Promise<SharedStore> {
  const options = resolveStored(given);
  const { dataDir, layout, statedCodec, requestTimeoutMs, startTimeoutMs, seed } = options;
  if (layout === undefined) {
    throw invalidOption('shared', 'is given without dataDir', 'the directory that all share');
  }
  checkFitsAll(options);
  // The working directory and the members may have changed when this process takes over.
  const paths = { ...layout.founders, ...dataDir };
  const own = {
    ...given,
    dataDir: typeof given.dataDir === 'string' ? resolve(given.dataDir) : paths,
    ...(layout.stored && { size: layout.stored.founders.length, nodes: layout.stored.founders }),
  };
  const { nodes, codec: _, ...settings } = settingsOf(options);
  const { outstandingBytesMax, watchesMax } = options;
  const hasNodes = given.size != null || given.nodes != null;
  const peer = await Peer.open({
    founders: layout.founders,
    directories: () => resolveStored(own).dataDir ?? {},
    host: () => openWith(own, (resolved) => Cluster.open(resolved, 'shared')),
    isOperator: false,
    settings: {
      ...settings,
      ...(hasNodes && { nodes }),
      ...(statedCodec && { codec: statedCodec }),
    },
    options: { requestTimeoutMs, seed, outstandingBytesMax, watchesMax },
    requestTimeoutMs,
    startTimeoutMs,
    graceMs: 0,
  });
  return peer.store;
}

/** Any process may be the next one to open the directory, and does so with its own options. */
function checkFitsAll({ restoreFrom, autostart }: ResolvedOptions): void {
  if (restoreFrom !== undefined) {
    const expected = 'a restore before the first process starts: balsa snapshot import';
    throw invalidOption('restoreFrom', 'is given beside shared', expected);
  }
  if (!autostart) throw invalidOption('autostart', 'is false beside shared', 'nodes that start');
}
