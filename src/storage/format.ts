/**
 * The version numbers of balsa's on-disk data format, and checks that keep this release from
 * opening files written by a newer one. `docs/internals/formats.md` describes each version.
 */

import { RaftError } from '../base/errors.ts';
import type { EntryKind } from '../raft/index.ts';

/** The current format. It is written into every identity file, log segment, snapshot and backup. */
export const dataFormat = 9;

/**
 * The first format in which a cluster has a socket, through which other processes share its store,
 * and its directories record their limits.
 */
export const sharedFormat = 3;

/**
 * The first format in which the log contains settings, and the identity file records the limits for
 * earlier entries.
 */
export const settingsFormat = 4;

/** The first format in which the identity file records which release applied older entries. */
export const replayedFormat = 6;

/** The version numbers that appear in files. Files in format 2 carry the number 1. */
export const writtenVersions: readonly number[] = [1, 3, 4, 5, 6, 7, 8, dataFormat];

export function isKnownVersion(version: number): boolean {
  return writtenVersions.includes(version);
}

/** Whether this number could be a known version with one flipped bit, rather than a newer one. */
export function mayBeFlipped(version: number): boolean {
  return writtenVersions.some((known) => /^10*$/.test(((known ^ version) >>> 0).toString(2)));
}

/** Throws `RAFT_STORAGE_NEWER` if `version` means that a later release wrote the file. */
export function rejectNewerFormat(file: string, version: number): void {
  if (version <= dataFormat) return;
  throw new RaftError(
    'RAFT_STORAGE_NEWER',
    `${file} uses data format ${version}, but this version of balsa reads only formats 1 to ` +
      `${dataFormat}. Open it with the version that wrote it, or a later one.`,
    { details: { file, version } },
  );
}

/**
 * An entry kind is encoded as its index in this list, on disk, in memory and in messages. Only
 * append to the list.
 */
export const entryKinds: readonly EntryKind[] = ['command', 'noop', 'configuration'];
