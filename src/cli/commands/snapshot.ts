/** `balsa snapshot`: the state of a cluster on disk as a file, and back. */
import { existsSync } from 'node:fs';
import { foundFrom, openBackup, replaceFrom } from '../../cluster/backups/restore.js';
import { inSteps } from '../../cluster/directories/in-steps.js';
import { clusterSize, resolveOptions } from '../../cluster/options.js';
import { isRaftError, RaftError } from '../../errors.js';
import { flag, text } from '../../options.js';
import { setting } from '../../setting.js';
import { lockDirectories } from '../../storage/directory/directory-lock.js';
import { actAsOwner } from '../../storage/directory/directory-owner.js';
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
import { refuseOther } from '../output-file.js';
import { directoriesIn } from './log/log.js';

/** The largest limit, because the limit that the cluster had is not known. */
export const snapshotBytesMax: number = 2 ** 31;

const exportCommand = define({
  name: 'export',
  summary: 'write the state to a file',
  description:
    'Writes the state to a file. If the cluster is closed, the file has every acknowledged ' +
    'write. If another process runs it, the file has the newest state that a node has saved. ' +
    'That process can export all of it: cluster.exportSnapshot(file).',
  words: { '<file>': 'the file to write or to replace' },
  options: { dataDir: setting('where the cluster has its data', text('a directory')) },
  run: async ({ dataDir }, { stdout }, file: string) => {
    stdout.write(`${await exportFrom(dataDir, file)}\n`);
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

async function exportFrom(dataDir: string, file: string): Promise<string> {
  await refuseOther('the backup', file);
  const known = nodesIn(dataDir);
  const [{ identity } = {}] = known;
  if (identity === undefined)
    throw invalid(`${dataDir} contains no cluster; expected the directories of its nodes`);
  const isStore = Object.keys(identity.machines ?? {}).length === 0;
  const why = isStore ? await exportClosed(dataDir, known, file) : 'has a custom state machine';
  if (why === undefined) return `${file} has all that was acknowledged in ${dataDir}`;
  const { index } = exportStoredSnapshot(known, pathsOfBackup(file));
  return `${file} has the state after entry ${index}, and nothing later: ${dataDir} ${why}`;
}

/**
 * Opens the cluster and exports its state. If another process has it, returns a text that says so.
 */
async function exportClosed(
  dataDir: string,
  known: readonly KnownDirectory[],
  file: string,
): Promise<string | undefined> {
  const { nodes = [] } = known[0]?.identity ?? {};
  // A backup before an upgrade must leave the directories to the earlier release.
  const open = isOld(known) ? openCopy : openInPlace;
  try {
    await using opened = await open({ dataDir, nodes, snapshotBytesMax });
    await opened.cluster.exportSnapshot(file);
    return undefined;
  } catch (error) {
    if (isRaftError(error, 'RAFT_STORAGE_LOCKED')) return 'is in use by another process';
    throw error;
  }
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
  const { dataDir: directories = {}, newClusterId: clusterId } = resolveOptions({ dataDir, nodes });
  using _owner = actAsOwner(known.directory, []);
  using _locks = await lockDirectories(Object.values(directories));
  const description = {
    machines: Object.fromEntries(own),
    codec: backup.description.codec ?? codec,
  };
  await inSteps((fs) => replaceFrom(fs, { ...backup, description }, { clusterId, directories }));
  return `${dataDir} has the state of ${file}: ${backup.byteLength} bytes, ${nodes.length} nodes`;
}

/** Starts no node, so it needs no module for the state of a custom machine. */
async function importInto(dataDir: string, file: string, size: number): Promise<string> {
  using backup = await openBackup(file);
  const { dataDir: directories = {}, newClusterId } = resolveOptions({ dataDir, size });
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
