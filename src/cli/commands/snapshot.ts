/** `balsa snapshot`: the state of a cluster on disk as a file, and back. */
import { existsSync } from 'node:fs';
import { foundFrom, openBackup, replaceFrom } from '../../cluster/backups/restore.js';
import { assertUnchanged } from '../../cluster/directories/changed-cluster.js';
import { inSteps } from '../../cluster/directories/in-steps.js';
import type { Layout } from '../../cluster/directories/layout.js';
import { resolveStored } from '../../cluster/directories/stored-nodes.js';
import { clusterSize } from '../../cluster/options.js';
import { type ErrorCode, isRaftError, RaftError } from '../../errors.js';
import { flag, text, whole } from '../../options.js';
import { setting } from '../../setting.js';
import { lockDirectories } from '../../storage/directory/directory-lock.js';
import { actAsOwner, hasOtherOwner } from '../../storage/directory/directory-owner.js';
import {
  checkCodec,
  checkMachines,
  isFounded,
  readIdentity,
} from '../../storage/directory/identity.js';
import { readOnlyFileSystem } from '../../storage/file-system/file-system.js';
import { dataFormat } from '../../storage/format.js';
import {
  exportStoredSnapshot,
  type KnownDirectory,
  pathsOfBackup,
} from '../../storage/snapshot/backup-file.js';
import { openCopy, openInPlace } from '../closed-cluster.js';
import type { CommandMaker } from '../command.js';
import { define } from '../define-command.js';
import { refuseOther, refuseSpecial } from '../output-file.js';
import { joinRunning, type Limit, unlessUnknown } from '../running-cluster.js';
import { exportRunning } from '../running-export.js';
import { printable } from '../terminal/printable.js';
import { directoriesIn } from './log/log.js';

/** The largest limit, because the limit that the cluster had is not known. */
export const snapshotBytesMax: number = 2 ** 31;

const exportCommand = define({
  name: 'export',
  summary: 'write the state to a file',
  description:
    'Writes the state to a file, with every acknowledged write. The cluster may be running or ' +
    'closed. If most nodes are down, or their process does not answer, the file has the newest ' +
    'state that can be had, and the command says so.',
  words: { '<file>': 'the file to write or to replace' },
  options: {
    dataDir: setting('where the cluster has its data', text('a directory')),
    timeoutMs: setting(
      'time limit of each answer of a running cluster',
      whole({ min: 1, max: 86_400_000, default: 30_000 }),
    ),
  },
  run: async ({ dataDir, timeoutMs }, { stdout, signal }, file: string) => {
    stdout.write(`${printable(await exportFrom(dataDir, file, { timeoutMs, signal }))}\n`);
  },
});

const importCommand = define({
  name: 'import',
  summary: 'make a new cluster from a file',
  description:
    'Makes the directories of a new cluster that begins with the state in a file. Starts no ' +
    'node. A program can do the same: createCluster({ dataDir, restoreFrom: file }). With ' +
    '--replace, a closed cluster in the directory gets that state, and loses its own.',
  words: { '<file>': 'a file that was exported' },
  options: {
    dataDir: setting('where the new cluster gets its data; it may be missing', text('a directory')),
    nodes: setting('nodes of the new cluster', clusterSize),
    replace: setting(
      'replace the state of a cluster that is there; it keeps its nodes',
      flag(false),
    ),
  },
  run: async ({ dataDir, nodes, replace }, { stdout }, file: string) => {
    const [known] = replace && existsSync(dataDir) ? nodesIn(dataDir) : [];
    const done = known ? replaceIn(dataDir, file, known) : importInto(dataDir, file, nodes);
    stdout.write(`${await done}\n`);
  },
});

export const snapshotCommand: CommandMaker = define({
  name: 'snapshot',
  summary: 'back up a cluster on disk, and restore it',
  description:
    'Writes the state of a cluster on disk to a file, and makes a new cluster from such a file.',
  commands: [exportCommand, importCommand],
});

/** Why an export may lack acknowledged writes. Without an `index`, no file is written yet. */
interface Shortfall {
  readonly why: string;
  readonly index?: number;
}

async function exportFrom(dataDir: string, file: string, limit: Limit): Promise<string> {
  await refuseOther('the backup', file);
  await refuseSpecial('the backup', file);
  const known = nodesIn(dataDir);
  if (known.length === 0)
    throw invalid(`${dataDir} contains no cluster; expected the directories of its nodes`);
  const shortfall = await exportWhole({ dataDir, known, file }, limit);
  if (shortfall === undefined) return `${file} has all that was acknowledged in ${dataDir}`;
  const reason = `${dataDir} ${shortfall.why}`;
  try {
    const index = shortfall.index ?? exportStoredSnapshot(known, pathsOfBackup(file)).index;
    return `${file} has the state after entry ${index}, and nothing later: ${reason}`;
  } catch (error) {
    throw isRaftError(error, 'RAFT_INVALID_OPTION')
      ? invalid(`${reason}; ${error.message}`)
      : error;
  }
}

interface ExportPlan {
  readonly dataDir: string;
  readonly known: readonly KnownDirectory[];
  readonly file: string;
}

/** How often the process of the cluster may end, or begin, under an export. */
const triesMax = 3;

async function exportWhole(plan: ExportPlan, limit: Limit): Promise<Shortfall | undefined> {
  const { dataDir, known, file } = plan;
  for (let tries = 1; ; tries += 1) {
    let isJoining = true;
    try {
      await using operator = await joinRunning(dataDir, limit).catch(unlessUnknown);
      isJoining = false;
      if (operator === undefined) return await exportClosed(plan);
      const codec = known.find(({ identity }) => identity.codec)?.identity.codec;
      const { index, isWhole } = await exportRunning(operator, { file, codec }, limit);
      return isWhole ? undefined : { why: 'runs without a majority of its nodes', index };
    } catch (error) {
      if (!isRaftError(error)) throw error;
      const why = (isJoining ? unreachable : unable)[error.code];
      if (why !== undefined) return { why };
      if (tries === triesMax && error.code === 'RAFT_STORAGE_LOCKED') {
        return { why: 'is in use by another process' };
      }
      if (tries === triesMax || !passing.includes(error.code)) throw error;
    }
  }
}

/** After these errors, the newest snapshot that a node has saved is all that can be had. */
const unreachable: Partial<Record<ErrorCode, string>> = {
  RAFT_STORAGE_LOCKED: 'is in use by another process, which offers no socket',
  RAFT_TIMEOUT: 'is in use by another process, which does not answer',
  RAFT_WRONG_SERVER: 'is in use by another release of balsa',
  RAFT_ACCESS_DENIED: 'is in use by another user',
};
const unable: Partial<Record<ErrorCode, string>> = {
  RAFT_NO_QUORUM: 'is in use by a process in which no node runs',
  RAFT_WRONG_MACHINE: 'has a custom state machine',
  RAFT_INVALID_OPTION: 'is in use by a process that makes input logs',
};
const passing: readonly ErrorCode[] = ['RAFT_NODE_DOWN', 'RAFT_STOPPED', 'RAFT_STORAGE_LOCKED'];

async function exportClosed({ dataDir, known, file }: ExportPlan): Promise<Shortfall | undefined> {
  const { nodes = [], machines = {} } = known[0]?.identity ?? {};
  if (Object.keys(machines).length > 0) return { why: 'has a custom state machine' };
  // A backup before an upgrade must leave the directories to the earlier release.
  // And a file that root makes in them would lock their owner out.
  const isForeign = known.some(({ directory }) => hasOtherOwner(directory));
  const open = isOld(known) || isForeign ? openCopy : openInPlace;
  await using opened = await open({ dataDir, nodes, snapshotBytesMax });
  await opened.cluster.exportSnapshot(file);
  return undefined;
}

async function replaceIn(dataDir: string, file: string, known: KnownDirectory): Promise<string> {
  using backup = await openBackup(file);
  const { nodes, machines = {}, codec } = known.identity;
  // The programs of this cluster must be able to open it afterwards.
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
  } = resolveStored({ dataDir, nodes });
  using _owner = actAsOwner(known.directory, []);
  using _locks = await lockDirectories(Object.values(directories));
  assertUnchanged(readOnlyFileSystem, layout as Layout, directories);
  const description = {
    machines: Object.fromEntries(own),
    codec: backup.description.codec ?? codec,
  };
  await inSteps((fs) =>
    replaceFrom(fs, { ...backup, description }, { clusterId, directories, layout }),
  );
  const { length } = Object.keys(directories);
  return `${dataDir} has the state of ${file}: ${backup.byteLength} bytes, ${length} nodes`;
}

/** Starts no node, so it needs no module for the state of a custom machine. */
async function importInto(dataDir: string, file: string, size: number): Promise<string> {
  using backup = await openBackup(file);
  const { dataDir: directories = {}, newClusterId } = resolveStored({
    dataDir,
    size,
    restoreFrom: file,
  });
  await foundFrom(backup, { clusterId: newClusterId, directories });
  return `${dataDir} has the state of ${file}: ${backup.byteLength} bytes, ${size} nodes`;
}

/**
 * The nodes of the cluster in a directory, without those whose identity cannot be read. Throws if
 * no identity can be read, and if the nodes belong to several clusters.
 */
export function nodesIn(dataDir: string): KnownDirectory[] {
  const known: KnownDirectory[] = [];
  let damage: unknown;
  for (const directory of directoriesIn(dataDir)) {
    try {
      const identity = readIdentity(readOnlyFileSystem, directory);
      if (identity !== undefined && isFounded(identity)) known.push({ directory, identity });
    } catch (error) {
      damage ??= error;
    }
  }
  if (known.length === 0 && damage !== undefined) throw damage;
  // An interrupted upgrade or import leaves nodes with the former id. Opening the cluster ends it.
  const formerIds = known.map(({ identity }) => identity.formerClusterId);
  const present = known.filter(({ identity }) => !formerIds.includes(identity.clusterId));
  const clusters = new Set(present.map(({ identity }) => identity.clusterId));
  if (clusters.size <= 1) return present;
  const found = known.map(({ directory, identity }) => `${directory} is of ${identity.clusterId}`);
  throw invalid(`${dataDir} holds nodes of ${clusters.size} clusters: ${found.join(', ')}`);
}

/** Whether opening these nodes would upgrade them. */
export function isOld(nodes: readonly KnownDirectory[]): boolean {
  return nodes.every(({ identity }) => identity.format < dataFormat);
}

function invalid(message: string): RaftError {
  return new RaftError('RAFT_INVALID_OPTION', message, { details: { option: 'dataDir' } });
}
