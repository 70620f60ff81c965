/** The version of what balsa stores. `docs/formats.md` describes each one. */

import { RaftError } from '../base/errors.js';
import type { EntryKind } from '../raft/index.js';

/** Every identity, segment, snapshot and export that is written says this number. */
export const dataFormat = 7;

/** From this format on, a cluster has a socket, and its directories record their limits. */
export const sharedFormat = 3;

/** From this format on, a log has its settings, and an identity the limits of earlier entries. */
export const settingsFormat = 4;

/** From this format on, an identity says which release has applied the entries of earlier formats. */
export const replayedFormat = 6;

/** The numbers that files of balsa have. Those of format 2 say 1. */
export const writtenVersions: readonly number[] = [1, 3, 4, 5, 6, dataFormat];

export function isKnownVersion(version: number): boolean {
  return writtenVersions.includes(version);
}

/** Whether one flipped bit turns a known number into this one. */
export function mayBeFlipped(version: number): boolean {
  return writtenVersions.some((known) => /^10*$/.test(((known ^ version) >>> 0).toString(2)));
}

/** Throws `RAFT_STORAGE_NEWER` if a file with this number is of a later release. */
export function refuseNewer(file: string, version: number): void {
  if (version <= dataFormat) return;
  throw new RaftError(
    'RAFT_STORAGE_NEWER',
    `${file} has data format ${version}; this release of balsa reads formats 1 to ${dataFormat}. ` +
      'Open it with the release that wrote it, or a later one',
    { details: { file, version } },
  );
}

/** On disks, in memory and in frames, a kind is its position here. Append only. */
export const entryKinds: readonly EntryKind[] = ['command', 'noop', 'configuration'];
