/**
 * Loads a backup file (written by `exportSnapshot`) into the storage of nodes that are not running.
 *
 * - `restoreCluster` implements the `restoreFrom` option, for a new cluster in memory or on disk.
 * - `bootstrapFromBackup` creates the directories of a new cluster from a backup.
 * - `replaceWithBackup` overwrites an existing, closed cluster, for `balsa snapshot import`.
 *
 * Every node gets the backup as its snapshot, and then starts as it would after a crash. One log
 * entry follows the snapshot. It skips ahead in the revision numbers, so that revisions and fencing
 * tokens issued after the backup was taken are not issued again.
 */

import { isRaftError, RaftError } from '../../base/errors.ts';
import { optionError } from '../../base/options/options.ts';
import { wallClockMs } from '../../base/time/clock.ts';
import { readableSnapshot } from '../../old-formats/format-2-snapshot.ts';
import {
  commandRecordAllowanceOf,
  snapshotBytesFor,
  withReserve,
} from '../../state-machine/capacity.ts';
import { skipEntry } from '../../state-machine/commands/revision-skip.ts';
import { headerIn, withoutMembership } from '../../state-machine/snapshot/snapshot-header.ts';
import type { Identity } from '../../storage/descriptions.ts';
import { lockDirectories } from '../../storage/directory/directory-lock.ts';
import { checkCodec, checkMachines, nodesOfMainCluster } from '../../storage/directory/identity.ts';
import { rejectNewerFiles } from '../../storage/directory/newer-files.ts';
import {
  assertNew,
  fillStorages,
  type NewCluster,
  type RestoredState,
  restoreDirectories,
} from '../../storage/directory/restore.ts';
import {
  type FileSystem,
  nodeFileSystem,
  readOnlyFileSystem,
} from '../../storage/file-system/file-system.ts';
import { dataFormat } from '../../storage/format.ts';
import { type MemoryStorageBuffers, openMemoryStorage } from '../../storage/index.ts';
import { BackupReader } from '../../storage/snapshot/backup-file.ts';
import { isAddressSpaceLimited } from '../address-space.ts';
import { inSteps } from '../directories/in-steps.ts';
import type { Layout } from '../directories/layout.ts';
import { hasIdentity } from '../directories/logged-members.ts';
import { rebootstrap } from '../directories/rebootstrap.ts';
import { findingIn, surveyOf } from '../directories/survey.ts';
import { finishReplacement, replaceNodes } from '../directories/upgrade.ts';
import type { MembershipRecord } from '../membership/membership-record.ts';
import { unconstrainedStoreBytes } from '../memory-limit.ts';
import type { ResolvedOptions } from '../options.ts';

/**
 * Writes the state in `restoreFrom` to the nodes' directories or, without a `dataDir`, to
 * `memories`. Validates the whole file before it creates anything. Resolves to the last index of
 * the new logs.
 */
export async function restoreCluster(
  { restoreFrom = '', ...options }: ResolvedOptions,
  memories: readonly MemoryStorageBuffers[],
): Promise<number> {
  const { dataDir, newClusterId, machines, statedCodec } = options;
  const storeBytesMax = unconstrainedStoreBytes(options);
  using backup = await openBackup(restoreFrom);
  checkCodec(backup.description.codec, statedCodec, restoreFrom);
  // Check only the slots (the keys of the `machines` option). The names that the state machines
  // declare are known only to the nodes, which load them.
  const own = Object.keys(machines).map((slot) => [slot, backup.description.machines[slot] ?? '']);
  checkMachines(backup.description.machines, Object.fromEntries(own), restoreFrom);
  // An export is larger than the store's counted size, so allow some slack. If the backup is
  // slightly too large, the store opens full.
  const sessionBytes = Math.ceil(storeBytesMax / 4);
  const { reserveStart, commandBytes = 0 } = headerIn(backup.parts());
  // With limited address space, the idempotency records of commands get no extra allowance: they
  // have little space there, and a snapshot has none to spare.
  const recordsBytesMax = isAddressSpaceLimited()
    ? 0
    : commandRecordAllowanceOf(storeBytesMax, { isTight: false });
  // `reserveStart` is set if the store was full, and so may have used its reserved space.
  const keysBytes = reserveStart === undefined ? storeBytesMax : withReserve(storeBytesMax);
  const availableBytes = keysBytes + Math.min(commandBytes, recordsBytesMax);
  if (backup.byteLength > snapshotBytesFor(availableBytes, { sessionBytes })) {
    throw optionError(
      'storeBytesMax',
      `The backup does not fit into the store: 'storeBytesMax' is ${storeBytesMax}. Set it to ` +
        `at least ${backup.byteLength}, the size of the backup's data.`,
    );
  }
  const state = { ...backup, description: { ...backup.description, codec: statedCodec } };
  if (dataDir) await bootstrapFromBackup(state, { clusterId: newClusterId, directories: dataDir });
  else await inSteps(() => fillStorages(backup, memories.map(openMemoryStorage)));
  return backup.next.index;
}

/**
 * Creates the directories of a new cluster from a backup. Rejects with the errors of
 * `restoreDirectories`, and with `RAFT_STORAGE_LOCKED` if a cluster is using one of the
 * directories.
 */
export async function bootstrapFromBackup(
  backup: RestoredState,
  cluster: NewCluster,
): Promise<void> {
  const directories = Object.values(cluster.directories);
  rejectNewerFiles(readOnlyFileSystem, directories);
  for (const directory of directories) assertNew(nodeFileSystem, directory);
  using _locks = await lockDirectories(directories);
  await inSteps((fileSystem) => restoreDirectories(backup, cluster, { fileSystem }));
}

interface ReplacedCluster extends NewCluster {
  /** Where the existing cluster's files are. Default: its membership has never changed. */
  readonly layout?: Layout | undefined;
  readonly segmentBytes?: number;
}

/**
 * Replaces the state of a closed cluster with a backup. After a crash, all nodes have the old state
 * or all have the new one. The caller must lock the directories and run this generator with
 * `inSteps`.
 */
export function* replaceWithBackup(
  fs: FileSystem,
  { name, description, parts, next }: RestoredState,
  { clusterId, directories, layout, segmentBytes }: ReplacedCluster,
): Generator<void> {
  rejectNewerFiles(fs, Object.values(directories));
  for (const directory of Object.values(directories)) fs.makeDirectory(directory);
  yield* finishReplacement(fs, directories);
  const survey = surveyOf(fs, directories);
  const nodes = Object.entries(directories).map(([nodeId, directory]) => {
    return { ...findingIn(survey, directory), nodeId };
  });
  const [known] = nodesOfMainCluster(nodes.filter(hasIdentity));
  const cluster = {
    format: dataFormat,
    clusterId,
    nodes: Object.keys(directories),
    ...description,
    ...(known && { formerClusterId: known.identity.clusterId }),
  };
  const replacements = nodes.map(({ nodeId, directory, identity: former }) => {
    const identity: Identity = { ...cluster, nodeId, state: 'founded' };
    return { directory, former, identity, segmentBytes };
  });
  const state = { currentTerm: name.term, last: next, snapshot: { name, parts } };
  const contents = { ...state, entries: () => [next] };
  if (layout?.stored === undefined) return yield* replaceNodes(fs, replacements, contents);
  yield* rebootstrap(
    fs,
    { layout, membershipRecord: withoutJoint(layout.stored), nodes: replacements },
    contents,
  );
}

/**
 * Turns the record of an interrupted membership change into one without a joint configuration. The
 * non-voters of that change become tentative (added by an unfinished change), so the next start
 * removes them.
 */
function withoutJoint(membershipRecord: MembershipRecord): MembershipRecord {
  const { voters, learners: known } = membershipRecord.configuration;
  const learners = membershipRecord.nodes.filter((id) => !voters.includes(id));
  const tentative = learners.filter(
    (id) => membershipRecord.tentative.includes(id) || !known.includes(id),
  );
  const isSettled = tentative.length === 0;
  return { ...membershipRecord, tentative, configuration: { voters, learners }, isSettled };
}

/**
 * Opens a backup of any format, and validates it by reading it completely.
 *
 * Rejects with `RAFT_INVALID_OPTION` if the file cannot be opened, and with
 * `RAFT_SNAPSHOT_FOREIGN`, `RAFT_SNAPSHOT_NEWER` or `RAFT_STORAGE_CORRUPT` if it is invalid.
 */
export async function openBackup(file: string): Promise<RestoredState & Disposable> {
  const reader = openFile(file);
  const close = (): void => reader[Symbol.dispose]();
  try {
    const snapshot = readableSnapshot(reader);
    // Strip the membership, because the state goes to a cluster with its own members.
    const parts = (): Iterable<Uint8Array> => withoutMembership(snapshot.parts());
    let byteLength = 0;
    await inSteps(function* () {
      for (const bytes of parts()) {
        byteLength += bytes.length;
        yield;
      }
    });
    const { name, description } = reader;
    const next = skipEntry(name, wallClockMs());
    return { name, description, byteLength, parts, next, [Symbol.dispose]: close };
  } catch (error) {
    close();
    throw error;
  }
}

function openFile(file: string): BackupReader {
  try {
    return new BackupReader(readOnlyFileSystem, file);
  } catch (error) {
    if (!isRaftError(error, 'RAFT_STORAGE_FAILED')) throw error;
    const { message } = error.cause as Error;
    throw new RaftError('RAFT_INVALID_OPTION', `Cannot read the backup ${file}: ${message}`, {
      cause: error,
      details: { outcome: 'rejected', option: 'restoreFrom' },
    });
  }
}
