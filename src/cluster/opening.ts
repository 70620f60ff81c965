/** What `createCluster` does before and after it starts the nodes. */
import { isRaftError } from '../errors.js';
import { copyDirectories } from '../storage/directory/directory-copy.js';
import { readIdentity } from '../storage/directory/identity.js';
import { refuseNewerFiles } from '../storage/directory/newer-files.js';
import { readOnlyFileSystem } from '../storage/file-system/file-system.js';
import { dataFormat } from '../storage/format.js';
import { Assembly } from './assembly.js';
import { orNothing } from './directories/stored-codec.js';
import { withStoredNodes } from './directories/stored-nodes.js';
import { type ClusterOptions, type ResolvedOptions, resolveOptions } from './options.js';
import type { ClusterView } from './view.js';

/** `open` starts the cluster. A node that cannot serve is reported as a warning of the process. */
export async function openWith<T extends ClusterView>(
  given: ClusterOptions,
  open: (options: ResolvedOptions) => Promise<T>,
): Promise<T> {
  const options = resolveOptions(withStoredNodes(given));
  if (needsTrial(options)) await tryOnCopy(options);
  const cluster = await open(options);
  for (const { id, failure } of options.dataDir ? cluster.status().nodes : []) {
    if (failure === undefined) continue;
    const message = `balsa runs without ${id}: ${failure.message}`;
    process.emitWarning(message, { code: failure.code });
  }
  return cluster;
}

/**
 * An upgrade cannot be taken back, and only running nodes can tell whether the program's own
 * modules load and fit the data.
 */
function needsTrial({ dataDir = {}, machines, worker, restoreFrom }: ResolvedOptions): boolean {
  const hasModules = Object.keys(machines).length > 0 || worker !== undefined;
  if (!hasModules || restoreFrom !== undefined) return false;
  const formats = Object.values(dataDir).flatMap((directory) => {
    return orNothing(() => readIdentity(readOnlyFileSystem, directory))?.format ?? [];
  });
  return formats.length > 0 && formats.every((format) => format < dataFormat);
}

/** Starts the cluster on a copy of its directories, and rejects as that start does. */
async function tryOnCopy(options: ResolvedOptions): Promise<void> {
  const { dataDir = {} } = options;
  refuseNewerFiles(readOnlyFileSystem, Object.values(dataDir));
  // Without room for a copy, the data must still open.
  await using copy = await copyDirectories(dataDir).catch(unlessOfDisk);
  if (copy === undefined) return;
  await using trial = new Assembly({ ...options, dataDir: copy.directories }, () => undefined);
  await trial.start().catch((error: unknown) => unlessOfDisk(copy.aboutOriginals(error)));
}

function unlessOfDisk(error: unknown): undefined {
  if (!isRaftError(error, 'RAFT_STORAGE_FAILED')) throw error;
}
