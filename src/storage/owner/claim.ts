/**
 * Names, lists and removes ownership claims, the lock files through which a process locks a data
 * directory (`lock.ts` has the protocol).
 *
 * A claim consists of an empty file, whose name identifies the process, and a listening socket,
 * which proves that the process is alive. The kernel closes the socket when the process exits,
 * however that happens.
 *
 *                                       file             socket
 *     common local Linux file systems   owner~ID~MARK    holder~ID~MARK
 *     everywhere else                   holder~ID~MARK   owner~ID
 *
 * Earlier releases recognize only `holder~`, and expect it to be a socket or a file exactly as in
 * this table. MARK identifies the process (see `process-mark.ts`). ID consists of a hash of the
 * *scope*, a hash of the directory's inode, and a random part. The scope is the set of processes
 * that can reach each other's sockets, such as all users of one local disk. Only within it does a
 * refused connection prove that the owner is dead.
 */
import { join } from 'node:path';
import { crc32 } from '../../base/runtime/builtins.ts';
import type { Disk, FileKind, ProcessIdentity, System } from '../../base/system/system.ts';
import { readMark, readMarkedName, textOfMark } from '../directory/process-mark.ts';
import { readFormat1Lock } from './format-1-lock.ts';

/** A directory and its disk, as one process sees them. */
export interface ClaimSite {
  readonly system: System;
  readonly directory: string;
  readonly disk: Disk;
  /**
   * The prefix of the ids of claims made in the same scope. `placeId` is the longer prefix of those
   * that were also made in this same directory, rather than in one that it was copied from.
   */
  readonly scopeId: string | undefined;
  readonly placeId: string | undefined;
}

export interface Claim {
  /** The name of the claim's file, or of its socket if it has no file. */
  readonly name: string;
  /**
   * `socket` is a socket without a file: it comes from an earlier release, or its file has not been
   * created yet. `format-1` is a lock file of balsa's oldest release (data format 1), and has an
   * empty `id`.
   */
  readonly kind: 'file' | 'socket' | 'format-1';
  readonly id: string;
  readonly mark: ProcessIdentity;
  /** The name of the claim's socket, if it has one. */
  readonly socket: string | undefined;
}

/**
 * A socket address is limited to 103 bytes, which must also hold the shortest path to the directory
 * and a temporary suffix.
 */
const socketNameMax = 75;
const stray = /^(?:owner~[0-9a-f]{16}(?:\.\w+)?|holder\.part~.*)$/;

/** Inspects a directory's disk. `disk.isUsual` means one of the common local Linux file systems. */
export function claimSiteOf(system: System, directory: string): ClaimSite {
  const disk = system.diskOf(directory);
  const scopeId = disk.scope === undefined ? undefined : hashOf(disk.scope).slice(0, 6);
  // On other file systems, a directory's inode number may change while it is in use.
  const inode = disk.isUsual ? system.files.idOf(directory) : '';
  const placeId = scopeId === undefined ? undefined : scopeId + hashOf(inode).slice(0, 4);
  return { system, directory, disk, scopeId, placeId };
}

/**
 * Chooses the names for a new claim by this process. `hasSocket` is false if no socket can be
 * created.
 */
export function newClaim(
  { system, disk, placeId }: ClaimSite,
  { hasSocket }: { readonly hasSocket: boolean },
): Claim {
  const id = (placeId ?? system.randomHex(5)) + system.randomHex(3);
  const mark = system.markOf();
  const name = `${disk.isUsual && hasSocket ? 'owner' : 'holder'}~${id}~${textOfMark(mark)}`;
  return { name, kind: 'file', id, mark, socket: hasSocket ? socketOf(name, id) : undefined };
}

/** Lists all claims in a directory, including those of dead processes. */
export function claimsIn({ system, directory }: Pick<ClaimSite, 'system' | 'directory'>): Claim[] {
  const entries = system.files.list(directory);
  const claims = entries.flatMap((entry) => readClaim(entry) ?? []);
  const paired = new Set(claims.map(({ kind, socket }) => kind === 'file' && socket));
  const found = claims.filter(({ name }) => !paired.has(name));
  const { name = '', holder } = readFormat1Lock(system.files, directory, entries) ?? {};
  if (holder === undefined) return found;
  const { socket, ...said } = holder;
  // The format 1 release omits fields that the system does not report, so fill them in locally.
  const own = said.host === system.markOf().host ? system.markOf(said.pid) : undefined;
  const pidSpace = said.pidSpace?.replace(/\D/g, '') ?? own?.pidSpace;
  const boot = said.boot?.slice(0, 8) ?? own?.boot;
  const mark = { ...said, started: said.started ?? own?.started, pidSpace, boot };
  return [...found, { name, kind: 'format-1', id: '', mark, socket }];
}

/**
 * Removes a claim, starting with the file. A file without its socket would look like a live claim
 * whose socket was deleted by a temporary-file cleaner.
 */
export function removeClaim({ system, directory }: ClaimSite, { name, socket }: Claim): void {
  system.files.remove(join(directory, name));
  if (socket !== undefined) system.files.remove(join(directory, socket));
}

/**
 * Lists the sockets and temporary files that are not claims on their own. A process leaves them
 * behind if it is killed before it creates its claim file.
 */
export function straysIn({ system, directory }: ClaimSite): string[] {
  const names = system.files.list(directory).map(({ name }) => name);
  return names.filter((name) => stray.test(name));
}

/** Whether a file with this name is part of a claim. */
export function isClaimName(name: string): boolean {
  return stray.test(name) || readClaim({ name, kind: 'file' }) !== undefined;
}

function readClaim({ name, kind }: { name: string; kind: FileKind }): Claim | undefined {
  const { what, id = '', mark: text = '' } = readMarkedName(name) ?? {};
  if (what !== 'holder' && what !== 'owner') return undefined;
  const mark = readMark(text);
  if (kind === 'socket') return { name, kind, id, mark, socket: name };
  return { name, kind: 'file', id, mark, socket: socketOf(name, id) };
}

function socketOf(file: string, id: string): string {
  if (file.startsWith('holder')) return `owner~${id}`;
  // Truncation removes only the end of the host name.
  return file.replace('owner', 'holder').slice(0, socketNameMax);
}

function hashOf(text: string): string {
  return crc32(text).toString(16).padStart(8, '0');
}
