/**
 * The identity of a directory: a small file that binds the directory to one node of one cluster.
 *
 * It is written before anything else. Later only its state changes, and the name of the state
 * machine, which the node adds when it first runs.
 *
 * - `founding`: the cluster has not run yet.
 * - `restoring`: the same, and the directory may have a part of a backup (`restore.ts`).
 * - `founded`: the cluster may have run. A node without its log has lost it, and its votes with it.
 */

import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { RaftError } from '../errors.js';
import type { FileSystem } from './file-system.js';
import { attempt } from './storage-error.js';
import { corrupt } from './wal-segment.js';

export interface Identity {
  readonly format: 1;
  readonly clusterId: string;
  readonly nodeId: string;
  /** All nodes of the cluster, in their order. */
  readonly nodes: readonly string[];
  readonly state: 'founding' | 'restoring' | 'founded';
  /** The custom state machines beside the store. Absent until the node has run. */
  readonly machines?: MachineNames;
  /** The codec of the values. Absent: it is not known. */
  readonly codec?: StoredCodec | undefined;
}

export type StoredCodec = 'balsa' | 'json' | 'bytes';

/**
 * The custom state machines of a cluster, by their place in it. Each says its own name, or is
 * empty.
 */
export type MachineNames = Readonly<Record<string, string>>;

/** The 32 bits that mark all files of one node of one cluster. */
export function directoryIdOf(clusterId: string, nodeId: string): number {
  return crc32(`${clusterId} ${nodeId}`);
}

const fileName = 'identity.json';
const bytesMax = 65_536;

function identityPath(directory: string): string {
  return join(directory, fileName);
}

/**
 * `undefined` if there is none. Throws `RAFT_STORAGE_CORRUPT` if the file is damaged, and
 * `RAFT_STORAGE_FAILED` if it cannot be read.
 */
export function readIdentity(fs: FileSystem, directory: string): Identity | undefined {
  const path = identityPath(directory);
  if (!fs.exists(path)) return undefined;
  const text = attempt('reading its identity', directory, () => {
    using file = fs.open(path, 'existing');
    const bytes = Buffer.alloc(Math.min(bytesMax, file.size()));
    return bytes.toString('utf8', 0, file.read(bytes, 0));
  });
  const { checksum, ...identity } = parse(text);
  if (checksum === checksumOf(identity) && identity['format'] === 1) {
    return identity as unknown as Identity;
  }
  throw corrupt(path, 0, 'the file does not say whose directory this is');
}

/** Replaces the identity, completely or not at all; durable on return. */
export function writeIdentity(fs: FileSystem, directory: string, identity: Identity): void {
  const path = identityPath(directory);
  const draft = `${path}.new`;
  const text = JSON.stringify({ ...identity, checksum: checksumOf(identity) }, undefined, 2);
  attempt('writing its identity', directory, () => {
    {
      using file = fs.open(draft, 'create');
      file.write(Buffer.from(`${text}\n`), 0);
      file.sync();
    }
    fs.rename(draft, path);
    fs.syncDirectory(directory);
  });
}

/**
 * Binds the log of a directory to its state machines, because its commands mean nothing to others.
 * More machines may come, and one that had no name may get one.
 *
 * Throws `RAFT_WRONG_MACHINE` if one is missing or has another name, `RAFT_STORAGE_CORRUPT`, and
 * `RAFT_STORAGE_FAILED` if it cannot be written.
 */
export function claimDirectory(fs: FileSystem, directory: string, machines: MachineNames): void {
  const identity = readIdentity(fs, directory);
  if (identity === undefined) return;
  checkMachines(identity.machines, machines, directory);
  if (JSON.stringify(identity.machines) === JSON.stringify(machines)) return;
  writeIdentity(fs, directory, { ...identity, machines });
}

/** Throws `RAFT_WRONG_MACHINE` unless `own` can continue what the `written` machines have done. */
export function checkMachines(written: MachineNames = {}, own: MachineNames, where: string): void {
  for (const [place, name] of Object.entries(written)) {
    const found = own[place];
    if (found === name || (name === '' && found !== undefined)) continue;
    const which = place === '' ? 'a stateMachine' : `the state machine '${place}'`;
    const expected = name === '' ? which : `${which} with the name '${name}'`;
    const has = found === undefined ? 'has none' : `has '${found}'`;
    throw new RaftError(
      'RAFT_WRONG_MACHINE',
      `${where} is of a cluster with ${expected}; this cluster ${has}`,
      { details: { outcome: 'rejected' } },
    );
  }
}

/** An empty object for a text that is not an object. */
function parse(text: string): Record<string, unknown> {
  try {
    return Object(JSON.parse(text));
  } catch {
    return {};
  }
}

/** The checksum of the members in their order, whatever the white space in the file. */
function checksumOf(identity: object): string {
  return crc32(JSON.stringify(identity)).toString(16);
}
