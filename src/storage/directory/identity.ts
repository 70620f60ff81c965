/**
 * Reads and writes `identity.json`, the small file that binds a data directory to one node of one
 * cluster. Also checks that a cluster's state machines and codec match the stored data.
 *
 * The identity is written before any other file. Later its `state` changes, and the node adds the
 * names of its state machines when it first runs. The states are:
 *
 * - `founding`: the cluster is being bootstrapped and has not run yet.
 * - `restoring`: like `founding`, but the directory may contain part of a backup (`restore.ts`).
 * - `replacing`: a new set of files is complete, but not all are renamed yet (`replacement.ts`).
 * - `founded`: the cluster may have run. A node without a log has lost it, and its votes with it.
 */

import { join } from 'node:path';
import { RaftError } from '../../base/errors.ts';
import { crc32 } from '../../base/runtime/builtins.ts';
import type { Identity, MachineNames, RecordedStart, StoredCodec } from '../descriptions.ts';
import type { FileSystem } from '../file-system/file-system.ts';
import {
  dataFormat,
  mayBeFlipped,
  rejectNewerFormat,
  replayedFormat,
  settingsFormat,
  writtenVersions,
} from '../format.ts';
import { attempt, divergedError } from '../storage-error.ts';
import { corruptionError } from '../wal/wal-segment.ts';
import { checksumOf, readJsonObject, writeChecked } from './checked-json.ts';
import { format3IdentityOf, oldIdentityOf } from './old-identity.ts';

/**
 * The 32-bit id stamped on a node's log and snapshot files, to tell them from those of other nodes.
 */
export function directoryIdOf(clusterId: string, nodeId: string): number {
  return crc32(`${clusterId} ${nodeId}`);
}

const fileName = 'identity.json';
const bytesMax = 65_536;

export function identityPath(directory: string): string {
  return join(directory, fileName);
}

/**
 * Reads a directory's identity, or returns `undefined` if it has none. Throws
 * `RAFT_STORAGE_CORRUPT` if the file is damaged or the node has diverged, `RAFT_STORAGE_NEWER` if a
 * later release wrote it, and `RAFT_STORAGE_FAILED` if it cannot be read.
 */
export function readIdentity(fs: FileSystem, directory: string): Identity | undefined {
  const identity = readAsWritten(fs, directory);
  if (identity === undefined || identity.format >= replayedFormat) return identity;
  // Rewriting the identity overwrites `format`, so preserve the original format in `replayFormat`.
  return { ...identity, replayFormat: identity.format };
}

function readAsWritten(fs: FileSystem, directory: string): Identity | undefined {
  const path = identityPath(directory);
  if (!fs.exists(path)) return undefined;
  const members = attempt('reading identity.json', directory, () =>
    readJsonObject(fs, path, bytesMax),
  );
  const { checksum, ...identity } = members;
  // Whether the checksum would match if the file had this format number.
  const isSoundAs = (format: number): boolean => checksum === checksumOf({ ...identity, format });
  const { format } = identity;
  if (writtenVersions.some((one) => one === format && one >= settingsFormat && isSoundAs(one))) {
    const { divergedAt, nodeId } = identity as unknown as Identity;
    // Throwing here ensures that no startup, export or repair uses the state of a diverged node.
    if (divergedAt !== undefined) throw divergedError(nodeId, divergedAt);
    return identity as unknown as Identity;
  }
  if (format === 3 && isSoundAs(format)) return format3IdentityOf(identity as unknown as Identity);
  // A later format may use a different checksum, so trust the version number without a valid one,
  // unless it looks like a flipped bit.
  const isDamage = (version: number): boolean =>
    mayBeFlipped(version) && writtenVersions.some(isSoundAs);
  if (typeof format === 'number' && !isDamage(format)) rejectNewerFormat(path, format);
  const old = format === 1 ? oldIdentityOf(members, checksumOf) : undefined;
  if (old !== undefined) return old;
  throw corruptionError(path, 0, 'the file does not contain a valid node and cluster identity');
}

/** Atomically replaces the identity, in the current format. The file is durable on return. */
export function writeIdentity(fs: FileSystem, directory: string, identity: Identity): void {
  const path = identityPath(directory);
  const members = { ...identity, format: dataFormat };
  attempt('writing identity.json', directory, () => writeChecked(fs, path, members));
}

/**
 * Records a starting node's state machines and limits in its identity. This binds the log to those
 * state machines, because its commands would be meaningless to others. State machines may be added
 * later, and an unnamed one may gain a name. A directory in an older format is marked with the
 * current format here, before the node writes anything, so that earlier releases reject it. The
 * limits replace those of the previous startup.
 *
 * Throws `RAFT_WRONG_MACHINE` if a recorded state machine is missing or has a different name,
 * `RAFT_STORAGE_CORRUPT` if the identity is damaged, and `RAFT_STORAGE_FAILED` if it cannot be
 * written.
 */
export function recordStartInIdentity(
  fs: FileSystem,
  directory: string,
  machines: MachineNames,
  limits: RecordedStart = {},
): void {
  const identity = readIdentity(fs, directory);
  if (identity === undefined) return;
  checkMachines(identity.machines, machines, directory);
  const claimed = { ...identity, format: dataFormat, machines, ...limits };
  if (JSON.stringify(claimed) !== JSON.stringify(identity)) writeIdentity(fs, directory, claimed);
}

/**
 * Throws `RAFT_WRONG_MACHINE` unless the `own` state machines match those that wrote the data. Both
 * map a slot (the key under which a state machine is registered, or '' for the `stateMachine`
 * option) to the state machine's name, which is '' if it has none.
 */
export function checkMachines(written: MachineNames = {}, own: MachineNames, where: string): void {
  for (const [slot, name] of Object.entries(written)) {
    const found = own[slot];
    if (found === name || (name === '' && found !== undefined)) continue;
    const which = slot === '' ? "a 'stateMachine'" : `the state machine '${slot}'`;
    const named = slot === '' ? `whose name is '${name}'` : `(defined with name: '${name}')`;
    const expected = name === '' ? which : `${which} ${named}`;
    const actual =
      found === undefined ? 'has no such state machine' : `uses one whose name is '${found}'`;
    throw new RaftError(
      'RAFT_WRONG_MACHINE',
      `${where} was written by a cluster with ${expected}, but this cluster ${actual}. ` +
        'Use the same state machines that wrote the data.',
      { details: { outcome: 'rejected' } },
    );
  }
}

/** Throws `RAFT_INVALID_OPTION` if both codecs are known and they differ. */
export function checkCodec(
  written: StoredCodec | undefined,
  own: StoredCodec | undefined,
  where: string,
): void {
  if (written === undefined || own === undefined || written === own) return;
  throw new RaftError(
    'RAFT_INVALID_OPTION',
    `The values in ${where} were written with the codec '${written}' and cannot be used with ` +
      `'${own}'. Set the codec to '${written}'.`,
    { details: { outcome: 'rejected', option: 'codec' } },
  );
}

/** Whether the node's cluster has finished bootstrapping, and so may have run. */
export function isBootstrapped({ state }: Identity): boolean {
  return state === 'founded' || state === 'replacing';
}

/**
 * Among directories that may belong to different clusters, returns the nodes of the bootstrapped
 * cluster that has the most. Nodes that missed an upgrade cannot outvote upgraded ones, and nodes
 * of a superseded cluster cannot outvote the cluster that was recovered from it.
 */
export function nodesOfMainCluster<T extends { readonly identity: Identity }>(
  nodes: readonly T[],
): T[] {
  const formerIds = nodes.map(({ identity }) => identity.formerClusterId);
  const superseded = nodes.flatMap(({ identity }) => identity.supersedes ?? []);
  const ids = nodes
    .map(({ identity }) => identity)
    .filter((identity) => isBootstrapped(identity))
    .filter(({ clusterId, format1Log }) => !(format1Log && formerIds.includes(clusterId)))
    .map(({ clusterId }) => clusterId)
    .filter((clusterId) => !superseded.includes(clusterId));
  const count = (id: string): number => ids.filter((other) => other === id).length;
  const [leading] = ids.toSorted((a, b) => count(b) - count(a));
  return nodes.filter(({ identity }) => identity.clusterId === leading);
}
