/**
 * A claim on a directory: an empty file that says who has it, and a socket that proves that this
 * process lives. The kernel closes the socket when the process ends, however that happens.
 *
 *                                file             socket
 *     on a usual disk of Linux   owner~ID~MARK    holder~ID~MARK
 *     elsewhere                  holder~ID~MARK   owner~ID
 *
 * Earlier releases know only `holder~`, and expect a socket or a file there just as in this table.
 * `process-mark.ts` explains MARK. ID is a hash of the scope in which the socket can be trusted, a
 * hash of the directory's inode, and a random part.
 */
import { join } from 'node:path';
import { crc32 } from '../../base/runtime/builtins.js';
import type { Disk, FileKind, ProcessMark, System } from '../../base/system/system.js';
import { readFormat1Lock } from '../../legacy/format-1-lock.js';
import { readMark, readMarkedName, textOfMark } from '../directory/process-mark.js';

/** A directory, as one process sees it. */
export interface Place {
  readonly system: System;
  readonly directory: string;
  readonly disk: Disk;
  /** How the ids of claims begin that were made in the same scope, and also in this directory. */
  readonly scopeId: string | undefined;
  readonly placeId: string | undefined;
}

export interface Claim {
  /** Of the file, or of a socket that has none. */
  readonly name: string;
  /** `socket`: one of an earlier release, or one whose file is not there yet. */
  readonly kind: 'file' | 'socket' | 'format-1';
  readonly id: string;
  readonly mark: ProcessMark;
  /** The name that its socket has, if it has one. */
  readonly socket: string | undefined;
}

/** The address of a socket has 103 bytes, with the shortest path and the suffix of a draft. */
const socketNameMax = 75;
const stray = /^(?:owner~[0-9a-f]{16}(?:\.\w+)?|holder\.part~.*)$/;

export function placeOf(system: System, directory: string): Place {
  const disk = system.diskOf(directory);
  const scopeId = disk.scope === undefined ? undefined : hashOf(disk.scope).slice(0, 6);
  // Other file systems may give a directory a new number while it is in use.
  const inode = disk.isUsual ? system.files.idOf(directory) : '';
  const placeId = scopeId === undefined ? undefined : scopeId + hashOf(inode).slice(0, 4);
  return { system, directory, disk, scopeId, placeId };
}

/** The names of a new claim of this process. `hasSocket` is false if the system refuses one. */
export function newClaim(
  { system, disk, placeId }: Place,
  { hasSocket }: { readonly hasSocket: boolean },
): Claim {
  const id = (placeId ?? system.randomHex(5)) + system.randomHex(3);
  const mark = system.markOf();
  const name = `${disk.isUsual && hasSocket ? 'owner' : 'holder'}~${id}~${textOfMark(mark)}`;
  return { name, kind: 'file', id, mark, socket: hasSocket ? socketOf(name, id) : undefined };
}

/** All claims in a directory, also of dead processes. */
export function claimsIn({ system, directory }: Pick<Place, 'system' | 'directory'>): Claim[] {
  const entries = system.files.list(directory);
  const claims = entries.flatMap((entry) => readClaim(entry) ?? []);
  const paired = new Set(claims.map(({ kind, socket }) => kind === 'file' && socket));
  const found = claims.filter(({ name }) => !paired.has(name));
  const { name = '', holder } = readFormat1Lock(system.files, directory, entries) ?? {};
  if (holder === undefined) return found;
  const { socket, ...said } = holder;
  // That release leaves out what the system does not tell.
  const own = said.host === system.markOf().host ? system.markOf(said.pid) : undefined;
  const pidSpace = said.pidSpace?.replace(/\D/g, '') ?? own?.pidSpace;
  const boot = said.boot?.slice(0, 8) ?? own?.boot;
  const mark = { ...said, started: said.started ?? own?.started, pidSpace, boot };
  return [...found, { name, kind: 'format-1', id: '', mark, socket }];
}

/** The file goes first: one without its socket would look like the work of a cleaner. */
export function removeClaim({ system, directory }: Place, { name, socket }: Claim): void {
  system.files.remove(join(directory, name));
  if (socket !== undefined) system.files.remove(join(directory, socket));
}

/** Sockets and drafts that claim nothing by themselves: a process was killed before its file. */
export function straysIn({ system, directory }: Place): string[] {
  const names = system.files.list(directory).map(({ name }) => name);
  return names.filter((name) => stray.test(name));
}

/** Whether a file of this name is part of a claim. */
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
  // Only the end of the machine's name is lost.
  return file.replace('owner', 'holder').slice(0, socketNameMax);
}

function hashOf(text: string): string {
  return crc32(text).toString(16).padStart(8, '0');
}
