/**
 * Implements `balsa snapshot export` and `balsa snapshot import`, which back up an on-disk cluster
 * to a file and restore it.
 *
 * An export works on a running or a closed cluster, and must contain every acknowledged write. If
 * that cannot be guaranteed, for example without a quorum, the reason is described by a
 * `Shortfall`. The command then fails, unless `--allow-stale` accepts the newest state that is
 * available.
 *
 * An import writes the data directories of a new cluster, or with `--replace` overwrites the state
 * of a closed one. It starts no node.
 */

import { type ErrorCode, isRaftError, RaftError, tryOrUndefined } from '../../base/errors.ts';
import { counted } from '../../base/format/figures.ts';
import { flag, integer, text } from '../../base/options/options.ts';
import { setting, type ValuesOf } from '../../base/options/setting.ts';
import { printable } from '../../base/runtime/printable.ts';
import { checkBackupPath } from '../../cluster/backups/backup-path.ts';
import {
  bootstrapFromBackup,
  openBackup,
  replaceWithBackup,
} from '../../cluster/backups/restore.ts';
import { exportStoredSnapshot } from '../../cluster/backups/stored-export.ts';
import { inSteps } from '../../cluster/directories/in-steps.ts';
import type { Layout } from '../../cluster/directories/layout.ts';
import { assertUnchanged, surveyAt } from '../../cluster/directories/lookup.ts';
import { checkNewStore } from '../../cluster/directories/new-store.ts';
import {
  clusterIn,
  type StoredCluster,
  storedClusterIn,
} from '../../cluster/directories/stored-cluster.ts';
import { resolveStored } from '../../cluster/directories/stored-nodes.ts';
import { clusterSize } from '../../cluster/options.ts';
import { lockDirectories } from '../../storage/directory/directory-lock.ts';
import { actAsOwner } from '../../storage/directory/directory-owner.ts';
import { checkCodec, checkMachines } from '../../storage/directory/identity.ts';
import { hasDataError } from '../../storage/directory/restore.ts';
import { readOnlyFileSystem } from '../../storage/file-system/file-system.ts';
import { pathsOfBackup } from '../../storage/snapshot/backup-file.ts';
import type { CommandMaker } from '../command.ts';
import { define } from '../define-command.ts';
import { flagsFor, machineFlags, modulesFor } from '../machine-flags.ts';
import { openDirectory, rejectAddress } from '../open-directory.ts';
import { rejectUnrelatedFile } from '../output-file.ts';
import type { CallLimit } from '../running-cluster.ts';
import { exportRunning } from '../running-export.ts';
import { incompleteExportError, rejectIfNewerBackup, type Shortfall } from '../stale-export.ts';

const exportCommand = define({
  name: 'export',
  summary: 'back up a cluster to a file',
  description:
    "Writes a backup of the cluster's state that includes every acknowledged write. The cluster " +
    'can be running or closed. If a complete backup is not possible, the command fails and ' +
    'leaves the file unchanged. To export a closed cluster that has custom state machines, ' +
    'pass their modules with --machines or --state-machine.',
  words: { '<file>': 'the backup file to create or replace' },
  examples: `
Examples:
  balsa snapshot export backup.balsa --data-dir data
  balsa snapshot export backup.balsa --data-dir data --machines counter=./counter.js

To export a closed cluster, the command replays its log on a temporary copy. If each node
has its own path, pass the directory of any node as --data-dir.`,
  options: {
    dataDir: setting("the cluster's data directory", text('a directory')),
    timeoutMs: setting(
      'timeout for each request to a running cluster, in milliseconds',
      integer({ min: 1, max: 86_400_000, default: 30_000 }),
    ),
    allowStale: setting(
      'export the newest available state if a complete backup is not possible; ' +
        'a file that holds a newer state is not replaced',
      flag(false),
    ),
    ...machineFlags,
  },
  run: async ({ timeoutMs, ...flags }, { stdout, signal }, file: string) => {
    stdout.write(`${printable(await exportFrom({ ...flags, file }, { timeoutMs, signal }))}\n`);
  },
});

const importCommand = define({
  name: 'import',
  summary: 'restore a cluster from a backup file',
  description:
    'Creates the data directory of a new cluster from a backup, without starting any nodes. An ' +
    'application can do the same with createCluster({ dataDir, restoreFrom: file }). With ' +
    '--replace, the backup overwrites the state of an existing closed cluster.',
  words: { '<file>': 'a backup written by "balsa snapshot export"' },
  examples: `
Examples:
  balsa snapshot import backup.balsa --data-dir restored
  balsa snapshot import backup.balsa --data-dir data --replace

With --replace, the backup must have the same codec and custom state machines as the
cluster. Nodes that are lost or damaged are recreated. If each node has its own path,
pass the directory of any node as --data-dir.`,
  options: {
    dataDir: setting('where to restore the cluster, created if necessary', text('a directory')),
    nodes: setting('number of nodes in the new cluster', clusterSize),
    replace: setting(
      'overwrite the state of an existing cluster, which keeps its nodes',
      flag(false),
    ),
  },
  run: async ({ dataDir, nodes, replace }, { stdout }, file: string) => {
    rejectAddress(dataDir);
    const stored = clusterIn(dataDir);
    if (stored && (!replace || stored.isPartial)) throw hasDataError(stored.directory);
    const done = stored ? replaceIn(dataDir, file, stored) : importInto(dataDir, file, nodes);
    stdout.write(`${await done}\n`);
  },
});

export const snapshotCommand: CommandMaker = define({
  name: 'snapshot',
  summary: 'back up a cluster to a file, or restore it',
  description: 'Backs up the cluster in a data directory to a file, or restores it from that file.',
  commands: [exportCommand, importCommand],
  examples: `
Examples:
  balsa snapshot export backup.balsa --data-dir data
  balsa snapshot import backup.balsa --data-dir restored`,
});

interface ExportPlan extends ValuesOf<typeof machineFlags> {
  readonly dataDir: string;
  readonly file: string;
  readonly allowStale: boolean;
}

/**
 * Why a complete export was not possible. If a stale export was written anyway, `index` is its last
 * log entry. If `index` is absent, no file has been written yet.
 */
type StaleExport = Shortfall & { readonly index?: number };

/**
 * Exports the cluster and resolves to the message to print. If a complete export is impossible and
 * stale state is allowed, it falls back to the newest snapshot on disk. A stale export never
 * replaces a backup of a later log entry.
 */
async function exportFrom(plan: ExportPlan, limit: CallLimit): Promise<string> {
  const { dataDir, file, allowStale } = plan;
  await rejectUnrelatedFile('the backup', file);
  checkBackupPath('the backup', file);
  const stored = clusterIn(dataDir);
  if (stored === undefined) {
    throw invalid(
      `${dataDir} does not contain a cluster. ` +
        "Set --data-dir to the directory that holds the nodes' directories.",
    );
  }
  const shortfall = await exportComplete(plan, limit);
  if (shortfall === undefined)
    return `Exported ${dataDir} to ${file}. The backup includes every acknowledged write.`;
  if (!allowStale) throw incompleteExportError(dataDir, file, shortfall);
  const reason = `${dataDir} ${shortfall.why}`;
  try {
    const check = (index: number): void => rejectIfNewerBackup(file, index);
    const index =
      shortfall.index ?? exportStoredSnapshot(stored.nodes, pathsOfBackup(file), check).index;
    return (
      `Exported the state up to log index ${index} to ${file}. ` +
      `Later writes are not included, because ${reason}.`
    );
  } catch (error) {
    throw isRaftError(error, 'RAFT_INVALID_OPTION')
      ? invalid(
          `${reason}, so a complete export is not possible. ${shortfall.advice}. ` +
            `Exporting an older state also failed: ${error.message}`,
        )
      : error;
  }
}

/**
 * The maximum number of export attempts. An attempt can fail because the cluster's process exits or
 * starts in the middle of it.
 */
const attemptsMax = 3;

/**
 * Tries to export every acknowledged write. Resolves to `undefined` on success, and otherwise to
 * the reason why that was not possible.
 */
async function exportComplete(
  plan: ExportPlan,
  limit: CallLimit,
): Promise<StaleExport | undefined> {
  for (let tries = 1; ; tries += 1) {
    let shortfalls = openShortfalls;
    try {
      const stored = storedClusterIn(plan.dataDir);
      const modules = tryOrUndefined(() => modulesFor(stored.options, plan));
      // Run custom state machines on a copy, so that a wrong module cannot save its state in the
      // real directory.
      const opening = { ...limit, onCopy: stored.hasMachines ? modules : undefined };
      await using operator = await openDirectory(plan.dataDir, modules ? 'read' : 'ask', opening);
      if (operator === undefined) return withoutModules(stored, plan);
      shortfalls = exportShortfalls;
      const { codec } = stored;
      const { index, isComplete } = await exportRunning(operator, { ...plan, codec }, limit);
      return isComplete ? undefined : { ...noMajority, index };
    } catch (error) {
      if (!isRaftError(error)) throw error;
      const shortfall = shortfalls[error.code];
      if (shortfall !== undefined) return shortfall;
      if (tries === attemptsMax && error.code === 'RAFT_STORAGE_LOCKED') {
        return usedBy('another process');
      }
      if (tries === attemptsMax || !transientCodes.includes(error.code)) throw error;
    }
  }
}

function usedBy(whom: string, advice = 'Stop that process'): Shortfall {
  return { why: `is in use by ${whom}`, advice };
}

const noMajority = { why: 'has no quorum', advice: 'Restart the nodes that are down' };

/**
 * Errors from opening the directory, with their explanations. After one of these, the best
 * available state is the newest snapshot that a node has saved.
 */
const openShortfalls: Partial<Record<ErrorCode, Shortfall>> = {
  RAFT_STORAGE_LOCKED: usedBy('another process that does not accept connections'),
  RAFT_TIMEOUT: usedBy('another process that is not responding', 'Resume or stop that process'),
  RAFT_WRONG_SERVER: usedBy('another release of balsa', 'Run the export with that release'),
  RAFT_ACCESS_DENIED: usedBy('another user', 'Run the export as that user'),
};
/** Errors from an export after the directory was opened, with their explanations. */
const exportShortfalls: typeof openShortfalls = {
  RAFT_NO_QUORUM: noMajority,
  RAFT_WRONG_MACHINE: usedBy(
    'a balsa command that has not loaded its custom state machine',
    'Start your application',
  ),
};
const transientCodes: readonly ErrorCode[] = [
  'RAFT_NODE_DOWN',
  'RAFT_STOPPED',
  'RAFT_STORAGE_LOCKED',
];

/**
 * Explains why a closed cluster with custom state machines cannot be exported without their
 * modules: the export replays the log, which requires their code.
 */
function withoutModules({ options }: StoredCluster, plan: ExportPlan): Shortfall {
  // Throws if the flags name different state machines than the cluster has.
  modulesFor(options, plan);
  const advice = `Start your application or pass ${flagsFor(options)}`;
  return { why: 'is closed and uses a custom state machine whose module was not given', advice };
}

/** Replaces the state of a closed cluster with that of a backup. The cluster keeps its nodes. */
async function replaceIn(dataDir: string, file: string, stored: StoredCluster): Promise<string> {
  using backup = await openBackup(file);
  const { machines = {}, codec } = stored.nodes[0]?.identity ?? {};
  // The backup must match the cluster's codec and state machines, so that its applications can
  // still open it afterwards.
  checkCodec(backup.description.codec, codec, file);
  const own = Object.entries(machines).map(([place, name]) => {
    return [place, name || (backup.description.machines[place] ?? '')];
  });
  checkMachines(backup.description.machines, Object.fromEntries(own), file);
  const places = Object.keys(backup.description.machines).map((place) => [
    place,
    machines[place] ?? '',
  ]);
  checkMachines(machines, Object.fromEntries(places), dataDir);
  const {
    dataDir: directories = {},
    newClusterId: clusterId,
    layout,
  } = resolveStored(stored.options);
  using _owner = actAsOwner(stored.directory, []);
  using _locks = await lockDirectories(Object.values(directories));
  assertUnchanged(surveyAt(readOnlyFileSystem, layout as Layout, directories), layout as Layout);
  const description = {
    machines: Object.fromEntries(own),
    codec: backup.description.codec ?? codec,
  };
  await inSteps((fs) =>
    replaceWithBackup(fs, { ...backup, description }, { clusterId, directories, layout }),
  );
  const { length } = Object.keys(directories);
  return `Restored ${file} to ${dataDir} (${backup.byteLength} bytes, ${counted(length, 'node')}).`;
}

/**
 * Creates the directories of a new cluster from a backup. No node is started, so the modules of
 * custom state machines are not needed.
 */
async function importInto(dataDir: string, file: string, size: number): Promise<string> {
  using backup = await openBackup(file);
  const options = resolveStored({ dataDir, size, restoreFrom: file });
  const { dataDir: directories = {}, newClusterId } = options;
  await checkNewStore(options);
  await bootstrapFromBackup(backup, { clusterId: newClusterId, directories });
  return `Restored ${file} to ${dataDir} (${backup.byteLength} bytes, ${counted(size, 'node')}).`;
}

function invalid(message: string): RaftError {
  return new RaftError('RAFT_INVALID_OPTION', message, { details: { option: 'dataDir' } });
}
