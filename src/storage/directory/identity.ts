/**
 * The identity of a directory: a small file that binds the directory to one node of one cluster.
 *
 * It is written before anything else. Later its state changes, and the node adds the names of the
 * state machines when it first runs.
 *
 * - `founding`: the cluster has not run yet.
 * - `restoring`: the same, and the directory may have a part of a backup (`restore.ts`).
 * - `replacing`: its new files are complete, but not all have their names (`replacement.ts`).
 * - `founded`: the cluster may have run. A node without its log has lost it, and its votes with it.
 */

import { join } from 'node:path';
import { RaftError } from '../../base/errors.js';
import { crc32 } from '../../base/runtime/builtins.js';
import { format3IdentityOf, oldIdentityOf } from '../../legacy/identity.js';
import type { Identity, MachineNames, RecordedStart, StoredCodec } from '../descriptions.js';
import type { FileSystem } from '../file-system/file-system.js';
import {
  dataFormat,
  mayBeFlipped,
  refuseNewer,
  replayedFormat,
  settingsFormat,
  writtenVersions,
} from '../format.js';
import { attempt, diverged } from '../storage-error.js';
import { corrupt } from '../wal/wal-segment.js';
import { checksumOf, readMembers, writeChecked } from './checked-json.js';

/** The 32 bits that mark all files of one node of one cluster. */
export function directoryIdOf(clusterId: string, nodeId: string): number {
  return crc32(`${clusterId} ${nodeId}`);
}

const fileName = 'identity.json';
const bytesMax = 65_536;

export function identityPath(directory: string): string {
  return join(directory, fileName);
}

/**
 * `undefined` if there is none. Throws `RAFT_STORAGE_CORRUPT` if the file is damaged or the node
 * has diverged, `RAFT_STORAGE_NEWER`, and `RAFT_STORAGE_FAILED` if it cannot be read.
 */
export function readIdentity(fs: FileSystem, directory: string): Identity | undefined {
  const identity = readAsWritten(fs, directory);
  if (identity === undefined || identity.format >= replayedFormat) return identity;
  // Whatever rewrites the identity replaces its format, and must keep this.
  return { ...identity, replayFormat: identity.format };
}

function readAsWritten(fs: FileSystem, directory: string): Identity | undefined {
  const path = identityPath(directory);
  if (!fs.exists(path)) return undefined;
  const members = attempt('reading its identity', directory, () => readMembers(fs, path, bytesMax));
  const { checksum, ...identity } = members;
  const isSoundAs = (format: number): boolean => checksum === checksumOf({ ...identity, format });
  const { format } = identity;
  if (writtenVersions.some((one) => one === format && one >= settingsFormat && isSoundAs(one))) {
    const { divergedAt, nodeId } = identity as unknown as Identity;
    // So no start, export or repair takes the state of such a node.
    if (divergedAt !== undefined) throw diverged(nodeId, divergedAt);
    return identity as unknown as Identity;
  }
  if (format === 3 && isSoundAs(format)) return format3IdentityOf(identity as unknown as Identity);
  // A later format may have another checksum, so the number counts without one.
  const isDamage = (version: number): boolean =>
    mayBeFlipped(version) && writtenVersions.some(isSoundAs);
  if (typeof format === 'number' && !isDamage(format)) refuseNewer(path, format);
  const old = format === 1 ? oldIdentityOf(members, checksumOf) : undefined;
  if (old !== undefined) return old;
  throw corrupt(path, 0, 'the file does not say whose directory this is');
}

/** Replaces the identity, completely or not at all; durable on return. */
export function writeIdentity(fs: FileSystem, directory: string, identity: Identity): void {
  const path = identityPath(directory);
  const members = { ...identity, format: dataFormat };
  attempt('writing its identity', directory, () => writeChecked(fs, path, members));
}

/**
 * Binds the log of a directory to its state machines, because its commands mean nothing to others.
 * More machines may come, and one that had no name may get one. An older directory gets the
 * present format here, before its node writes anything, so earlier releases refuse it. The
 * limits of this start replace those of the last one.
 *
 * Throws `RAFT_WRONG_MACHINE` if one is missing or has another name, `RAFT_STORAGE_CORRUPT`, and
 * `RAFT_STORAGE_FAILED` if it cannot be written.
 */
export function claimDirectory(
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

/** Throws `RAFT_WRONG_MACHINE` unless `own` can continue what the `written` machines have done. */
export function checkMachines(written: MachineNames = {}, own: MachineNames, where: string): void {
  for (const [slot, name] of Object.entries(written)) {
    const found = own[slot];
    if (found === name || (name === '' && found !== undefined)) continue;
    const which = slot === '' ? 'a stateMachine' : `the state machine '${slot}'`;
    const expected = name === '' ? which : `${which} with the name '${name}'`;
    const has = found === undefined ? 'has none' : `has '${found}'`;
    throw new RaftError(
      'RAFT_WRONG_MACHINE',
      `${where} is of a cluster with ${expected}; this cluster ${has}`,
      { details: { outcome: 'rejected' } },
    );
  }
}

/** Throws `RAFT_INVALID_OPTION` if both codecs are known, and differ. */
export function checkCodec(
  written: StoredCodec | undefined,
  own: StoredCodec | undefined,
  where: string,
): void {
  if (written === undefined || own === undefined || written === own) return;
  throw new RaftError(
    'RAFT_INVALID_OPTION',
    `codec is '${own}', but the values in ${where} have the codec '${written}'; expected that one`,
    { details: { outcome: 'rejected', option: 'codec' } },
  );
}

/** Whether the cluster of a node may have run. */
export function isBootstrapped({ state }: Identity): boolean {
  return state === 'founded' || state === 'replacing';
}

/**
 * The nodes of the founded cluster that has most of these directories. Nodes that have missed an
 * upgrade do not count against those that have it, nor do lost nodes against a recovered cluster.
 */
export function leadingNodes<T extends { readonly identity: Identity }>(nodes: readonly T[]): T[] {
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
